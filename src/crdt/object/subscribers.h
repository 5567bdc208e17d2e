#ifndef BULKHEAD_CRDT_OBJECT_SUBSCRIBERS_H
#define BULKHEAD_CRDT_OBJECT_SUBSCRIBERS_H

#include "replica-local.h"

void subscribers_init(struct replica *r);
/* Forgets the peers' counts, and stops reporting. Frees all memory. */
void subscribers_reset(struct replica *r);
void subscribers_note(struct replica *r, struct channel_name name);
/* Handles WORKER_SUBSCRIBERS. */
void subscribers_serve(struct replica *r, struct wire *in);
/* Appends the counts that have changed. Between transactions. */
void subscribers_report(struct replica *r, struct buf *out);

#endif
