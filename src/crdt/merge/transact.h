#ifndef BULKHEAD_CRDT_MERGE_TRANSACT_H
#define BULKHEAD_CRDT_MERGE_TRANSACT_H

#include "replica-local.h"

/* Runs fn in a transaction of its own, which is committed unless fn refuses or runs out of room.
 * Inside such a function it uses the open transaction, whose owner must pass on a refusal. */
enum refusal replica_transact(struct replica *r, enum refusal (*fn)(struct replica *r, void *arg),
			      void *arg);

#endif
