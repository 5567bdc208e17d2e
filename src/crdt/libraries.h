#ifndef BULKHEAD_CRDT_LIBRARIES_H
#define BULKHEAD_CRDT_LIBRARIES_H

#include "bulkhead/crdt/replica.h"

/* Appends an offer of every library and removal, if any has changed since the last call. */
void libraries_offer(struct replica *r, struct buf *out);
/* Handles WORKER_LIBRARY. */
void libraries_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);
void libraries_forget_removals(struct replica *r);

#endif
