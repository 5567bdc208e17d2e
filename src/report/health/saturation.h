/* Detects a worker that has used nearly a whole CPU for a minute. No I/O. */
#ifndef BULKHEAD_REPORT_HEALTH_SATURATION_H
#define BULKHEAD_REPORT_HEALTH_SATURATION_H

#include <stdint.h>

/* All zero at first. */
struct saturation {
	uint64_t cpu_us, window_ms; /* at the start of the current window; its length */
	uint64_t busy_ms;           /* consecutive busy windows */
};

/* Call on every tick, with the worker's total CPU time. */
void saturation_note(struct saturation *s, uint64_t cpu_us, uint32_t elapsed_ms);

/* Returns how long the worker has been saturated if that is worth a warning, else 0. */
uint64_t saturation_ms(const struct saturation *s);

#endif
