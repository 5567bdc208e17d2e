/* A new content cancels the write that is still waiting, so a file never has more than one waiting
 * and one running job, however long the disk stalls. */
#include "disk/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/newfile.h"

#include "disk/disk.h"

#define ORIGIN_WORD "origin "
enum { ORIGIN_SIZE = 32 };

struct save {
	struct disk_job job;
	struct state_file *file;
	uint64_t version;
	size_t len;
	char text[];
};

static int remove_file(const char *name)
{
	if (unlink(name) != 0)
		return errno == ENOENT ? 0 : -errno;
	const int dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int err = dir >= 0 && fsync(dir) == 0 ? 0 : -errno;

	if (dir >= 0)
		close(dir);
	return err;
}

/* Inode numbers are reused at once, so the time of creation is better where there is one. */
static void format_origin(int dir_fd, const char *name, char line[ORIGIN_SIZE])
{
	struct statx st = { 0 };

	(void)statx(dir_fd, name, AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st);
	const uint64_t born_ns = (uint64_t)st.stx_btime.tv_sec * 1000000000 + st.stx_btime.tv_nsec;
	snprintf(line, ORIGIN_SIZE, ORIGIN_WORD "%" PRIu64 "\n",
		 (st.stx_mask & STATX_BTIME) && born_ns != 0 ? born_ns : (uint64_t)st.stx_ino);
}

bool state_file_strip_origin(const struct state_file *file, struct buf *text)
{
	const char *newline = text->len > 1 ? memrchr(text->data, '\n', text->len - 1) : NULL;
	const size_t at = newline != NULL ? (size_t)(newline + 1 - text->data) : text->len;
	const size_t len = text->len - at;
	char line[ORIGIN_SIZE];

	if (len < strlen(ORIGIN_WORD) ||
	    memcmp(text->data + at, ORIGIN_WORD, strlen(ORIGIN_WORD)) != 0)
		return true;
	format_origin(AT_FDCWD, file->name, line);
	text->len = at;
	return len == strlen(line) && memcmp(text->data + at, line, len) == 0;
}

static int write_file(struct disk_job *job)
{
	const struct save *s = (struct save *)job;
	struct newfile file;
	int err;

	if (s->len == 0)
		return remove_file(s->file->name);
	err = newfile_open(&file, s->file->name, "new");
	if (err != 0)
		return err;
	err = io_write_all(file.fd, s->text, s->len);
	if (err == 0 && s->file->has_origin) {
		char line[ORIGIN_SIZE];

		format_origin(file.fd, "", line);
		err = io_write_all(file.fd, line, strlen(line));
	}
	if (err == 0)
		return newfile_keep(&file);
	newfile_drop(&file);
	return err;
}

static void on_timeout(struct disk_job *job)
{
	const struct save *s = (struct save *)job;

	if (s->version == s->file->version)
		s->file->on_saved(s->file->arg, -EBUSY);
}

static void on_done(struct disk_job *job, int err)
{
	struct save *s = (struct save *)job;

	if (s->version == s->file->version) {
		s->file->must_retry = err != 0;
		s->file->on_saved(s->file->arg, err);
	}
	explicit_bzero(s->text, s->len); /* it may hold passwords */
	mem_free(s);
}

static void submit(struct state_file *file)
{
	struct save *s = mem_calloc(1, sizeof(*s) + file->text.len);

	s->job = (struct disk_job){ .what = file->what,
				    .run = write_file,
				    .done = on_done,
				    .timed_out = on_timeout,
				    .timeout_ms = DISK_STALL_MS,
				    .owner = file };
	s->file = file;
	s->version = ++file->version;
	s->len = file->text.len;
	if (s->len > 0)
		memcpy(s->text, file->text.data, s->len);
	file->must_retry = false;
	disk_cancel(file);
	disk_submit(DISK_STATE, &s->job);
}

void state_file_save(struct state_file *file, const void *text, size_t len)
{
	if (file->text.len > 0)
		explicit_bzero(file->text.data, file->text.len);
	buf_clear(&file->text);
	if (len > 0)
		buf_append(&file->text, text, len);
	submit(file);
}

void state_file_retry(struct state_file *file)
{
	if (file->must_retry)
		submit(file);
}
