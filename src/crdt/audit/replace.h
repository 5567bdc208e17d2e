#ifndef BULKHEAD_CRDT_AUDIT_REPLACE_H
#define BULKHEAD_CRDT_AUDIT_REPLACE_H

#include "bulkhead/crdt/channel.h"
#include "object/object.h"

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
