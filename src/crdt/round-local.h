#ifndef BULKHEAD_CRDT_ROUND_LOCAL_H
#define BULKHEAD_CRDT_ROUND_LOCAL_H

#include "replica-local.h"

/* Takes over the round and the gate of a predecessor. */
void round_start(struct replica *r, bool is_new_epoch);
void round_stage(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);

#endif
