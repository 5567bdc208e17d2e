/*
 * What this machine gives us: CPUs and memory. A container sees the files of the whole machine, so
 * the limits of its control group count as well, in every group from ours up to the root: a limit
 * of a parent holds for its children. Groups that we cannot see (another mount namespace) are
 * skipped; then the limit that matters is the one at the root of what we do see.
 */
#include "settings-local.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/machine.h"

#define FACT_FILE_MAX (64 << 10)
#define CGROUP_DEPTH_MAX 64

/* Reads a small file as a string into `text`; false if it does not exist or is not readable. */
static bool read_text(const char *path, struct buf *text)
{
	buf_clear(text);
	if (io_read_file(path, FACT_FILE_MAX, text) != 0)
		return false;
	buf_append(text, "", 1);
	return true;
}

/* Reads up to two numbers; returns how many there are. "max" (version 2: no limit) is none. */
static int read_numbers(const char *dir, const char *file, long long v[2])
{
	char path[PATH_MAX];
	struct buf text;
	int n = 0;

	if (snprintf(path, sizeof(path), "%s/%s", dir, file) >= (int)sizeof(path))
		return 0;
	buf_init(&text);
	if (read_text(path, &text))
		n = sscanf(text.data, "%lld %lld", &v[0], &v[1]);
	buf_free(&text);
	return n < 0 ? 0 : n;
}

/* Returns the number behind `name` in a file of "name number" lines, or -1. */
static long long read_field(const char *dir, const char *file, const char *name)
{
	char path[PATH_MAX];
	struct buf text = { 0 };
	long long value = -1;

	if (snprintf(path, sizeof(path), "%s/%s", dir, file) < (int)sizeof(path) &&
	    read_text(path, &text)) {
		for (char *rest = text.data, *line; (line = strsep(&rest, "\n"));) {
			if (strcmp(strsep(&line, " "), name) == 0 && line)
				value = strtoll(line, NULL, 10);
		}
	}
	buf_free(&text);
	return value;
}

static void limit_memory(struct settings_machine *m, long long bytes)
{
	if (bytes <= 0 || (uint64_t)bytes >= m->memory_bytes)
		return;
	m->memory_bytes = (uint64_t)bytes;
	m->has_memory_limit = true;
}

/* A part of a CPU counts as one: half of two processes beats one. */
static void limit_cpus(struct settings_machine *m, long long quota, long long period)
{
	long long cpus;

	if (quota <= 0 || period <= 0)
		return;
	cpus = quota / period + (quota % period != 0);
	if (cpus < m->cpus)
		m->cpus = (int)cpus;
}

static void apply_v2(struct settings_machine *m, const char *dir)
{
	long long v[2];

	if (read_numbers(dir, "memory.max", v) >= 1)
		limit_memory(m, v[0]);
	/* Above it the kernel throttles, and without swap it cannot reclaim shared memory. */
	if (read_numbers(dir, "memory.high", v) >= 1)
		limit_memory(m, v[0]);
	if (m->swap_bytes != 0 && read_numbers(dir, "memory.swap.max", v) >= 1)
		m->swap_bytes = MIN(m->swap_bytes, (uint64_t)v[0]);
	if (m->oom_kills < 0)
		m->oom_kills = read_field(dir, "memory.events", "oom_kill");
	if (read_numbers(dir, "cpu.max", v) == 2)
		limit_cpus(m, v[0], v[1]);
}

static void apply_v1_memory(struct settings_machine *m, const char *dir)
{
	long long v[2];

	if (read_numbers(dir, "memory.limit_in_bytes", v) >= 1)
		limit_memory(m, v[0]);
	if (m->swap_bytes != 0 && read_numbers(dir, "memory.memsw.limit_in_bytes", v) >= 1)
		m->combined_bytes = MIN(m->combined_bytes, (uint64_t)v[0]);
	if (m->oom_kills >= 0)
		return; /* the nearest group had the rest, and a parent's statistics are slow */
	/* It covers the parents too, including those that a container cannot see. */
	limit_memory(m, read_field(dir, "memory.stat", "hierarchical_memory_limit"));
	m->oom_kills = read_field(dir, "memory.oom_control", "oom_kill");
}

static void apply_v1_cpu(struct settings_machine *m, const char *dir)
{
	long long quota[2], period[2];

	if (read_numbers(dir, "cpu.cfs_quota_us", quota) >= 1 &&
	    read_numbers(dir, "cpu.cfs_period_us", period) >= 1)
		limit_cpus(m, quota[0], period[0]);
}

/* Applies the limits of the group `group` below /sys/fs/cgroup`mount`, and of all its parents. */
static void apply_groups(struct settings_machine *m, const char *root, const char *mount,
			 const char *group,
			 void (*apply)(struct settings_machine *m, const char *dir))
{
	char dir[PATH_MAX];
	const int len = snprintf(dir, sizeof(dir), "%s/sys/fs/cgroup%s%s", root, mount, group);

	if (len >= (int)sizeof(dir))
		return;
	const size_t mount_len = (size_t)len - strlen(group);
	for (int depth = 0; depth < CGROUP_DEPTH_MAX; depth++) {
		char *slash;

		apply(m, dir);
		slash = strrchr(dir + mount_len, '/');
		if (!slash)
			return;
		*slash = '\0';
	}
}

static bool has_controller(const char *list, const char *name)
{
	size_t len = strlen(name);

	while (*list) {
		size_t n = strcspn(list, ",");

		if (n == len && memcmp(list, name, n) == 0)
			return true;
		list += n + (list[n] == ',');
	}
	return false;
}

/* One line of /proc/self/cgroup: "hierarchy:controllers:group"; version 2 has no controllers. */
static void apply_line(const char *root, char *line, struct settings_machine *m)
{
	char *controllers = strchr(line, ':');
	char *group = controllers ? strchr(controllers + 1, ':') : NULL;

	if (!group)
		return;
	*group++ = '\0';
	controllers++;
	if (*controllers == '\0')
		apply_groups(m, root, "", group, apply_v2);
	if (has_controller(controllers, "memory"))
		apply_groups(m, root, "/memory", group, apply_v1_memory);
	if (has_controller(controllers, "cpu"))
		apply_groups(m, root, "/cpu", group, apply_v1_cpu);
}

/* The CPUs we may run on; on a machine with more than fit the set, all that are online. */
static int usable_cpus(void)
{
	cpu_set_t set;
	long online;

	if (sched_getaffinity(0, sizeof(set), &set) == 0)
		return CPU_COUNT(&set);
	online = sysconf(_SC_NPROCESSORS_ONLN);
	return online > 0 && online < INT_MAX ? (int)online : 1;
}

void settings_machine_read(const char *root, struct settings_machine *m)
{
	long pages = sysconf(_SC_PHYS_PAGES), page_bytes = sysconf(_SC_PAGESIZE);
	char path[PATH_MAX];
	struct buf text;
	char *line, *rest;
	struct sysinfo host;

	*m = (struct settings_machine){
		.cpus = usable_cpus(),
		.memory_bytes = (uint64_t)pages * (uint64_t)page_bytes,
		.swap_bytes = sysinfo(&host) == 0 ? (uint64_t)host.totalswap * host.mem_unit : 0,
		.combined_bytes = UINT64_MAX,
		.oom_kills = -1,
	};
	if (snprintf(path, sizeof(path), "%s/proc/self/cgroup", root) >= (int)sizeof(path))
		return;
	buf_init(&text);
	m->has_groups = read_text(path, &text);
	if (m->has_groups) {
		rest = text.data;
		while ((line = strsep(&rest, "\n")))
			apply_line(root, line, m);
	}
	buf_free(&text);
}

uint32_t machine_cpus(void)
{
	struct settings_machine m;

	settings_machine_read("", &m);
	return (uint32_t)m.cpus;
}

bool machine_read_memory(struct machine_memory *ret)
{
	struct settings_machine m;

	settings_machine_read("", &m);
	if (m.oom_kills < 0)
		m.oom_kills = read_field("/proc", "vmstat", "oom_kill");
	ret->bytes = m.memory_bytes;
	ret->with_swap_bytes = m.has_memory_limit
				       ? MIN(m.memory_bytes + m.swap_bytes, m.combined_bytes)
				       : UINT64_MAX;
	ret->oom_kills = (uint64_t)MAX(m.oom_kills, 0);
	return m.has_groups;
}

uint64_t machine_memory_bytes(void)
{
	struct settings_machine m;

	settings_machine_read("", &m);
	return m.memory_bytes;
}
