/* Turning local writes into deltas.
 *
 * A delta's operations are byte strings (crdt/wire.h):
 *
 *   database << 4 | target   u8    target: enum value_type or enum op_target
 *   reason << 6 | removes    u8    first remove the key's objects of these types, a bit each
 *   dot                      u64
 *   key                      byte string
 *   payload                  the rest, for the target's object_type
 */
#ifndef BULKHEAD_CRDT_RECORD_H
#define BULKHEAD_CRDT_RECORD_H

#include "object.h"

enum op_target { OP_REMOVES_ONLY = 14, OP_FLUSH = 15 };
enum { OP_DB_SHIFT = 4, OP_REASON_SHIFT = 6, ALL_TYPES = (1 << TYPE__COUNT) - 1 };
_Static_assert(BH_DBS == 1 << OP_DB_SHIFT && (int)TYPE__COUNT <= (int)OP_REASON_SHIFT,
	       "they share bytes");

void record_attach(struct replica *r);
void record_detach(struct replica *r);

/* Like object_op_begin(), for an operation that first removes the key's other objects. */
struct buf *record_begin_overwrite(const struct object *o);
/* Does on this node what such an operation does on peers. Must come before it. */
void record_remove_collections(struct replica *r, const struct effect *e, const struct key *k);
/* Returns the state before the effect that is being recorded; NULL if it did not depend on one. */
const struct prior *record_prior(const struct replica *r);
/* Issues an empty delta that extends this node's span back to `first_ms`. In a transaction that
 * records nothing else. */
void record_merge_epochs(struct replica *r, unsigned partition, uint64_t first_ms);

#endif
