/* Keys, memory and throughput of each shard, for `bulkheadctl status`. Supervisor only. */
#ifndef BULKHEAD_REPORT_SHARD_FIGURES_H
#define BULKHEAD_REPORT_SHARD_FIGURES_H

#include <stdint.h>

#include "bulkhead/ipc/limits.h"

struct supervisor;

struct shard_figures {
	uint64_t keys, used_memory;
	uint64_t ops; /* commands that the worker ran, plus direct reads by proxies */
	uint64_t ops_per_sec;
	int wal_error; /* the errno for which the shard rejects writes, or 0 */
};

/* The last sample of each shard's operation count. */
struct shard_rates {
	uint64_t sampled_ms;
	uint64_t ops[BH_SHARDS_MAX], ops_per_sec[BH_SHARDS_MAX];
};

/* Copies the figures from shared memory. For a shard that is down, they are its last ones. */
struct shard_figures shard_figures_read(const struct supervisor *sup, uint32_t shard);

/* Call on every tick; updates ops_per_sec once a second. */
void shard_figures_tick(struct supervisor *sup);

/* Forgets the pages and rates of shards that a reshard has replaced. */
void shard_figures_reset(struct supervisor *sup);

#endif
