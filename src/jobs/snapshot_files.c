#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

struct snapshot_creation {
	struct disk_job job;
	const struct node *node;
	struct snapshot_files made;
	struct snapshot_files *files; /* NULL: they are no longer wanted */
	void (*done)(const struct node *node, int err);
};

const char *snapshot_files_where(const struct node *node, enum snapshot_place place)
{
	const char *tmpdir = getenv("TMPDIR");

	if (place == SNAPSHOT_IN_TMPDIR)
		return tmpdir && tmpdir[0] == '/' ? tmpdir : "/var/tmp";
	return place == SNAPSHOT_IN_MEMORY ? "memory" : node->dir;
}

/* The other places must not wait for the data directory's disk. */
static enum disk_queue queue_of(enum snapshot_place place)
{
	return place == SNAPSHOT_IN_DATA_DIR ? DISK_DATA : DISK_CONFIG;
}

static void remove_names(const struct node *node, uint32_t count)
{
	char name[LOG_NAME_BYTES];

	for (uint32_t i = 0; i < count; i++) {
		snapshot_file_name(name, i);
		disk_remove(node->dir_fd, name);
	}
}

void snapshot_files_remove_stale(const struct node *node)
{
	remove_names(node, BH_SHARDS_MAX);
}

/* Only the last close of a file without a name takes time. */
static void discard(const struct node *node, struct snapshot_files *files)
{
	for (uint32_t i = 0; i < files->count; i++) {
		if (files->place == SNAPSHOT_IN_DATA_DIR)
			close(files->fd[i]);
		else
			disk_release(queue_of(files->place), files->fd[i]);
	}
	if (files->place == SNAPSHOT_IN_DATA_DIR)
		remove_names(node, files->count);
	files->count = 0;
}

void snapshot_files_close(const struct node *node, struct snapshot_files *files)
{
	if (files->creation) {
		files->creation->files = NULL;
		disk_cancel(files->creation);
		files->creation = NULL;
	}
	discard(node, files);
}

/* ---- on the disk thread --------------------------------------------------------------------- */

static int create_in_tmpdir(const struct node *node)
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/bulkhead-snapshot-XXXXXX",
		 snapshot_files_where(node, SNAPSHOT_IN_TMPDIR));
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0)
		return -errno;
	(void)unlink(path);
	return fd;
}

/* Returns a descriptor or a negative errno. */
static int create_one(const struct node *node, enum snapshot_place place, uint32_t shard)
{
	char name[LOG_NAME_BYTES];
	int fd;

	if (place == SNAPSHOT_IN_TMPDIR)
		return create_in_tmpdir(node);
	if (place == SNAPSHOT_IN_MEMORY) {
		fd = memfd_create("bulkhead-snapshot", MFD_CLOEXEC);
		return fd < 0 ? -errno : fd;
	}
	snapshot_file_name(name, shard);
	(void)unlinkat(node->dir_fd, name, 0);
	return log_open_name(node->dir_fd, name, O_RDWR | O_CREAT | O_EXCL);
}

/* A worker cannot be called back from a stalled disk, so this thread tries the disk first. The
 * worker overwrites the byte. */
static int try_writing(int fd)
{
	const int err = io_write_all(fd, "", 1);

	return err != 0 || fdatasync(fd) == 0 ? err : -errno;
}

static int create_all(struct disk_job *job)
{
	struct snapshot_creation *c = (struct snapshot_creation *)job;

	while (c->made.count < c->node->shards) {
		const int fd = create_one(c->node, c->made.place, c->made.count);

		if (fd < 0)
			return fd;
		c->made.fd[c->made.count++] = fd;
	}
	return try_writing(c->made.fd[0]);
}

/* ---- in the event loop ---------------------------------------------------------------------- */

static void on_created(struct disk_job *job, int err)
{
	struct snapshot_creation *c = (struct snapshot_creation *)job;

	if (err != 0 || !c->files)
		discard(c->node, &c->made);
	if (c->files) {
		*c->files = c->made;
		c->done(c->node, err);
	}
	mem_free(c);
}

static void on_timeout(struct disk_job *job)
{
	struct snapshot_creation *c = (struct snapshot_creation *)job;

	if (!c->files)
		return;
	snapshot_files_close(c->node, c->files);
	c->done(c->node, -EBUSY);
}

void snapshot_files_create(const struct node *node, struct snapshot_files *files,
			   uint32_t timeout_ms, void (*done)(const struct node *node, int err))
{
	struct snapshot_creation *c = mem_alloc(sizeof(*c));

	*c = (struct snapshot_creation){ .job = { .what = "creating a snapshot's files",
						  .run = create_all,
						  .done = on_created,
						  .timed_out = timeout_ms != 0 ? on_timeout : NULL,
						  .timeout_ms = timeout_ms,
						  .owner = c },
					 .node = node,
					 .made.place = files->place,
					 .files = files,
					 .done = done };
	files->creation = c;
	disk_submit(queue_of(files->place), &c->job);
}

int snapshot_files_pack(const struct snapshot_files *files)
{
	const struct control_snapshot message = { 0 };
	int pair[2], err = 0;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
		return -errno;
	for (uint32_t i = 0; i < files->count && err == 0; i++)
		err = control_send(pair[0], 0, CONTROL_SNAPSHOT, &message, sizeof(message), NULL, 0,
				   files->fd[i]);
	close(pair[0]);
	if (err == 0)
		return pair[1];
	close(pair[1]);
	return err;
}

uint64_t snapshot_files_memory(const struct snapshot_files *files)
{
	uint64_t bytes = 0;
	struct stat st;

	for (uint32_t i = 0; i < files->count && files->place == SNAPSHOT_IN_MEMORY; i++)
		bytes += fstat(files->fd[i], &st) == 0 ? (uint64_t)st.st_size : 0;
	return bytes;
}
