/* Strong mode: the function libraries as one value, which travels with the cuts and replaces a
 * replica's (WORKER_LIBRARIES). So they are ordered with other writes, and void loads go. */
#ifndef BULKHEAD_CRDT_LIBRARY_SET_H
#define BULKHEAD_CRDT_LIBRARY_SET_H

#include "bulkhead/crdt/channel.h"

struct replica;

/* Appends WORKER_LIBRARIES if gossip lacks the present value. */
void library_set_report(struct replica *r, struct buf *out);
/* Makes the shard's libraries those of such a message. Trusts nothing. */
enum refusal library_set_replace(struct replica *r, struct slice set);

#endif
