/* Decides when defragmentation runs, and how fast. All functions run between transactions. */
#ifndef BULKHEAD_WORKER_MEMORY_DEFRAGGER_H
#define BULKHEAD_WORKER_MEMORY_DEFRAGGER_H

#include <ev.h>

#include "bulkhead/store/defrag.h"

struct worker;

struct defragger {
	struct defrag pass;
	bool is_running, is_purge;
	unsigned percent; /* of the worker's time */
	struct ev_timer wakeup;
	uint64_t begun_ns, next_slice_ns;
	uint64_t begun_bytes; /* fragmented when the pass began */
	uint64_t stuck_bytes; /* fragmented bytes that the last pass could not release */
	/* Footprint is used plus fragmented bytes. */
	uint64_t footprint_limit; /* this shard's part of node-memory, set by budget.c; 0: none */
	uint64_t footprint_peak;  /* during the pass */
	uint64_t scan_target;     /* pass.scanned_bytes that growth over the limit calls for */
};

/* Starts or cancels a pass as the settings require, and publishes its state. */
void defragger_tick(struct worker *w);
/* Runs one short slice if it is due. Returns true if it did. */
bool defragger_step(struct worker *w);
/* Returns true if the footprint is over its limit, so that no free pages should be added. */
bool defragger_is_over_limit(const struct worker *w);
/* Before a request: over that limit, defragments in proportion to the arena's growth. */
void defragger_keep_up(struct worker *w);

#endif
