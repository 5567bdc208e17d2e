/* Incremental defragmentation (ADR 36). A pass walks the keyspace and moves blocks out of sparse
 * chunks. It emits no effects and changes no stamps, access times or iteration order.
 *
 * Worker only, between transactions. A step invalidates every pointer to keys and values.
 */
#ifndef BULKHEAD_STORE_DEFRAG_H
#define BULKHEAD_STORE_DEFRAG_H

#include "bulkhead/store/shard.h"

/* A position in a collection. It holds no pointers, so it is safe to use with any value. */
struct defrag_cursor {
	unsigned phase;
	uint64_t position;
	uint64_t group, consumer; /* ranks in a stream */
};

/* One pass. It is private memory: a new worker starts over. */
struct defrag {
	struct shard *sh;
	bool is_thorough; /* also drain chunks that are nearly full; may be set at any time */
	uint64_t scanned_bytes, moved_bytes;
	unsigned partition, db, table;
	uint64_t bucket;
	struct buf pending;         /* unfinished collections of the last bucket */
	struct defrag_cursor value; /* in the last of them */
};

void defrag_init(struct defrag *d, struct shard *sh);
void defrag_fini(struct defrag *d);
/* Processes one bucket, tree leaf or list node in a transaction of its own. Returns false when the
 * pass is over. Data that changes during a pass may be missed. */
bool defrag_step(struct defrag *d);

#endif
