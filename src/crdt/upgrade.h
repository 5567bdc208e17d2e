#ifndef BULKHEAD_CRDT_UPGRADE_H
#define BULKHEAD_CRDT_UPGRADE_H

struct replica;

/* Records the version that gossip has named, if it is new. If the WAL has no room, the next call
 * tries again. */
void upgrade_begin(struct replica *r);

#endif
