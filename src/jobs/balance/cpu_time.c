#include <ctype.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "jobs-local.h"

enum { LINE_BYTES = 256 };

/* The numbers of a line "cpuN ..." in /proc/stat. */
enum { CPU, USER, NICE, SYSTEM, IDLE, IOWAIT, COLUMNS };

uint64_t cpu_time_used_us(pid_t pid)
{
	struct timespec t;
	clockid_t id;

	if (pid <= 0 || clock_getcpuclockid(pid, &id) != 0 || clock_gettime(id, &t) != 0)
		return 0;
	return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

uint64_t cpu_time_idle_us(void)
{
	cpu_set_t allowed;
	const bool has_mask = sched_getaffinity(0, sizeof(allowed), &allowed) == 0;
	FILE *file = fopen("/proc/stat", "re");
	char line[LINE_BYTES];
	uint64_t ticks = 0;

	if (!file)
		return 0;
	while (fgets(line, sizeof(line), file) && strncmp(line, "cpu", 3) == 0) {
		uint64_t column[COLUMNS];
		char *at = line + 3;

		if (!isdigit((unsigned char)*at))
			continue; /* the sum of all CPUs */
		for (unsigned i = 0; i < COLUMNS; i++)
			column[i] = strtoull(at, &at, 10);
		if (!has_mask || CPU_ISSET(column[CPU], &allowed))
			ticks += column[IDLE] + column[IOWAIT];
	}
	fclose(file);
	return ticks * (1000000 / (uint64_t)sysconf(_SC_CLK_TCK));
}
