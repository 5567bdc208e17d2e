/* The memory that requests take while they run, and its return (ADR 62). */
#ifndef BULKHEAD_WORKER_MEMORY_CLAIM_H
#define BULKHEAD_WORKER_MEMORY_CLAIM_H

#include <stdint.h>

struct worker;

struct claim {
	uint64_t others_arena_bytes; /* of the other shards at the measurement */
	uint64_t counted_data_bytes; /* when this shard's arena was last counted */
	uint64_t running_bytes;      /* of the others' claims that the measurement includes */
	uint64_t outside_bytes;      /* node_memory.outside_shards at the measurement */
	uint64_t recent_ms;          /* when shard_claim.recent_bytes was last confirmed */
	uint64_t idle_check_ms;      /* when the heap was last checked for idle memory */
	/* What was returned to the kernel, and the last measurement that may still include it. */
	uint64_t returned_bytes, returned_sample;
	uint64_t released_bytes; /* by other arenas, and added to node_ceiling */
};

/* Publishes what the arena holds if its data has changed much. That is more than the data: free
 * pages and partly used chunks count against node-memory, too. */
void claim_note_data(struct worker *w, uint64_t data_bytes);
/* A measurement has set new limits, which cover all that was taken so far. `outside_bytes` is its
 * `outside_shards`; the other arguments are those of struct memory_account. */
void claim_restart(struct worker *w, uint64_t held_bytes, uint64_t shared_bytes,
		   uint64_t outside_bytes);
/* Returns how much of the last measurement this worker has returned since. */
uint64_t claim_returned_bytes(const struct worker *w);
/* After a request that holds a claim, once its buffers are freed. */
void claim_release(struct worker *w);
/* From the timer: returns freed heap memory to the kernel. */
void claim_tick(struct worker *w);
/* Publishes the arena's size after it has returned pages. */
void claim_note_trim(struct worker *w);
/* Returns by how much the other arenas have shrunk since the measurement, and lets requests take
 * that much more. node-memory must be set. */
uint64_t claim_take_released(struct worker *w);

#endif
