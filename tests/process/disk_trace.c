/*
 * For LD_PRELOAD: writes down, in order, what the server's processes write to files, sync and name,
 * so that a test can tell what a disk would have after a power failure (power.py).
 *
 *	BULKHEAD_DISK_TRACE   the file, to which all processes append
 *	BULKHEAD_SYNC_MS      how much longer each sync takes
 *	BULKHEAD_SLOW_READS   a file; while it is not empty, pread() reads 10 MB per second
 *
 * A record is the mark, then a struct record, then its bytes; one that a killed process has not
 * finished is followed by the next mark. A worker opens nothing once it is in its sandbox, so the
 * file is opened before main().
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
	TRACE_FD = 500,
	PIECE_BYTES = 32 << 10,
	NAMES_BYTES = 256,
};

enum kind { WRITE, SYNC_BEGINS, SYNC_ENDS, CREATE, RENAME, EXCHANGE, REMOVE, OPEN };

struct record {
	char mark[8];
	uint32_t kind, bytes;
	uint64_t inode; /* of a name: of its directory */
	uint64_t at;    /* of a sync: the thread; of a new name: the file's inode */
};

static int trace = -1;
static unsigned sync_ms;

__attribute__((constructor)) static void open_trace(void)
{
	const char *path = getenv("BULKHEAD_DISK_TRACE"), *delay = getenv("BULKHEAD_SYNC_MS");
	int fd = path ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600) : -1;

	sync_ms = delay ? (unsigned)atoi(delay) : 0;
	if (fd < 0)
		return;
	trace = fcntl(fd, F_DUPFD_CLOEXEC, TRACE_FD);
	close(fd);
}

static int throttle = -1;

__attribute__((constructor)) static void open_throttle(void)
{
	const char *path = getenv("BULKHEAD_SLOW_READS");
	int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	throttle = fcntl(fd, F_DUPFD_CLOEXEC, TRACE_FD);
	close(fd);
}

ssize_t pread(int fd, void *bytes, size_t n, off_t at)
{
	ssize_t got = syscall(SYS_pread64, fd, bytes, n, at);
	struct stat st;

	if (got > 0 && throttle >= 0 && fstat(throttle, &st) == 0 && st.st_size > 0)
		usleep((useconds_t)(got / 10));
	return got;
}

static uint64_t inode_of(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? st.st_ino : 0;
}

/* At most PIECE_BYTES of them. */
static void note(enum kind kind, uint64_t inode, uint64_t at, const void *bytes, size_t n)
{
	struct {
		struct record head;
		char bytes[PIECE_BYTES];
	} r = { .head = { "\x93"
			  "disk\xf1\x0e\x7f",
			  kind, (uint32_t)n, inode, at } };
	int err = errno;

	if (trace >= 0) {
		memcpy(r.bytes, bytes, n);
		if (write(trace, &r, sizeof(r.head) + n) < 0)
			abort();
	}
	errno = err;
}

static void note_names(enum kind kind, int dir, uint64_t file, const char *one, const char *other)
{
	char names[NAMES_BYTES];
	int n = snprintf(names, sizeof(names), "%s/%s", one, other);

	note(kind, inode_of(dir), file, names, (size_t)n);
}

/* ---- the calls ---- */

ssize_t pwrite(int fd, const void *p, size_t n, off_t at)
{
	ssize_t done = syscall(SYS_pwrite64, fd, p, n, at);
	uint64_t inode = done > 0 ? inode_of(fd) : 0;

	for (ssize_t i = 0; i < done; i += PIECE_BYTES) {
		size_t piece = done - i < PIECE_BYTES ? (size_t)(done - i) : PIECE_BYTES;
		note(WRITE, inode, (uint64_t)(at + i), (const char *)p + i, piece);
	}
	return done;
}

ssize_t pwrite64(int fd, const void *p, size_t n, off64_t at)
{
	return pwrite(fd, p, n, at);
}

static int sync_by(long call, int fd)
{
	uint64_t inode = inode_of(fd), thread = (uint64_t)syscall(SYS_gettid);

	note(SYNC_BEGINS, inode, thread, "", 0);
	if (sync_ms != 0)
		usleep(sync_ms * 1000);
	int result = (int)syscall(call, fd);
	if (result == 0)
		note(SYNC_ENDS, inode, thread, "", 0);
	return result;
}

int fdatasync(int fd)
{
	return sync_by(SYS_fdatasync, fd);
}

int fsync(int fd)
{
	return sync_by(SYS_fsync, fd);
}

int openat(int dir, const char *name, int flags, ...)
{
	va_list more;

	va_start(more, flags);
	int fd = (int)syscall(SYS_openat, dir, name, flags, va_arg(more, unsigned int));
	va_end(more);
	if (fd >= 0 && (flags & O_CREAT))
		note_names(CREATE, dir, inode_of(fd), name, "");
	else if (fd >= 0 && (flags & O_ACCMODE) != O_RDONLY)
		note_names(OPEN, dir, inode_of(fd), name, "");
	return fd;
}

int renameat2(int old_dir, const char *old, int dir, const char *name, unsigned int flags)
{
	int result = (int)syscall(SYS_renameat2, old_dir, old, dir, name, flags);

	if (result == 0)
		note_names(flags == RENAME_EXCHANGE ? EXCHANGE : RENAME, dir, 0, old, name);
	return result;
}

int renameat(int old_dir, const char *old, int dir, const char *name)
{
	return renameat2(old_dir, old, dir, name, 0);
}

int unlinkat(int dir, const char *name, int flags)
{
	int result = (int)syscall(SYS_unlinkat, dir, name, flags);

	if (result == 0)
		note_names(REMOVE, dir, 0, name, "");
	return result;
}
