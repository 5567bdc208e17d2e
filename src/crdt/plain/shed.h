/* Removes the metadata that a plain partition has from when it was mergeable. */
#ifndef BULKHEAD_CRDT_PLAIN_SHED_H
#define BULKHEAD_CRDT_PLAIN_SHED_H

#include "replica-local.h"

/* Empties the partition's hidden tables, in as many transactions as that takes. */
enum refusal shed_partition(struct replica *r, unsigned partition);
/* One step of the background work, for a shard with MEMBERSHIP_PLAIN. Returns true if more is
 * left. */
bool shed_step(struct replica *r);

#endif
