/* The interface of src/crdt/audit, with a section for each file. */
#ifndef BULKHEAD_CRDT_AUDIT_AUDIT_H
#define BULKHEAD_CRDT_AUDIT_AUDIT_H

#include "bulkhead/crdt/channel.h"
#include "object/object.h"

/* ---- audit.c ---- */

/* The worker's part of a digest audit; the messages are in bulkhead/crdt/audit.h. */

/* Handles WORKER_AUDIT. The fields come from a peer: bad ones only fail the request. */
void audit_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);

/* ---- replace.c ---- */

struct replacement {
	unsigned db;
	struct key key;
	const struct vector *seen; /* by the node that the state is from */
	struct wire state;
	uint64_t digest;
	struct buf saved_as; /* the caller frees it */
};

/* Gives a key the state that a peer has after the same writes, in one transaction. The old value
 * is first saved under another name. Changes nothing unless the result has the expected digest. */
enum refusal replace_key(struct replica *r, struct replacement *with);

#endif
