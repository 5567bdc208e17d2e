#ifndef BULKHEAD_CRDT_COPY_SOURCE_H
#define BULKHEAD_CRDT_COPY_SOURCE_H

#include "replica-local.h"

/* Answers WORKER_COPY_GET. Returns false, without an answer, if the partition is small enough to be
 * sent as one state. */
bool source_serve_get(struct replica *r, struct wire *in, struct buf *out);
void source_serve_end(struct replica *r, struct wire *in);
/* Ends the copies of a partition. */
void source_cancel(struct replica *r, unsigned partition);
/* Ends the copies that nobody has asked for in a while. */
void source_maintain(struct replica *r);

#endif
