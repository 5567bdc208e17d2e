/* A walk over the keys of a shard, one bucket at a time. */
#ifndef BULKHEAD_CRDT_OBJECT_WALK_H
#define BULKHEAD_CRDT_OBJECT_WALK_H

#include "replica-local.h"

enum { WALK_VISIBLE = HIDDEN__COUNT }; /* in place of a hidden table */

struct bucket {
	unsigned db, partition;
	struct buf *names; /* byte strings */
};

/* Lists the next bucket. Returns false at the end, after which the walk starts over. */
bool walk_next(const struct replica *r, struct walk *walk, unsigned hidden, struct bucket *b);

#endif
