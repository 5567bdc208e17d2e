/* Decides when defragmentation runs, and how fast. All functions run between transactions. */
#ifndef BULKHEAD_WORKER_MEMORY_DEFRAGGER_H
#define BULKHEAD_WORKER_MEMORY_DEFRAGGER_H

#include <ev.h>

#include "bulkhead/store/defrag.h"

struct worker;

struct defragger {
	struct defrag pass;
	bool is_running, is_purge;
	bool is_forced;   /* the node needs the pages, so activedefrag does not apply */
	bool is_hurried;  /* compression has left the gaps */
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
/* Compression has freed much memory. Has a thorough pass return it soon, if activedefrag is on. */
void defragger_hurry(struct worker *w);
/* Runs one short slice if it is due. Returns true if it did. */
bool defragger_step(struct worker *w);
/* Returns true if the footprint's limit leaves room to add free pages. */
bool defragger_has_room_for_reserve(const struct worker *w);
/* Over that limit, defragments in proportion to the arena's growth. */
void defragger_pay_for_growth(struct worker *w);
/* The same before a request, which a full cache delays until it has released memory. */
void defragger_keep_up(struct worker *w);
/* Returns the footprint to which defragger_release() is expected to shrink the arena. */
uint64_t defragger_least_footprint(struct worker *w);
/* Takes one short step in returning pages for other shards. Returns true if more remains. */
bool defragger_release(struct worker *w);

#endif
