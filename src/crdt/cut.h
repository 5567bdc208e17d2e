/* In strong and eventual mode, a round is one transaction on each shard, and the WAL treats it as a
 * cross-shard transaction (log/parts.h). So recovery finds it on all shards or on none. In strong
 * mode they are then at the same cut. */
#ifndef BULKHEAD_CRDT_CUT_H
#define BULKHEAD_CRDT_CUT_H

#include "bulkhead/crdt/channel.h"

struct replica;

/* In every mode, after recovery: shows the shard's cut and gate in its page. Another mode's writes
 * belong to no cut, so it forgets the cut there. */
void cut_start(struct replica *r);

struct cut_round {
	struct slice items;
	uint64_t key;    /* its place among the cross-shard transactions */
	uint64_t shards; /* a bit for each that logs it as a cross-shard transaction; or 0 */
	void (*progress)(void *context);
	/* Of the item that was refused. */
	unsigned type, partition;
};

/* Merges the staged round's items, except messages, and logs its cut. Returns why they are not
 * merged; the round is then logged without them. Does nothing if a predecessor has logged it. */
enum refusal cut_apply(struct replica *r, struct cut_round *round);

/* Returns true if more of the WAL has become durable while the last reported cut was not. */
bool cut_became_durable(struct replica *r);

#endif
