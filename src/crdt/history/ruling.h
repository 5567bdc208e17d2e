/* The primary's side: judges a former primary's unsent writes, and merges its state by that. */
#ifndef BULKHEAD_CRDT_HISTORY_RULING_H
#define BULKHEAD_CRDT_HISTORY_RULING_H

#include "history/forward.h"

/* Answers WORKER_JUDGE, and keeps the partition's ruling for the merge. */
void ruling_serve(struct replica *r, struct wire *in, struct buf *out);
void ruling_cancel(struct replica *r, unsigned partition);
void ruling_cancel_all(struct replica *r);

/* Like replica_transact(), for a function that merges a state. It may be run several times.
 * REFUSAL_GAP: one of the two vectors is late, and no ruling allows the merge. Within an open
 * transaction the ruling is kept, since that may yet be rolled back. */
enum refusal ruling_transact(struct replica *r, struct state_merge merge);
/* Returns the bytes of the strays that such a refusal has found, until gossip has heard of them. */
uint64_t ruling_unreported_bytes(const struct replica *r, unsigned partition);
bool ruling_has_room_for_strays(struct replica *r, uint64_t bytes);
/* Returns why such a state cannot be merged in several transactions, which restore nothing. */
enum refusal ruling_check_in_place(struct replica *r, unsigned partition,
				   const struct vector *theirs);

#endif
