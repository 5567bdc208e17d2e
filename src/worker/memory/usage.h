/* Limits that the shards share: maxmemory, node-memory and tracking-table-max-keys (ADR 35). */
#ifndef BULKHEAD_WORKER_MEMORY_USAGE_H
#define BULKHEAD_WORKER_MEMORY_USAGE_H

#include <stdbool.h>
#include <stdint.h>

struct worker;

struct usage {
	bool is_current; /* cleared when requests arrive or a limit changes */
	bool is_roomy;   /* all limits were far away at the last refresh */
	uint64_t refreshed_ms;
	uint64_t data_bytes; /* of this shard, at the last refresh */
	uint64_t node_bytes; /* of all shards, likewise */
	uint64_t maxmemory;  /* the limit of node_bytes: the setting, plus what is staged */
	/* At the last node-memory sample: the arena's size, and the room that all shards share.
	 * Without room, held_bytes is the shard's limit, which budget.c sets. */
	uint64_t held_bytes, room_bytes;
	uint64_t staged_bytes; /* of all shards, at the last refresh */
	/* Likewise, by how much shards exceed their parts of node-memory. 0 under noeviction. */
	uint64_t shortage_bytes;
	bool has_old_sample; /* a shard that has grown has seen a later one */
};

/* Publishes this shard's usage. Call it before replies become visible. */
void usage_publish(struct worker *w);
/* Publishes what the arena needs besides its data, for the supervisor's allowances. */
void usage_publish_overhead(struct worker *w);
/* Publishes, then sets this shard's limits to what the other shards leave. */
void usage_refresh(struct worker *w);
/* The worker has been woken, perhaps after writes to other shards. */
void usage_expire(struct worker *w);
/* Refreshes if the limits may be out of date. Call it before each request. */
void usage_update(struct worker *w);
/* Returns true if this or another shard may be over a limit, as of the last refresh. */
bool usage_may_need_eviction(const struct worker *w);

#endif
