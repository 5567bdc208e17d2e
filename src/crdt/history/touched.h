/* What a shard's partitions were written since a failover. */
#ifndef BULKHEAD_CRDT_HISTORY_TOUCHED_H
#define BULKHEAD_CRDT_HISTORY_TOUCHED_H

#include "bulkhead/crdt/history.h"
#include "replica-local.h"

/* The partition's vector, which had `before` as its term, has got a later one. */
void touched_begin(struct replica *r, unsigned partition, uint64_t before, uint64_t term);
/* For each operation (object/op.h) of an own or a merged delta, while r->touched is not NULL. */
void touched_note(struct replica *r, unsigned partition, struct slice op);
/* The partition has got writes without their operations. */
void touched_lose_track(struct replica *r, unsigned partition);
/* Frees the record once no late write can arrive. */
void touched_maintain(struct replica *r);
void touched_free(struct replica *r);

/* Returns true if the record has all writes that a node with this late vector has missed. */
bool touched_is_complete(const struct replica *r, unsigned partition, const struct vector *late);
/* The next three are for a complete record. */

/* Returns true if it is so full that touched_conflicts() often errs. */
bool touched_is_crowded(const struct replica *r);
bool touched_was_flushed(const struct replica *r, unsigned partition, unsigned db);
/* Returns true if an action on the key, or with `member` not 0 on that member, may conflict with a
 * recorded one. Only removals count for a key that `is_absent`. */
bool touched_conflicts(const struct replica *r, const struct unsent_write *w, uint64_t member,
		       enum write_action action, bool is_absent);

/* Returns the hash of a member or pushed value; never 0. */
uint64_t touched_member(struct slice name);

#endif
