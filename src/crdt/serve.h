#ifndef BULKHEAD_CRDT_SERVE_H
#define BULKHEAD_CRDT_SERVE_H

#include "replica-local.h"

void serve_put_refusal(const struct replica *r, enum worker_message request, unsigned partition,
		       enum refusal refusal, struct buf *out);
/* Appends the vectors that gossip does not know. */
void serve_put_vectors(struct replica *r, struct buf *out);
void serve_publish_message(struct replica *r, struct wire message);

#endif
