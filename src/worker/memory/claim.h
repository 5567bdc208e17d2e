/* The memory that requests take while they run, and its return (ADR 62). */
#ifndef BULKHEAD_WORKER_MEMORY_CLAIM_H
#define BULKHEAD_WORKER_MEMORY_CLAIM_H

#include <stdint.h>

struct worker;

struct claim {
	uint64_t others_data_bytes; /* of the other shards at the measurement; 0: not looked up */
	uint64_t running_bytes;     /* of the others' claims that the measurement includes */
	uint64_t proxies_bytes;     /* their claims, when last seen under that measurement */
	uint64_t recent_ms;         /* when shard_claim.recent_bytes was last confirmed */
	/* What was returned to the kernel, and the last measurement that may still include it. */
	uint64_t returned_bytes, returned_sample;
};

/* A measurement has set new limits, which cover all that was taken so far. The arguments are those
 * of struct memory_account. */
void claim_restart(struct worker *w, uint64_t held_bytes, uint64_t shared_bytes);
/* Returns how much of the last measurement this worker has returned since. */
uint64_t claim_returned_bytes(const struct worker *w);
/* After a request that holds a claim, once its buffers are freed. */
void claim_release(struct worker *w);
/* From the timer: returns freed heap memory to the kernel. */
void claim_tick(struct worker *w);

#endif
