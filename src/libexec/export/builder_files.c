/* Clients wait for the last sync. So each file has a thread that syncs it while it grows, and in
 * the end all sync at once and share the file system's commit. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sysexits.h>
#include <unistd.h>

#include "export-local.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/log/names.h"

enum { SYNC_BYTES = 2 << 20, CURRENT_BYTES = 2 * SYNC_BYTES }; /* of all files together */

static struct {
	pthread_mutex_t lock; /* of `wanted`, `synced` and `error` */
	pthread_cond_t is_wanted, is_synced;
	struct file {
		int fd;
		uint64_t written, wanted, synced;
	} file[BH_SHARDS_MAX];
	unsigned count;
	int error;
	uint64_t fresh_bytes; /* since the last request to sync */
	uint64_t disk_reserve;
} files = { .lock = PTHREAD_MUTEX_INITIALIZER,
	    .is_wanted = PTHREAD_COND_INITIALIZER,
	    .is_synced = PTHREAD_COND_INITIALIZER };

static void require(int result)
{
	if (result < 0)
		fatal(EX_IOERR, "cannot write " LOG_NEW_DIR ": %s", strerror(-result));
}

static void *keep_synced(void *arg)
{
	struct file *f = arg;
	thread_ready();
	pthread_mutex_lock(&files.lock);
	while (files.error == 0) {
		const uint64_t wanted = f->wanted;
		if (wanted == f->synced) {
			pthread_cond_wait(&files.is_wanted, &files.lock);
			continue;
		}
		pthread_mutex_unlock(&files.lock);
		const int err = fdatasync(f->fd) == 0 ? 0 : -errno;
		pthread_mutex_lock(&files.lock);
		if (err != 0)
			files.error = err;
		f->synced = wanted;
		pthread_cond_signal(&files.is_synced);
	}
	pthread_mutex_unlock(&files.lock);
	return NULL;
}

void builder_files_open(int dir_fd, unsigned shards, uint64_t disk_reserve)
{
	const int new_dir = log_make_new_dir(dir_fd, shards);
	require(new_dir);
	for (unsigned i = 0; i < shards; i++) {
		files.file[i].fd = divide_create_files(new_dir, i, shards);
		require(files.file[i].fd);
		thread_start("sync", keep_synced, &files.file[i]);
	}
	close(new_dir);
	files.count = shards;
	files.disk_reserve = disk_reserve;
}

static void request_sync(void)
{
	pthread_mutex_lock(&files.lock);
	for (unsigned i = 0; i < files.count; i++)
		files.file[i].wanted = files.file[i].written;
	pthread_mutex_unlock(&files.lock);
	pthread_cond_broadcast(&files.is_wanted);
	files.fresh_bytes = 0;
}

/* A full disk would make the running shards refuse writes. */
static void require_space(int fd, uint64_t bytes)
{
	struct statvfs fs;
	if (fstatvfs(fd, &fs) == 0 &&
	    (uint64_t)fs.f_bavail * fs.f_frsize < files.disk_reserve + bytes)
		fatal(EX_IOERR,
		      "the disk is nearly full, and the WAL needs the last %" PRIu64 " MiB",
		      files.disk_reserve >> 20);
}

void builder_files_write(unsigned shard, const struct buf *bytes)
{
	struct file *f = &files.file[shard];
	if (files.count == 0)
		return;
	files.fresh_bytes += bytes->len;
	if (files.fresh_bytes >= SYNC_BYTES)
		require_space(f->fd, bytes->len);
	require(wal_write_all(&wal_disk, f->fd, bytes->data, bytes->len, (off_t)f->written));
	f->written += bytes->len;
	if (files.fresh_bytes >= SYNC_BYTES)
		request_sync();
}

/* With the lock. */
static uint64_t unsynced_bytes(void)
{
	uint64_t bytes = 0;
	require(files.error);
	for (unsigned i = 0; i < files.count; i++)
		bytes += files.file[i].written - files.file[i].synced;
	return bytes;
}

bool builder_files_are_current(void)
{
	pthread_mutex_lock(&files.lock);
	const bool is_current = unsynced_bytes() <= CURRENT_BYTES;
	pthread_mutex_unlock(&files.lock);
	return is_current;
}

void builder_files_sync(void)
{
	request_sync();
	pthread_mutex_lock(&files.lock);
	while (unsynced_bytes() > 0)
		pthread_cond_wait(&files.is_synced, &files.lock);
	pthread_mutex_unlock(&files.lock);
}
