#ifndef BULKHEAD_CRDT_UPGRADE_H
#define BULKHEAD_CRDT_UPGRADE_H

#include <stdbool.h>

struct replica;

/* Records the version that gossip has named, and then does a bounded part of the work that follows
 * from it. Returns true if more can be done at once. What is refused, a later call tries again. */
bool upgrade_step(struct replica *r);

#endif
