/* Hashes, sets and sorted sets: a cell per element. An element's dot is stored with it
 * (store/dots.h); cells that are not implicit are fields of a hash in the metadata.
 *
 *   operation:  member as a byte string | change; empty: remove every item that the origin saw
 *   state:      for each element, its member and its cell as byte strings
 */
#ifndef BULKHEAD_CRDT_COLLECTION_H
#define BULKHEAD_CRDT_COLLECTION_H

#include "object/object.h"
#include "object/sweep.h"

struct prior;

/* Fills *ret if the element exists; its value only if that has at most `value_max` bytes. */
void collection_read(const struct entry *e, struct slice member, uint64_t value_max,
		     struct prior *ret);
/* Adds all elements of `from` to the object's data under their own dots. */
void collection_copy(struct object *o, const struct entry *from);
/* Gives about so many bytes of elements the fixed stamp as their dot, from a cursor of
 * elements_scan() on. Returns the next cursor. */
uint64_t collection_restamp(struct object *o, uint64_t cursor, uint64_t bytes);
/* Removes the garbage from some of the object's cells. */
void collection_sweep(struct object *o, struct sweep *sweep);

#endif
