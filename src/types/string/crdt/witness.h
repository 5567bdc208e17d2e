/* The witnesses of a string's value: a few stamps that stand for all its dropped ranges. A vector
 * that covers them covers every write whose range was dropped. There is about one for each node
 * that has changed the value, as a 64-bit word. Kept from version 3 of the peer protocol on. */
#ifndef BULKHEAD_TYPES_STRING_CRDT_WITNESS_H
#define BULKHEAD_TYPES_STRING_CRDT_WITNESS_H

#include "object/object.h"

bool witnesses_are_covered(struct slice witnesses, const struct vector *v);
/* Add to the witnesses in `set`. */
void witnesses_add(const struct object *o, struct buf *set, uint64_t stamp);
void witnesses_join(const struct object *o, struct buf *set, struct slice witnesses);

#endif
