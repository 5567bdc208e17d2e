/* Strong mode: a state or a copy from the primary replaces the partition. Merging it could not undo
 * the uncommitted writes of an earlier term. */
#ifndef BULKHEAD_CRDT_COPY_REPLACEMENT_H
#define BULKHEAD_CRDT_COPY_REPLACEMENT_H

#include "bulkhead/crdt/channel.h"

struct replica;
struct vector;

/* Before the transaction that takes the state: ends the partition's copies and empties the backlog,
 * since uncommitted writes must never be sent. The vectors cannot tell if there are any: a merged
 * span covers them too. */
void replacement_prepare(struct replica *r, struct slice state);
/* Removes the partition's keys, metadata and vector for those of a state with the vector `theirs`.
 * In the open transaction. */
void replacement_begin(struct replica *r, unsigned partition, const struct vector *theirs);

/* Handles WORKER_VACATE. */
void replacement_serve_vacate(struct replica *r, struct wire *in);

#endif
