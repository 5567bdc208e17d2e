#ifndef BULKHEAD_CRDT_MERGE_SETTLE_H
#define BULKHEAD_CRDT_MERGE_SETTLE_H

#include "object/object.h"

/* After a merge: makes the right object visible and gives it the key's TTL. */
void key_settle(struct replica *r, unsigned db, const struct key *k);

#endif
