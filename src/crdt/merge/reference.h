/* RENAME, MOVE and COPY of a large value, without sending it (ADR 145), and the removal of a large
 * range of a sorted set (ADR 188). In the open transaction, with the operation's dot as the fixed
 * stamp. */
#ifndef BULKHEAD_CRDT_MERGE_REFERENCE_H
#define BULKHEAD_CRDT_MERGE_REFERENCE_H

#include "bulkhead/crdt/channel.h"
#include "object/object.h"

/* Returns true if the value is large, and peers are very likely to have the same. */
bool reference_is_worthwhile(const struct replica *r, const struct value_transfer *t);
/* Does the transfer and appends its operation. Returns the new entry, or NULL with nothing changed
 * if either key has leftovers of conflicts. */
struct entry *reference_record(struct replica *r, const struct value_transfer *t);
/* Appends the operations for an EFFECT_ZSET_REMOVE_RANGE. */
void reference_record_range(struct object *o, const struct effect *range);
/* Applies a peer's OP_REFERENCE to that key. */
enum refusal reference_apply(struct replica *r, unsigned db, const struct key *k, struct op *op);

#endif
