/* A set of borrowed names for one merge: filled, then indexed once, then searched. */
#ifndef BULKHEAD_CRDT_OBJECT_NAMESET_H
#define BULKHEAD_CRDT_OBJECT_NAMESET_H

#include "object/object.h"

struct nameset {
	struct buf *names, *slots;
};

/* Returns an empty set in buffers from replica_buffer(). */
struct nameset nameset_make(struct replica *r);
void nameset_add(struct nameset *set, struct slice name);
void nameset_index(struct nameset *set);
bool nameset_has(const struct nameset *set, struct slice name);

#endif
