/* The primary's side: judges a former primary's unsent writes, and merges its state by that. */
#ifndef BULKHEAD_CRDT_HISTORY_RULING_H
#define BULKHEAD_CRDT_HISTORY_RULING_H

#include "replica-local.h"

/* Answers WORKER_JUDGE, and keeps the partition's ruling for the merge. */
void ruling_serve(struct replica *r, struct wire *in, struct buf *out);
void ruling_cancel_all(struct replica *r);

/* Like replica_transact(), for a function that merges a state with the vector `theirs`. It may be
 * run several times. REFUSAL_GAP: one of the two vectors is late, and no ruling allows the
 * merge. */
enum refusal ruling_transact(struct replica *r, unsigned partition, const struct vector *theirs,
			     enum refusal (*merge)(struct replica *r, void *arg), void *arg);
/* Returns true if that has succeeded for WORKER_REHEARSE, under the partition's present ruling. */
bool ruling_is_rehearsed(const struct replica *r, unsigned partition);
/* Returns why such a state cannot be merged in several transactions, which restore nothing. */
enum refusal ruling_check_in_place(struct replica *r, unsigned partition,
				   const struct vector *theirs);

#endif
