/* A former primary's side: lists its unsent writes. */
#ifndef BULKHEAD_CRDT_HISTORY_UNSENT_H
#define BULKHEAD_CRDT_HISTORY_UNSENT_H

#include "replica-local.h"

/* Answers WORKER_UNSENT_GET. Blocks while it reads the end of the WAL. */
void unsent_serve(struct replica *r, struct wire *in, struct buf *out);

#endif
