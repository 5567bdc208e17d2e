#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/names.h"

#include "jobs-local.h"

#define STALE_PATH LOG_DIR "/stale"
/* Holds its own inode number, which a copy does not have. */
#define STOPPED_PATH LOG_DIR "/stopped"

/* Returns the shard's directory or a negative errno. Waits for a worker that has outlived its
 * supervisor and may still be writing. */
static int open_shard(int dir_fd, unsigned shard, struct log_inventory *ret)
{
	char name[LOG_NAME_BYTES];
	int fd, err;

	log_shard_dir(name, shard);
	fd = log_open_name(dir_fd, name, O_RDONLY | O_DIRECTORY);
	if (fd < 0)
		return fd;
	err = flock(fd, LOCK_EX) == 0 ? log_take_inventory(fd, UINT64_MAX, ret) : -errno;
	if (err == 0)
		return fd;
	close(fd);
	return err;
}

static bool is_file_unused(int dir, unsigned shard, uint64_t number, bool is_last)
{
	struct wal_file f = { .number = number, .fd = log_open_file(dir, number, O_RDONLY) };
	enum wal_head_state state = WAL_HEAD_BAD;
	uint64_t stable = 0, frame = 0, got;
	uint32_t shards;
	int err;

	if (f.fd < 0)
		return false;
	err = wal_read_head(&wal_disk, &f, shard, &state, &shards, &stable);
	if (err == 0)
		err = wal_read_all(&wal_disk, f.fd, &frame, sizeof(frame), WAL_FRAMES_AT, &got);
	close(f.fd);
	return err == 0 && f.begin == 0 && stable == 0 && frame == 0 &&
	       (state == WAL_HEAD_GOOD || (state == WAL_HEAD_NONE && is_last));
}

/* The mirror gets its head together with its first frame. */
static bool is_mirror_unused(int dir)
{
	const int fd = log_open_name(dir, MIRROR_NAME, O_RDONLY);
	uint64_t magic = 0, got;

	if (fd < 0)
		return fd == -ENOENT;
	const int err = wal_read_all(&wal_disk, fd, &magic, sizeof(magic), 0, &got);

	close(fd);
	return err == 0 && magic == 0;
}

bool loader_wal_is_unused(int dir_fd)
{
	const unsigned shards = log_count_shards(dir_fd);
	bool is_unused = true;

	for (unsigned i = 0; i < shards && is_unused; i++) {
		struct log_inventory files = { 0 };
		const int dir = open_shard(dir_fd, i, &files);

		if (dir < 0)
			return false;
		is_unused = files.checkpoint_last == 0 &&
			    (files.log_last == 0 || is_mirror_unused(dir));
		for (uint64_t n = 1; n <= files.log_last && is_unused; n++)
			is_unused = is_file_unused(dir, i, n, n == files.log_last);
		close(dir);
	}
	return is_unused;
}

int loader_wal_sync_directory(int dir_fd)
{
	const int fd = openat(dir_fd, LOG_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 ? -errno : io_sync_and_close(fd, 0);
}

static int set_mark(int dir_fd, const char *path)
{
	const int fd = log_open_name(dir_fd, path, O_WRONLY | O_CREAT);

	if (fd < 0)
		return fd;
	close(fd);
	return loader_wal_sync_directory(dir_fd);
}

static int clear_mark(int dir_fd, const char *path)
{
	return unlinkat(dir_fd, path, 0) == 0 ? loader_wal_sync_directory(dir_fd) : -errno;
}

int loader_wal_begin(int dir_fd)
{
	return set_mark(dir_fd, WAL_LOADING_PATH);
}

int loader_wal_commit(int dir_fd)
{
	return clear_mark(dir_fd, WAL_LOADING_PATH);
}

bool loader_wal_is_stale(int dir_fd)
{
	return faccessat(dir_fd, STALE_PATH, F_OK, 0) == 0;
}

void loader_wal_retired_name(char name[LOG_NAME_BYTES])
{
	log_dated_name(name, LOG_DIR ".off", clock_real_ms());
}

void loader_wal_log_retired(const char *dir, const char *name)
{
	log_warn("the old WAL is kept in %s/%s and will not be loaded: remove it or, to restore "
		 "that data, rename it to " LOG_DIR " while the server is stopped",
		 dir, name);
}

int loader_wal_retire(int dir_fd, const char *dir)
{
	char name[LOG_NAME_BYTES];

	if (log_count_shards(dir_fd) == 0)
		return 0;
	const int err = set_mark(dir_fd, STALE_PATH);

	if (err != 0)
		return err;
	loader_wal_retired_name(name);
	if (renameat(dir_fd, LOG_DIR, dir_fd, name) != 0 || fsync(dir_fd) != 0)
		return -errno;
	loader_wal_log_retired(dir, name);
	return 0;
}

int loader_wal_clear_stale(int dir_fd)
{
	return clear_mark(dir_fd, STALE_PATH);
}

/* Without the record, the next start only warns of a file that it does not load. */
void loader_wal_note_stop(int dir_fd)
{
	const int fd = log_open_name(dir_fd, STOPPED_PATH, O_WRONLY | O_CREAT);
	struct stat st;

	if (fd < 0)
		return;
	if (fstat(fd, &st) == 0)
		(void)io_write_all(fd, &st.st_ino, sizeof(st.st_ino));
	close(fd);
}

void loader_wal_note_start(int dir_fd)
{
	(void)clear_mark(dir_fd, STOPPED_PATH);
}

bool loader_wal_stopped_at(int dir_fd, struct timespec *ret, bool *ret_is_touched)
{
	const int fd = log_open_name(dir_fd, STOPPED_PATH, O_RDONLY);
	struct stat st;
	ino_t inode;

	if (fd < 0)
		return false;
	const bool is_original = read(fd, &inode, sizeof(inode)) == sizeof(inode) &&
				 fstat(fd, &st) == 0 && st.st_ino == inode;

	close(fd);
	if (!is_original)
		return false;
	*ret = st.st_mtim;
	*ret_is_touched =
		st.st_ctim.tv_sec != st.st_mtim.tv_sec || st.st_ctim.tv_nsec != st.st_mtim.tv_nsec;
	return true;
}

static int remove_files(int dir, uint64_t first, uint64_t last, const char *suffix)
{
	char name[LOG_NAME_BYTES];

	for (uint64_t n = first; n <= last; n++) {
		log_file_name(name, n, suffix);
		if (unlinkat(dir, name, 0) != 0 && errno != ENOENT)
			return -errno;
	}
	return fsync(dir) == 0 ? 0 : -errno;
}

static int clear_shard(int dir_fd, unsigned shard)
{
	struct log_inventory files = { 0 };
	const int dir = open_shard(dir_fd, shard, &files);
	int err;

	if (dir < 0)
		return dir;
	err = remove_files(dir, files.log_first, files.log_last, LOG_SUFFIX);
	if (err == 0)
		err = remove_files(dir, files.checkpoint_first, files.checkpoint_last,
				   CHECKPOINT_SUFFIX);
	close(dir);
	return err;
}

int loader_wal_roll_back(int dir_fd)
{
	const unsigned shards = log_count_shards(dir_fd);
	int err = 0;

	if (faccessat(dir_fd, WAL_LOADING_PATH, F_OK, 0) != 0)
		return errno == ENOENT || shards == 0 ? 0 : -errno;
	log_info("discarding an incomplete load of Redis files from the WAL");
	for (unsigned i = 0; i < shards && err == 0; i++)
		err = clear_shard(dir_fd, i);
	if (err == 0 && unlinkat(dir_fd, LOG_DIR "/" ESCROW_NAME, 0) != 0 && errno != ENOENT)
		err = -errno;
	if (err == 0)
		err = loader_wal_sync_directory(dir_fd);
	return err == 0 ? loader_wal_commit(dir_fd) : err;
}
