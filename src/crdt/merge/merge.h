#ifndef BULKHEAD_CRDT_MERGE_MERGE_H
#define BULKHEAD_CRDT_MERGE_MERGE_H

#include "object/object.h"

/* Appends the key's name and state. */
void merge_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out);
/* Stores such a state, without the name, under a key that has no object. In the open transaction.
 * Returns false if it is malformed. */
bool merge_load_key(struct replica *r, unsigned db, const struct key *k, const struct vector *seen,
		    struct wire *state);

#endif
