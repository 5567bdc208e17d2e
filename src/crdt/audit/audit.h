/* The worker's part of a digest audit; the messages are in bulkhead/crdt/audit.h. */
#ifndef BULKHEAD_CRDT_AUDIT_AUDIT_H
#define BULKHEAD_CRDT_AUDIT_AUDIT_H

#include "bulkhead/crdt/channel.h"
#include "object/object.h"

/* Handles WORKER_AUDIT. The fields come from a peer: bad ones only fail the request. */
void audit_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);

#endif
