/*
 * Time. Monotonic time is for durations and timeouts and is comparable between the processes of one
 * boot; real time is for what users see and for stamps, and may step. Each call reads the clock
 * through the vDSO (about 30 ns), does not block and cannot fail. Any process.
 */
#ifndef BULKHEAD_BASE_CLOCK_H
#define BULKHEAD_BASE_CLOCK_H

#include <stdint.h>

/* CLOCK_BOOTTIME in nanoseconds. */
uint64_t clock_mono_ns(void);

/* CLOCK_BOOTTIME in milliseconds, rounded down. */
uint64_t clock_mono_ms(void);

/* CLOCK_REALTIME in microseconds since 1970-01-01 UTC; an earlier date panics. */
uint64_t clock_real_us(void);

/* CLOCK_REALTIME in milliseconds since 1970-01-01 UTC, rounded down. */
uint64_t clock_real_ms(void);

/* The CPU time of the calling thread in nanoseconds. Unlike the others, this is a system call. */
uint64_t clock_thread_cpu_ns(void);

#endif
