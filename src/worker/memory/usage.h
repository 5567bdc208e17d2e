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
	 * Without room, budget.c sets the shard's limit. */
	uint64_t held_bytes, room_bytes;
};

/* Publishes this shard's usage. Call it before replies become visible. */
void usage_publish(struct worker *w);
/* Publishes, then sets this shard's limits to what the other shards leave. */
void usage_refresh(struct worker *w);
/* The worker has been woken, perhaps after writes to other shards. */
void usage_expire(struct worker *w);
/* Refreshes if the limits may be out of date. Call it before each request. */
void usage_update(struct worker *w);

#endif
