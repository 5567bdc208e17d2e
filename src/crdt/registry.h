#ifndef BULKHEAD_CRDT_REGISTRY_H
#define BULKHEAD_CRDT_REGISTRY_H

#include "object/object.h"

extern const struct object_type *const object_types[TYPE__COUNT];

/* Does on this node what object_op_begin_overwrite() does on peers. Must come before it. */
void registry_remove_collections(struct replica *r, const struct effect *e, const struct key *k);

#endif
