/* How a node goes from one cut of its peers to a later one, in every mode that has cuts.
 *
 * The peers' writes are *held* (sync/held.c) until a cut that includes them has arrived in full.
 * A *round* (sync/rounds.c) then applies them on all shards at one point of the node's order.
 *
 * The modes differ in how a peer names its cuts: see state/prefix.h and state/causal.h.
 */
#ifndef BULKHEAD_MESH_STATE_ROUNDS_H
#define BULKHEAD_MESH_STATE_ROUNDS_H

#include "bulkhead/ipc/shardpage.h"
#include "util/containers.h"

/* The rest of the staging area is for the function libraries. */
#define ROUND_BYTES_MAX (SHARDPAGE_STAGING_BYTES / 8 * 7)
_Static_assert(WHOLE_DELTA_BYTES_MAX <= SHARDPAGE_STAGING_BYTES / 2, "fits beside other writes");

/* The type of a held piece of a large delta. Other items have their type in WORKER_ROUND. */
enum { HELD_PIECE = 0 };

struct held {
	struct buf items[BH_SHARDS_MAX]; /* each a type u8 and a byte string */
	uint64_t bytes;
	struct partset partitions; /* includes those with a write among the items */
	struct vectors safe;       /* the union of the cuts that have arrived in full */
	bool has_news;             /* an item may have become safe */
};

struct round {
	enum { ROUND_ABANDONED, ROUND_IDLE, ROUND_RUNNING } stage;
	uint64_t number, begun_us;
	uint64_t since_us;   /* polls from this time on follow an abandoned one */
	uint64_t unanswered; /* a bit per shard */
	uint64_t items;
};

#endif
