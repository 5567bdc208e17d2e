/*
 * For LD_PRELOAD: makes the disk of a server's directory stall or fail.
 *
 *	BULKHEAD_FAULTY_DIR   the directory, which is also the server's working directory
 *	BULKHEAD_DISK_STATE   a file whose first byte is an enum state; it may change at any time
 *	BULKHEAD_FAULTY_PATHS_ONLY   if set, only calls with an absolute path in it are affected
 *
 * A sandboxed process cannot find out a descriptor's path, so every named file on the directory's
 * device counts as being in it.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum state {
	GOOD = 'g',
	SYNCS_STALL = 's',
	SYNCS_OF_PID_STALL = 'p', /* the process id follows, in decimal */
	ALL_STALLS = 'a',
	LONG_WRITES_STALL = 'l',
	FULL = 'f',
	READ_ONLY = 'r',
	IO_ERRORS = 'e'
};
enum { LONG_WRITE_BYTES = 16 << 20 };
enum access { OPEN, READ, CHANGE, APPEND, SYNC };

static const volatile char *state;
static char dir[PATH_MAX]; /* a copy: the process title overwrites the environment */
static dev_t device;
static bool is_paths_only;
static long pid;

__attribute__((constructor)) static void map_state(void)
{
	const char *path = getenv("BULKHEAD_DISK_STATE"), *name = getenv("BULKHEAD_FAULTY_DIR");
	struct stat st;

	if (!path || !name || stat(name, &st) != 0)
		abort();
	snprintf(dir, sizeof(dir), "%s", name);
	device = st.st_dev;
	pid = getpid();
	is_paths_only = getenv("BULKHEAD_FAULTY_PATHS_ONLY") != NULL;
	const int fd = (int)syscall(SYS_openat, AT_FDCWD, path, O_RDONLY);
	const void *mapped = mmap(NULL, 1, PROT_READ, MAP_SHARED, fd, 0);

	if (mapped == MAP_FAILED)
		abort();
	state = mapped;
	close(fd);
}

static bool stalls_syncs(void)
{
	return *state == SYNCS_STALL ||
	       (*state == SYNCS_OF_PID_STALL && strtol((const char *)state + 1, NULL, 10) == pid);
}

/* Waits while the disk stalls. Returns true, with errno set, if the call fails. */
static bool fails(enum access access)
{
	while (*state == ALL_STALLS || (access == SYNC && stalls_syncs()))
		nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
	if (*state == FULL && access == APPEND)
		errno = ENOSPC;
	else if (*state == READ_ONLY && access != OPEN && access != READ)
		errno = EROFS;
	else if (*state == IO_ERRORS && access != OPEN)
		errno = EIO;
	else
		return false;
	return true;
}

static bool file_fails(int fd, enum access access)
{
	struct stat st;

	return state && !is_paths_only && *state != GOOD && fstat(fd, &st) == 0 &&
	       st.st_dev == device && st.st_nlink > 0 &&
	       (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) && fails(access);
}

static bool path_fails(const char *path, enum access access)
{
	return state && (path[0] == '/' ? strncmp(path, dir, strlen(dir)) == 0 : !is_paths_only) &&
	       fails(access);
}

static int open_file(int at, const char *path, int flags, va_list rest)
{
	const mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0;
	/* With I/O errors, cached names can still be opened. */
	const bool changes = (flags & O_ACCMODE) != O_RDONLY && state && *state != IO_ERRORS;

	if (path_fails(path, changes ? CHANGE : OPEN))
		return -1;
	return (int)syscall(SYS_openat, at, path, flags, mode);
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved. */
int openat(int at, const char *path, int flags, ...)
{
	va_list rest;

	va_start(rest, flags);
	const int fd = open_file(at, path, flags, rest);

	va_end(rest);
	return fd;
}

int open(const char *path, int flags, ...)
{
	va_list rest;

	va_start(rest, flags);
	const int fd = open_file(AT_FDCWD, path, flags, rest);

	va_end(rest);
	return fd;
}

int unlinkat(int at, const char *path, int flags)
{
	return path_fails(path, CHANGE) ? -1 : (int)syscall(SYS_unlinkat, at, path, flags);
}

int unlink(const char *path)
{
	return unlinkat(AT_FDCWD, path, 0);
}

int renameat(int from_at, const char *from, int to_at, const char *to)
{
	return path_fails(to, CHANGE) ? -1
				      : (int)syscall(SYS_renameat2, from_at, from, to_at, to, 0);
}

int rename(const char *from, const char *to)
{
	return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

/* The log stalls with the disk but never fails, so that a test can still read it. */
ssize_t write(int fd, const void *bytes, size_t n)
{
	return file_fails(fd, fd == STDERR_FILENO ? OPEN : APPEND)
		       ? -1
		       : syscall(SYS_write, fd, bytes, n);
}

ssize_t pwrite(int fd, const void *bytes, size_t n, off_t at)
{
	while (state && *state == LONG_WRITES_STALL && n > LONG_WRITE_BYTES)
		nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
	return file_fails(fd, APPEND) ? -1 : syscall(SYS_pwrite64, fd, bytes, n, at);
}

ssize_t pread(int fd, void *bytes, size_t n, off_t at)
{
	return file_fails(fd, READ) ? -1 : syscall(SYS_pread64, fd, bytes, n, at);
}

int fsync(int fd)
{
	return file_fails(fd, SYNC) ? -1 : (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
	return file_fails(fd, SYNC) ? -1 : (int)syscall(SYS_fdatasync, fd);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
