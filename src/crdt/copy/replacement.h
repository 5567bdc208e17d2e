/* A copy from the primary replaces the partition (merge/drop.h), because a merge could not undo the
 * writes of an earlier term that the primary lacks. */
#ifndef BULKHEAD_CRDT_COPY_REPLACEMENT_H
#define BULKHEAD_CRDT_COPY_REPLACEMENT_H

#include "bulkhead/crdt/channel.h"
#include "bulkhead/crdt/delta.h"

struct replica;

/* Before the transaction that takes the state: ends the partition's copies and empties the backlog,
 * since those writes must never be sent. The vectors cannot tell if there are any: a merged
 * span covers them too. */
void replacement_prepare(struct replica *r, struct slice state);

/* For WORKER_LOAD_DROP. */
enum refusal replacement_drop(struct replica *r, unsigned partition, const struct vector *goal,
			      const struct vector *replaced);

#endif
