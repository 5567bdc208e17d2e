/* Operations that name a large filter (ADR 128) or a large range of a sorted set (ADR 188), without
 * sending it. In the open transaction, with the operation's dot as the fixed stamp. */
#ifndef BULKHEAD_CRDT_MERGE_REFERENCE_H
#define BULKHEAD_CRDT_MERGE_REFERENCE_H

#include "bulkhead/crdt/channel.h"
#include "object/object.h"

/* Appends the operations for an EFFECT_ZSET_REMOVE_RANGE. */
void reference_record_range(struct object *o, const struct effect *range);
/* Applies a peer's OP_REFERENCE to that key. */
enum refusal reference_apply(struct replica *r, unsigned db, const struct key *k, struct op *op);

#endif
