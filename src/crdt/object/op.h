/* Writes the operations of the open transaction.
 *
 * A delta's operations are byte strings (crdt/wire.h):
 *
 *   database << 4 | target   u8    target: enum value_type or enum op_target
 *   reason << 6 | removes    u8    first remove the key's objects of these core types, a bit each
 *   dot                      u64
 *   key                      byte string
 *   payload                  the rest, for the target's object_type
 *
 * Later types have no bit. An operation that removes all other core types removes them too, and the
 * payload of OP_REMOVES_ONLY may name them: a varint with a bit each. A merge ignores what follows.
 * Release 0.4.0 sends operations that remove nothing, and have such bytes.
 *
 * OP_REFERENCE writes a value that the receiver already has (merge/reference.h). Its payload is
 *
 *   OP_REFERENCE_RENEWAL u8 | the database again u8 | the key again
 *
 * or, if it removes a range of members from a sorted set,
 *
 *   OP_REFERENCE_RANGE u8 | their number varint | the first and the last: score u64, byte string
 */
#ifndef BULKHEAD_CRDT_OBJECT_OP_H
#define BULKHEAD_CRDT_OBJECT_OP_H

#include "object/object.h"

struct prior;

enum op_target { OP_REFERENCE = 13, OP_REMOVES_ONLY = 14, OP_FLUSH = 15 };
enum { OP_DB_SHIFT = 4, OP_REASON_SHIFT = 6, ALL_TYPES = (1 << TYPE__COUNT) - 1 };
enum { OP_REFERENCE_RENEWAL = 1, OP_REFERENCE_RANGE };
enum { OP_ALL_DBS = 255 }; /* in the byte that names the database of an OP_FLUSH */
_Static_assert(BH_MEMBER_DBS == 1 << OP_DB_SHIFT && (int)CORE_TYPES == (int)OP_REASON_SHIFT &&
		       (int)TYPE__COUNT <= (int)OP_REFERENCE,
	       "they share bytes");

/* Like object_op_begin(), for an operation that first removes the key's other objects. */
struct buf *object_op_begin_overwrite(const struct object *o);
/* Returns the state before the effect that is being recorded; NULL if it did not depend on one. */
const struct prior *op_prior(const struct replica *r);
/* Starts an operation on the object, with the fixed stamp as its dot, and returns the buffer to
 * append its payload to. */
struct buf *object_op_begin(const struct object *o);
void object_op_end(const struct object *o);
/* Returns true if the value is large enough for OP_REFERENCE. */
bool op_may_refer_to(const struct replica *r, const struct entry *value);
/* Appends an OP_REFERENCE that gives the object's value a new dot. */
void op_put_renewal(const struct object *o);
/* Returns true if there is memory for operations of so many bytes. Otherwise the caller leaves them
 * out, and peers get the transaction by a state sync. */
bool op_reserve(struct replica *r, uint64_t bytes);

/* Starts an operation with any target; `removes` has a bit per type. object_op_end() ends it. */
struct buf *op_begin(const struct object *o, unsigned target, unsigned removes);
/* Returns a bit for each type that an operation removes, given its second byte. Marks the payload
 * as malformed if it names an unknown type. */
unsigned op_removed_types(unsigned target, unsigned removal, struct wire *payload);
/* Starts a section of sh->recording.ops under a tag: a partition, or BH_PARTITIONS for a
 * message. */
struct buf *op_begin_tagged(struct replica *r, uint16_t tag);
/* Added to a tag if the key had no metadata before the operation; for merge/prune_ops.c. */
enum { OP_TAG_BARE = 1 << 15 };
/* Added to a tag if the section is an effect (plain/effects.h). */
enum { OP_TAG_EFFECT = 1 << 14 };
enum { OP_TAG_FLAGS = OP_TAG_BARE | OP_TAG_EFFECT };

#endif
