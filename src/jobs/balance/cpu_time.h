/* CPU time as the kernel counts it. Supervisor only; procfs does not block. */
#ifndef BULKHEAD_JOBS_BALANCE_CPU_TIME_H
#define BULKHEAD_JOBS_BALANCE_CPU_TIME_H

#include <stdint.h>
#include <sys/types.h>

/* Returns the time that all threads of the process have run, or 0 if there is no such process. */
uint64_t cpu_time_used_us(pid_t pid);

/* Returns the idle time of the CPUs that this process may run on, or 0 if /proc does not tell. */
uint64_t cpu_time_idle_us(void);

#endif
