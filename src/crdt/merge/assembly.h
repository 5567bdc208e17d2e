/* Puts the pieces of large deltas (crdt/delta.h) together. */
#ifndef BULKHEAD_CRDT_MERGE_ASSEMBLY_H
#define BULKHEAD_CRDT_MERGE_ASSEMBLY_H

#include "replica-local.h"

/* Keeps a piece. If it cannot, for `pressure` or another cause, the stub will be refused. */
void assembly_add(struct replica *r, const struct delta *piece, enum refusal pressure);
/* Finds the delta that a stub stands for, which lasts until it is dropped. Returns why there is
 * none. */
enum refusal assembly_find(const struct replica *r, const struct delta *stub, struct slice *ret);
void assembly_drop(struct replica *r, const struct delta *stub);
/* Drops the deltas that will not be merged any more. Between transactions. */
void assembly_sweep(struct replica *r);
void assembly_free(struct replica *r);

#endif
