/* Tells the memory that requests and clients hold briefly from memory that stays (ADR 62). No
 * I/O. */
#ifndef BULKHEAD_SUPERVISOR_SHM_TRANSIENT_H
#define BULKHEAD_SUPERVISOR_SHM_TRANSIENT_H

#include <stdbool.h>
#include <stdint.h>

/* Measurements that memory has to last before keys are evicted for it; and the same while the node
 * is full, when writes wait. */
enum { TRANSIENT_SAMPLES = 20, TRANSIENT_SAMPLES_FULL = 10 };

/* All zero at first. */
struct transient {
	uint64_t bytes[TRANSIENT_SAMPLES]; /* a ring of the last measurements */
	uint64_t count;
	uint64_t full_count; /* of the last ones in a row */
};

/* Adds a measurement of all memory that requests and clients can drive, without what long-running
 * requests have added. Returns how much of it has lasted. */
uint64_t transient_add(struct transient *t, uint64_t bytes, bool is_full);

#endif
