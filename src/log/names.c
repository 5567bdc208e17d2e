#include "bulkhead/log/names.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/file.h"

enum { RESERVED_BYTES = 64 << 10 }; /* each start of the server takes so much for each shard */

void log_shard_dir(char name[LOG_NAME_BYTES], unsigned shard)
{
	snprintf(name, LOG_NAME_BYTES, LOG_DIR "/shard-%u", shard);
}

void snapshot_file_name(char name[LOG_NAME_BYTES], unsigned shard)
{
	snprintf(name, LOG_NAME_BYTES, "snapshot-%u.tmp", shard);
}

void log_file_name(char name[LOG_NAME_BYTES], uint64_t number, const char *suffix)
{
	snprintf(name, LOG_NAME_BYTES, "%012" PRIu64 "%s", number, suffix);
}

void log_dated_name(char name[LOG_NAME_BYTES], const char *prefix, uint64_t ms)
{
	const time_t seconds = (time_t)(ms / 1000);
	char date[24] = "";
	struct tm tm;
	if (gmtime_r(&seconds, &tm))
		strftime(date, sizeof(date), "%Y%m%dT%H%M%S", &tm);
	snprintf(name, LOG_NAME_BYTES, "%.32s-%s.%03uZ", prefix, date, (unsigned)(ms % 1000));
}

int log_open_name(int dir_fd, const char *name, int flags)
{
	int fd = openat(dir_fd, name, flags | O_CLOEXEC | O_NOFOLLOW | O_NOCTTY, 0600);
	return fd < 0 ? -errno : fd;
}

int log_open_file(int dir_fd, uint64_t number, int flags)
{
	char name[LOG_NAME_BYTES];
	log_file_name(name, number, LOG_SUFFIX);
	return log_open_name(dir_fd, name, flags);
}

int log_open_unnamed_spill(int dir_fd)
{
	static const char name[] = SPILL_NAME ".tmp";
	(void)unlinkat(dir_fd, name, 0);
	const int fd = log_open_name(dir_fd, name, O_RDWR | O_CREAT | O_EXCL);
	(void)unlinkat(dir_fd, name, 0);
	return fd;
}

/* Recovery takes an empty file before the last one for lost data, so a file must be durably
 * non-empty before it gets a successor. One with a header was synced before that was written. */
static int sync_unfinished(int fd)
{
	uint64_t magic;
	if (pread(fd, &magic, sizeof(magic), 0) == sizeof(magic) && magic == WAL_MAGIC)
		return 0;
	return fdatasync(fd) == 0 ? 0 : -errno;
}

/* It has some room of its own: a start begins with a new file, and on a full disk there would be
 * none, not even for reads. Not every file system can do that. */
int log_open_next(int dir_fd, uint64_t last, uint64_t *ret_number)
{
	struct stat st;
	int fd = last > 0 ? log_open_file(dir_fd, last, O_RDWR) : -ENOENT;
	*ret_number = last;
	if (fd < 0 && fd != -ENOENT)
		return fd;
	if (fd < 0 || fstat(fd, &st) != 0 || st.st_size != 0) {
		int err = fd >= 0 ? sync_unfinished(fd) : 0;
		if (fd >= 0)
			close(fd);
		if (err != 0)
			return err;
		fd = log_open_file(dir_fd, ++*ret_number, O_RDWR | O_CREAT | O_EXCL);
	}
	if (fd >= 0)
		(void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, RESERVED_BYTES);
	return fd;
}

unsigned log_count_shards(int dir_fd)
{
	char name[LOG_NAME_BYTES];
	struct stat st;
	unsigned n = BH_SHARDS_MAX;
	for (; n > 0; n--) { /* from the top: one that is gone must be missed */
		log_shard_dir(name, n - 1);
		if (fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
			break;
	}
	return n;
}

void log_refuse_unreadable(int dir_fd, const char *dir, int status)
{
	struct stat st;
	if (fstatat(dir_fd, LOG_DIR, &st, AT_SYMLINK_NOFOLLOW) != 0)
		return;
	if (fstatat(dir_fd, LOG_DIR, &st, 0) != 0)
		fatal(status, "cannot follow the symbolic link %s/" LOG_DIR ": %m", dir);
	if (!S_ISDIR(st.st_mode))
		fatal(status, "%s/" LOG_DIR " is not a directory", dir);
	if (faccessat(dir_fd, LOG_DIR, R_OK | X_OK, AT_EACCESS) != 0 && errno == EACCES)
		fatal(status,
		      "cannot read %s/" LOG_DIR ": %m. Its owner is uid %u and its mode %03o, and "
		      "this process has uid %u. The data is untouched; use chown -R or chmod",
		      dir, (unsigned)st.st_uid, (unsigned)st.st_mode & 0777, (unsigned)geteuid());
}

/* False: it has no name of that kind. */
static bool read_number(const char *name, const char *suffix, uint64_t *ret)
{
	char again[LOG_NAME_BYTES], *end;
	*ret = strtoull(name, &end, 10);
	log_file_name(again, *ret, suffix);
	return strcmp(name, again) == 0 && *ret > 0;
}

static void widen(uint64_t *first, uint64_t *last, uint64_t number)
{
	if (*last == 0 || number < *first)
		*first = number;
	if (number > *last)
		*last = number;
}

int log_take_inventory(int dir_fd, uint64_t before, struct log_inventory *ret)
{
	int fd = openat(dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
	struct dirent *entry;
	uint64_t number;
	*ret = (struct log_inventory){ 0 };
	if (!d) {
		int err = -errno;
		if (fd >= 0)
			close(fd);
		return err;
	}
	while ((entry = readdir(d))) {
		if (read_number(entry->d_name, LOG_SUFFIX, &number))
			widen(&ret->log_first, &ret->log_last, number);
		else if (read_number(entry->d_name, CHECKPOINT_SUFFIX, &number) && number < before)
			widen(&ret->checkpoint_first, &ret->checkpoint_last, number);
	}
	closedir(d);
	return 0;
}

/* ---- a new one ---- */

/* A directory with all that is in it. */
static int remove_all(int parent, const char *name)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
	struct dirent *entry;
	int err = 0;
	if (!d) {
		err = -errno;
		if (fd >= 0)
			close(fd);
		return err;
	}
	while (err == 0 && (entry = readdir(d))) {
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		if (unlinkat(fd, entry->d_name, 0) != 0)
			err = errno == EISDIR ? remove_all(fd, entry->d_name) : -errno;
	}
	closedir(d);
	if (err == 0 && unlinkat(parent, name, AT_REMOVEDIR) != 0)
		err = -errno;
	return err;
}

int log_remove_tree(int dir_fd, const char *name)
{
	int err = remove_all(dir_fd, name);
	return err == -ENOENT ? 0 : err;
}

int log_remove_new_dir(int dir_fd)
{
	return log_remove_tree(dir_fd, LOG_NEW_DIR);
}

int log_make_new_dir(int dir_fd, unsigned shards)
{
	char name[LOG_NAME_BYTES];
	int fd = -1, err = log_remove_new_dir(dir_fd);
	if (err == 0 && mkdirat(dir_fd, LOG_NEW_DIR, 0750) != 0)
		err = -errno;
	if (err == 0)
		fd = openat(dir_fd, LOG_NEW_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	if (err == 0 && fd < 0)
		err = -errno;
	for (unsigned i = 0; i < shards && err == 0; i++) {
		snprintf(name, sizeof(name), "shard-%u", i);
		if (mkdirat(fd, name, 0750) != 0)
			err = -errno;
	}
	if (err == 0 && fsync(fd) != 0)
		err = -errno;
	if (err == 0)
		return fd;
	if (fd >= 0)
		close(fd);
	return err;
}

int log_exchange_new_dir(int dir_fd)
{
	(void)linkat(dir_fd, LOG_DIR "/" WAL_RDB_ID_NAME, dir_fd, LOG_NEW_DIR "/" WAL_RDB_ID_NAME,
		     0);
	return renameat2(dir_fd, LOG_NEW_DIR, dir_fd, LOG_DIR, RENAME_EXCHANGE) == 0 ? 0 : -errno;
}

const char *log_exchange_refusal(int dir_fd)
{
	static const char a[] = LOG_NEW_DIR ".a", b[] = LOG_NEW_DIR ".b";
	static char text[160];
	const char *what = NULL;
	struct stat dir, log;
	if (fstat(dir_fd, &dir) != 0 || fstatat(dir_fd, LOG_DIR, &log, AT_SYMLINK_NOFOLLOW) != 0)
		what = "cannot stat " LOG_DIR;
	else if (!S_ISDIR(log.st_mode) || log.st_dev != dir.st_dev)
		return LOG_DIR " is a symlink or a mount point, which resharding cannot replace. "
			       "Link or mount the whole data directory (dir) instead";
	else if ((mkdirat(dir_fd, a, 0700) != 0 && errno != EEXIST) ||
		 (mkdirat(dir_fd, b, 0700) != 0 && errno != EEXIST))
		what = "cannot create a directory on the data disk";
	else if (renameat2(dir_fd, a, dir_fd, b, RENAME_EXCHANGE) != 0)
		what = "this file system cannot exchange two directories atomically";
	if (what)
		snprintf(text, sizeof(text), "%s: %m", what);
	(void)unlinkat(dir_fd, a, AT_REMOVEDIR);
	(void)unlinkat(dir_fd, b, AT_REMOVEDIR);
	return what ? text : NULL;
}
