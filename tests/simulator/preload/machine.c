/* What a program can learn about its machine: random bytes, CPUs, their load, and the size and use
 * of the memory. */
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "world.h"

#define MEMORY_BYTES (UINT64_C(4) << 30)
#define TICK_NS (10 * MS)

enum { STAT_BYTES = 4096 };

REPLACE(ssize_t, getrandom, unsigned char *to, size_t bytes, unsigned flags)
{
	if (!self)
		return REAL(getrandom)(to, bytes, flags);
	for (size_t i = 0; i < bytes; i++)
		to[i] = (unsigned char)random_next(&world->c.entropy_random);
	return (ssize_t)bytes;
}

REPLACE(int, getentropy, void *to, size_t bytes)
{
	return replaced_getrandom(to, bytes, 0) < 0 ? -1 : 0;
}

REPLACE(int, sched_getaffinity, pid_t pid, size_t size, cpu_set_t *ret)
{
	if (!self)
		return REAL(sched_getaffinity)(pid, size, ret);
	ASK_FILTER(REAL(sched_getaffinity)(pid, size, ret));
	CPU_ZERO_S(size, ret);
	for (size_t cpu = 0; cpu < own_host()->cpus; cpu++)
		CPU_SET_S(cpu, size, ret);
	return 0;
}

REPLACE(int, sched_getcpu, void)
{
	return self ? (int)((uint64_t)self->tid % own_host()->cpus) : REAL(sched_getcpu)();
}

/* On a loaded machine, a task with a low priority would make all others wait. */
REPLACE(int, setpriority, __priority_which_t which, id_t who, int priority)
{
	return self ? 0 : REAL(setpriority)(which, who, priority);
}

REPLACE(long, sysconf, int name)
{
	if (self && (name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF))
		return (long)own_host()->cpus;
	if (self && name == _SC_PHYS_PAGES)
		return (long)MEMORY_BYTES / getpagesize();
	return REAL(sysconf)(name);
}

REPLACE(int, sysinfo, struct sysinfo *ret)
{
	if (!self)
		return REAL(sysinfo)(ret);
	*ret = (struct sysinfo){ .totalram = MEMORY_BYTES, .freeram = MEMORY_BYTES, .mem_unit = 1 };
	return 0;
}

/* Only one task runs at a time, so a host's CPUs count as idle. */
REPLACE(FILE *, fopen, const char *path, const char *mode)
{
	if (!self || strcmp(path, "/proc/stat") != 0)
		return REAL(fopen)(path, mode);
	FILE *file = fmemopen(NULL, STAT_BYTES, "w+");

	if (!file)
		return NULL;
	for (unsigned cpu = 0; cpu < own_host()->cpus; cpu++)
		fprintf(file, "cpu%u 0 0 0 %" PRIu64 " 0\n", cpu, world->c.now_ns / TICK_NS);
	fseek(file, 0, SEEK_SET);
	return file;
}

/* Closes a file of /proc, and returns one with this text instead. */
static int replace_text(int fd, const char *text, ssize_t bytes)
{
	close(fd);
	fd = memfd_create("proc", MFD_CLOEXEC);
	if (fd >= 0 && REAL(pwrite)(fd, text, (size_t)bytes, 0) != bytes)
		sim_fail("cannot copy a file of /proc");
	return fd;
}

/* The kernel sees a task without the turn asleep, or by chance still running. Replaces a thread's
 * stat file by a copy that has the simulated state. */
static int with_simulated_state(int fd)
{
	char text[STAT_BYTES] = "";
	const ssize_t bytes = REAL(pread)(fd, text, sizeof(text) - 1, 0);
	const long tid = strtol(text, NULL, 10);
	char *name_end = strrchr(text, ')');

	if (!name_end)
		return fd;
	for (const struct task *t = world->task; t < world->task + world->tasks; t++) {
		if (t->is_used && t->tid == tid && !world->process[t->process].is_stopped)
			name_end[2] = t->due_ns <= world->c.now_ns ? 'R' : 'S';
	}
	return replace_text(fd, text, bytes);
}

/* Returns the "major:minor" of a line of smaps, or NULL unless it begins a mapping. */
static const char *device_of_mapping(const char *line)
{
	if (line[strcspn(line, "-:")] != '-')
		return NULL;
	for (unsigned field = 0; field < 3 && line; field++)
		line = strchr(line + 1, ' ');
	return line;
}

/* Returns the resident size of the process's mappings of the host's disk. */
static uint64_t mapped_disk_kib(long pid)
{
	char line[STAT_BYTES];
	uint64_t sum = 0;
	bool is_on_disk = false;

	snprintf(line, sizeof(line), "/proc/%ld/smaps", pid);
	FILE *file = REAL(fopen)(line, "re");

	if (!file)
		return 0;
	while (fgets(line, sizeof(line), file)) {
		const char *device = device_of_mapping(line);
		char *minor_text;

		if (device) {
			const unsigned major_number = (unsigned)strtoul(device, &minor_text, 16);
			const unsigned minor_number = (unsigned)strtoul(minor_text + 1, NULL, 16);

			is_on_disk = makedev(major_number, minor_number) == own_host()->disk_device;
		} else if (is_on_disk && strncmp(line, "Rss:", strlen("Rss:")) == 0) {
			sum += strtoull(line + strlen("Rss:"), NULL, 10);
		}
	}
	fclose(file);
	return sum;
}

/* The disk is a tmpfs, so the kernel reports its mapped files as shared memory, and not as page
 * cache. Corrects the status of the exporter, since only its figure counts in node-memory. */
static int without_mapped_disk(int fd, long pid)
{
	static const char label[] = "\nRssShmem:";
	char text[STAT_BYTES] = "", *end;
	const ssize_t bytes = REAL(pread)(fd, text, sizeof(text) - 1, 0);
	char *figure = strstr(text, label);

	if (!figure || !strstr(text, "Name:\tbulkhead-export\n"))
		return fd;
	figure += strlen(label);
	const uint64_t kib = strtoull(figure, &end, 10), disk_kib = mapped_disk_kib(pid);

	sprintf(figure, "%*" PRIu64, (int)(end - figure), kib - MIN(kib, disk_kib));
	*end = ' ';
	return replace_text(fd, text, bytes);
}

/* The kernel's scheduling statistics are in real time, so they read as empty. So does vmstat, whose
 * length varies, and with it the number of calls that read it. */
REPLACE(int, open, const char *path, int flags, ...)
{
	va_list list;

	va_start(list, flags);
	const mode_t mode = va_arg(list, mode_t);

	va_end(list);
	if (self &&
	    (strcmp(path, "/proc/self/schedstat") == 0 || strcmp(path, "/proc/vmstat") == 0))
		path = "/dev/null";
	const int fd = REAL(open)(path, flags, mode);

	if (self && fd >= 0 && fnmatch("/proc/*/task/*/stat", path, 0) == 0)
		return with_simulated_state(fd);
	if (self && fd >= 0 && fnmatch("/proc/*/status", path, FNM_PATHNAME) == 0)
		return without_mapped_disk(fd, strtol(path + strlen("/proc/"), NULL, 10));
	return fd;
}
