/* A new content cancels the write that is still waiting, so a file never has more than one waiting
 * and one running job, however long the disk stalls. */

#include "bulkhead/supervisor/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/newfile.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/supervisor/disk.h"

#define ORIGIN_WORD "origin "
enum { ORIGIN_SIZE = 32 };

struct save {
	struct disk_job job;
	struct state_file *file;
	uint64_t version;
	size_t offset, len; /* of `text` in the file */
	char text[];
};

static struct state_file *files;

static int remove_file(const char *name)
{
	if (unlink(name) != 0)
		return errno == ENOENT ? 0 : -errno;
	const int dir = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return dir < 0 ? -errno : io_sync_and_close(dir, 0);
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

static int append_to_file(struct disk_job *job)
{
	const struct save *s = (struct save *)job;
	const int fd = open(s->file->name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
	int err;

	if (fd < 0)
		return -errno;
	err = lseek(fd, 0, SEEK_END) == (off_t)s->offset ? io_write_all(fd, s->text, s->len)
							 : -ESTALE;
	if (err == 0 && fdatasync(fd) != 0)
		err = -errno;
	close(fd);
	return err;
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
		s->file->must_retry = err != 0 && !s->file->is_tried_once;
		s->file->is_saved = err == 0;
		s->file->on_saved(s->file->arg, err);
	}
	explicit_bzero(s->text, s->len); /* it may hold passwords */
	mem_free(s);
}

/* Writes the content from `offset` on. */
static void submit(struct state_file *file, size_t offset)
{
	struct save *s = mem_calloc(1, sizeof(*s) + file->text.len - offset);

	s->job = (struct disk_job){ .what = file->what,
				    .run = offset > 0 ? append_to_file : write_file,
				    .done = on_done,
				    .timed_out = on_timeout,
				    .timeout_ms = DISK_STALL_MS,
				    .owner = file };
	if (file->version == 0) {
		file->next = files;
		files = file;
	}
	s->file = file;
	s->version = ++file->version;
	s->offset = offset;
	s->len = file->text.len - offset;
	if (s->len > 0)
		memcpy(s->text, file->text.data + offset, s->len);
	file->must_retry = file->is_saved = false;
	disk_cancel(file);
	disk_submit(DISK_STATE, &s->job);
}

void state_file_take(struct state_file *file, struct buf *text)
{
	buf_wipe(&file->text);
	file->text = *text;
	*text = (struct buf){ 0 };
	submit(file, 0);
}

void state_file_save(struct state_file *file, const void *text, size_t len)
{
	struct buf copy = { 0 };

	buf_append(&copy, text, len);
	state_file_take(file, &copy);
}

size_t state_file_saved_bytes(const struct state_file *file)
{
	return file->is_saved ? file->text.len : 0;
}

void state_file_append(struct state_file *file, const void *text, size_t len)
{
	const size_t offset = state_file_saved_bytes(file);

	BH_ASSERT(offset > 0 && !file->has_origin);
	buf_append(&file->text, text, len);
	submit(file, offset);
}

void state_files_retry(const struct node *node)
{
	(void)node;
	for (struct state_file *file = files; file != NULL; file = file->next) {
		if (file->must_retry)
			submit(file, 0);
	}
}

void state_file_log(void *file, int err)
{
	struct state_file *f = file;

	if (err != 0 && !f->is_failing)
		log_warn("cannot update %s in the data directory: %s; retrying", f->name,
			 strerror(-err));
	f->is_failing = err != 0;
}
