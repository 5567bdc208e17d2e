/* Facts about the machine, for programs that read no settings. */
#ifndef BULKHEAD_BASE_MACHINE_H
#define BULKHEAD_BASE_MACHINE_H

#include <stdint.h>

/* The machine's memory or this process' cgroup limit, whichever is lower. Reads /proc and /sys. */
uint64_t machine_memory_bytes(void);

/* The same for the number of CPUs that this process may use. */
uint32_t machine_cpus(void);

#endif
