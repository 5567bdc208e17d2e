/* Facts about the machine, for programs that read no settings. */
#ifndef BULKHEAD_BASE_MACHINE_H
#define BULKHEAD_BASE_MACHINE_H

#include <stdbool.h>
#include <stdint.h>

/* The machine's memory or this process' cgroup limit, whichever is lower. Reads /proc and /sys. */
uint64_t machine_memory_bytes(void);

/* The same for the number of CPUs that this process may use. */
uint32_t machine_cpus(void);

struct machine_memory {
	uint64_t bytes;           /* machine_memory_bytes() */
	uint64_t with_swap_bytes; /* the cgroup's limit and its swap; UINT64_MAX: it has no limit */
	uint64_t oom_kills;       /* in the cgroup, or on the machine if no cgroup counts them */
};

/* Returns false, with only the machine's own figures, if the cgroups cannot be listed. */
bool machine_read_memory(struct machine_memory *ret);

struct settings;

/* Computes maxmemory and node-memory, where they are auto, for `memory_bytes`. Returns true if
 * either has changed. */
bool settings_follow_memory(struct settings *s, uint64_t memory_bytes);

#endif
