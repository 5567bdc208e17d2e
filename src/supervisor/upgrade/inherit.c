
#include "bulkhead/supervisor/inherit.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"

#define VARIABLE "BULKHEAD_INHERITED"

enum { LIST_BYTES_MAX = 64 << 20 };

/* The file's identity tells whether the number has been closed or reused since. */
struct note {
	char *name; /* NULL: none */
	dev_t device;
	ino_t inode;
};

static struct note *notes; /* by descriptor */
static int note_count;

void inherit_note(const char *name, int fd)
{
	struct stat st;

	if (fstat(fd, &st) == 0)
		inherit_note_file(name, fd, &st);
}

void inherit_note_file(const char *name, int fd, const struct stat *st)
{
	if (fd >= note_count) {
		int count = 2 * (fd + 1);

		notes = mem_realloc(notes, (size_t)count * sizeof(*notes));
		memset(notes + note_count, 0, (size_t)(count - note_count) * sizeof(*notes));
		note_count = count;
	}
	mem_free(notes[fd].name);
	notes[fd] = (struct note){ mem_strdup(name), st->st_dev, st->st_ino };
}

static bool is_noted(int fd)
{
	struct stat st;

	return notes[fd].name && fstat(fd, &st) == 0 && st.st_dev == notes[fd].device &&
	       st.st_ino == notes[fd].inode;
}

int inherit_find(const char *name)
{
	for (int fd = 0; fd < note_count; fd++) {
		if (notes[fd].name && strcmp(notes[fd].name, name) == 0 && is_noted(fd))
			return fd;
	}
	return -1;
}

/* Returns the open descriptor with this number, or -1. */
static int parse_descriptor(const char *text)
{
	uint64_t fd;

	if (!num_parse_u64(text, strlen(text), &fd) || fd <= STDERR_FILENO || fd > INT_MAX)
		return -1;
	return io_set_cloexec((int)fd, true) == 0 ? (int)fd : -1;
}

bool inherit_open(void (*visit)(const char *name, int fd))
{
	const char *number = getenv(VARIABLE);
	struct buf text = { 0 };
	char path[32], *line;
	int list;

	if (!number)
		return false;
	list = parse_descriptor(number);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", list);
	if (io_read_file(path, LIST_BYTES_MAX, &text) != 0)
		fatal(EX_USAGE, VARIABLE " is reserved for bulkheadctl upgrade: unset it");
	close(list);
	unsetenv(VARIABLE);
	buf_append(&text, "", 1);
	for (char *rest = text.data; (line = strsep(&rest, "\n"));) {
		int fd = parse_descriptor(strsep(&line, " "));

		if (fd < 0 || !line)
			continue;
		inherit_note(line, fd);
		visit(line, fd);
	}
	buf_free(&text);
	return true;
}

int inherit_exec(const char *path, char *const *argv)
{
	int list = memfd_create("bulkhead-inherited", 0), err;
	struct buf text = { 0 };
	char number[16];

	if (list < 0)
		return -errno;
	for (int fd = 0; fd < note_count; fd++) {
		if (is_noted(fd) && io_set_cloexec(fd, false) == 0)
			buf_printf(&text, "%d %s\n", fd, notes[fd].name);
	}
	err = io_write_all(list, text.data, text.len);
	buf_free(&text);
	snprintf(number, sizeof(number), "%d", list);
	if (err == 0 && (setenv(VARIABLE, number, 1) != 0 || execv(path, argv) != 0))
		err = -errno;
	close(list);
	return err;
}
