#ifndef BULKHEAD_CRDT_IN_PLACE_H
#define BULKHEAD_CRDT_IN_PLACE_H

#include "replica-local.h"

/* Answers WORKER_SPOOL. */
void in_place_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);
/* Forgets the requests of the last gossip process or worker. A mark stays. */
void in_place_reset(struct replica *r);

#endif
