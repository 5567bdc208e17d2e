/* Works out how much data each shard may keep under node-memory (ADR 162). No I/O. */
#ifndef BULKHEAD_SUPERVISOR_SHM_ALLOWANCE_H
#define BULKHEAD_SUPERVISOR_SHM_ALLOWANCE_H

#include <stdint.h>

/* All of one measurement. */
struct allowance_figures {
	uint64_t limit;
	/* What the 90 % and the 97 % line leave for arenas and indexes together. */
	int64_t tight_bytes, full_bytes;
	uint64_t index_bytes;    /* that the present data needs */
	uint64_t headroom_bytes; /* of searchpage.def */
	/* Sums over the shards; see struct shard_claim for the last two. */
	uint64_t data_bytes, overhead_bytes, stuck_bytes;
};

/* Returns how much data a shard may keep that has `data_bytes` now; at least 1. */
uint64_t allowance_of(const struct allowance_figures *f, uint64_t data_bytes);

#endif
