/* For LD_PRELOAD: reads the cgroup files from the directory BULKHEAD_MOCK_ROOT. */
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int open(const char *path, int flags, ...)
{
	const char *root = getenv("BULKHEAD_MOCK_ROOT");
	char mock[PATH_MAX];
	va_list rest;

	va_start(rest, flags);
	const mode_t mode =
		flags & O_CREAT || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;

	va_end(rest);
	if (root &&
	    (strcmp(path, "/proc/self/cgroup") == 0 || strstr(path, "/sys/fs/cgroup") == path)) {
		snprintf(mock, sizeof(mock), "%s%s", root, path);
		path = mock;
	}
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}
