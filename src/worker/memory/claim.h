/* The worker's entry in the node's ledger, and the return of what requests took (ADR 147). */
#ifndef BULKHEAD_WORKER_MEMORY_CLAIM_H
#define BULKHEAD_WORKER_MEMORY_CLAIM_H

#include "bulkhead/ipc/ledger.h"

struct worker;

struct claim {
	struct ledger ledger;
	/* As measured: this worker, its buffers in the shardpage, and the rest of the node. */
	uint64_t measured_bytes, buffer_bytes, others_bytes;
	uint64_t kept_bytes;         /* that requests have left in the heap since */
	uint64_t booked_growth;      /* the booking, less measured_bytes */
	uint64_t copier_bytes;       /* the buffers of a checkpoint or snapshot */
	uint64_t others_arena_bytes; /* of the other shards at the measurement */
	uint64_t counted_data_bytes; /* when this shard's arena was last counted */
	uint64_t recent_ms;          /* when shard_claim.recent_bytes was last confirmed */
	uint64_t idle_check_ms;      /* when the heap was last checked for idle memory */
	uint64_t unsure_sample; /* the last one that began before a large request or a trim ended */
	uint64_t returned_bytes; /* to the kernel, which such a measurement may still include */
	uint64_t missed_bytes;   /* the part of measured_bytes that the measurement lacks */
	uint64_t released_bytes; /* by other arenas, and added to node_ceiling */
};

/* Joins the ledger, once all pages are mapped. */
void claim_init(struct worker *w);
/* Books what small requests have added to the arena and the shardpage, if that is much. */
void claim_note_growth(struct worker *w);
/* Reserves one step of free pages for the arena. A loan may have taken the room that the last
 * measurement showed; then it returns false. */
bool claim_spare_step(struct worker *w);
/* Returns what has to be added to a new measurement, because this worker has grown or shrunk
 * since it was taken. */
int64_t claim_correction(const struct worker *w);
/* That measurement has set new limits, which cover all that was taken so far. The other arguments
 * are those of struct memory_account. */
void claim_restart(struct worker *w, int64_t correction, uint64_t held_bytes,
		   uint64_t shared_bytes);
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
