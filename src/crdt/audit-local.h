/* The worker's part of a digest audit; the messages are in bulkhead/crdt/audit.h. */
#ifndef BULKHEAD_CRDT_AUDIT_LOCAL_H
#define BULKHEAD_CRDT_AUDIT_LOCAL_H

#include "bulkhead/crdt/channel.h"
#include "object.h"

/* ---- audit.c ---- */

/* Handles WORKER_AUDIT. The fields come from a peer: bad ones only fail the request. */
void audit_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);
/* A local or merged operation names the key. */
void audit_note_write(struct replica *r, unsigned db, const struct key *k);
/* Ends the partition's audit, if any: keys are about to change without operations. */
void audit_cancel(struct replica *r, unsigned partition);
void audit_cancel_all(struct replica *r);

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

/* ---- merge.c ---- */

/* Appends the key's name and state. */
void merge_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out);
/* Stores such a state, without the name, under a key that has no object. In the open transaction.
 * Returns false if it is malformed. */
bool merge_load_key(struct replica *r, unsigned db, const struct key *k, const struct vector *seen,
		    struct wire *state);

#endif
