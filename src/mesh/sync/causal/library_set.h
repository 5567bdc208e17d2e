/* Strong mode: the function libraries travel inside the cut that they belong to, as one value. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_LIBRARY_SET_H
#define BULKHEAD_MESH_SYNC_CAUSAL_LIBRARY_SET_H

#include "state/causal.h"

void library_set_on_worker(struct mesh *m, struct wire *in);
/* Appends the field of PEER_CUT: the set, or an empty string if the peer has it. */
void library_set_put(const struct mesh *m, struct link_cuts *cuts, bool lists_all, struct buf *out);
/* A cut with that field has been reached. */
void library_set_reach(struct mesh *m, struct slice set);
/* Appends an item to a shard's WORKER_ROUND if the round's cut has changed the set. */
void library_set_stage(struct mesh *m, struct buf *items);
/* All shards hold the round's cut. */
void library_set_note_held(struct mesh *m);

#endif
