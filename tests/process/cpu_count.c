/* For LD_PRELOAD: reports BULKHEAD_CPUS usable CPUs and hides the cgroup's quota, so that the
 * server plans for a machine of that size. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int open(const char *path, int flags, ...)
{
	va_list rest;

	if (strstr(path, "/cpu.max") || strstr(path, "/cpu.cfs_quota_us")) {
		errno = ENOENT;
		return -1;
	}
	va_start(rest, flags);
	const mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0;

	va_end(rest);
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set)
{
	const char *count = getenv("BULKHEAD_CPUS");

	(void)pid;
	if (!count)
		abort();
	CPU_ZERO_S(size, set);
	for (size_t cpu = strtoul(count, NULL, 10); cpu > 0; cpu--)
		CPU_SET_S(cpu - 1, size, set);
	return 0;
}
