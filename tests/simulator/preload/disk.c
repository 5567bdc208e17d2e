/* A host's disk is a tmpfs. This file makes it slow, and records how to undo unsynced writes.
 *
 * A file with unsynced writes has an undo file, named after its device and inode. Before each
 * write, a record with the old size and the overwritten bytes is appended to it. A sync covers the
 * records that existed when it began. At a power failure, disk.py undoes some of the others. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "world.h"

#define UNDO_DIRECTORY "/run/undo"
#define LOCK_RETRY_NS MS

enum { PATH_BYTES = 64 };

/* The overwritten bytes follow. With `bytes` 0, it says that the writes up to `time_ns` are
 * synced. */
struct undo_record {
	uint64_t time_ns, offset, bytes, old_size;
};

static bool is_on_disk(const struct stat *file)
{
	return self && file->st_dev == own_host()->disk_device;
}

/* The disk of host 0, where the process tests run, is never slow and loses nothing. */
bool disk_has_faults(const struct stat *file)
{
	return is_on_disk(file) && own_process()->host != 0;
}

/* The driver can end a stall early. */
static void await_disk(void)
{
	while (world->c.now_ns < own_host()->disk_stalled_until_ns)
		task_wait(world->c.now_ns + 50 * MS);
}

/* Returns the undo file, positioned after the record. */
static int append_record(const struct stat *file, const struct undo_record *record)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), UNDO_DIRECTORY "/%" PRIu64 "-%" PRIu64, (uint64_t)file->st_dev,
		 (uint64_t)file->st_ino);
	const int undo = REAL(open)(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (undo < 0 || lseek(undo, 0, SEEK_END) < 0 ||
	    REAL(write)(undo, record, sizeof(*record)) != sizeof(*record))
		sim_fail("cannot write an undo record");
	return undo;
}

/* `fd` itself may be write-only. */
static void copy_old_bytes(int undo, int fd, off_t offset, size_t bytes)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	const int source = REAL(open)(path, O_RDONLY | O_CLOEXEC);

	if (source < 0 || sendfile(undo, source, &offset, bytes) < 0)
		sim_fail("cannot save overwritten bytes");
	close(source);
}

void disk_before_write(int fd, off_t offset, size_t bytes)
{
	struct stat file;

	await_disk();
	if (bytes == 0 || fstat(fd, &file) != 0)
		return;
	/* The record gets a later time than any sync that has begun. */
	const struct undo_record record = { ++world->c.now_ns, (uint64_t)offset, bytes,
					    (uint64_t)file.st_size };
	const int undo = append_record(&file, &record);

	if (offset < file.st_size)
		copy_old_bytes(undo, fd, offset, bytes);
	close(undo);
}

REPLACE(ssize_t, pwrite, int fd, const void *from, size_t bytes, off_t offset)
{
	struct stat file;

	task_step(SYSTEM_CALL_NS);
	if (fstat(fd, &file) == 0 && disk_has_faults(&file))
		disk_before_write(fd, offset, bytes);
	return REAL(pwrite)(fd, from, bytes, offset);
}

static int sync_file(int fd, int (*real_sync)(int fd))
{
	struct stat file;

	task_step(SYSTEM_CALL_NS);
	if (fstat(fd, &file) != 0 || !disk_has_faults(&file))
		return real_sync(fd);
	const struct undo_record synced = { .time_ns = world->c.now_ns };

	task_sleep_until(synced.time_ns +
			 random_next(&world->c.schedule_random) % (own_host()->sync_ns + 1));
	await_disk();
	close(append_record(&file, &synced));
	return 0;
}

REPLACE(int, fsync, int fd)
{
	return sync_file(fd, REAL(fsync));
}

REPLACE(int, fdatasync, int fd)
{
	return sync_file(fd, REAL(fdatasync));
}

/* The exporter would count its temporary files on a tmpfs as memory. */
REPLACE(int, fstatfs, int fd, struct statfs *ret)
{
	const int result = REAL(fstatfs)(fd, ret);
	struct stat file;

	if (result == 0 && fstat(fd, &file) == 0 && is_on_disk(&file))
		ret->f_type = EXT4_SUPER_MAGIC;
	return result;
}

REPLACE(int, flock, int fd, int operation)
{
	int result;

	task_step(SYSTEM_CALL_NS);
	if (!self || (operation & LOCK_NB))
		return REAL(flock)(fd, operation);
	while ((result = REAL(flock)(fd, operation | LOCK_NB)) != 0 && errno == EWOULDBLOCK)
		task_wait(world->c.now_ns + LOCK_RETRY_NS);
	return result;
}
