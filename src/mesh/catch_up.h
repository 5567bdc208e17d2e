#ifndef BULKHEAD_MESH_CATCH_UP_H
#define BULKHEAD_MESH_CATCH_UP_H

#include "state/mesh.h"

/* After the member table has been opened. */
void catch_up_init(struct mesh *m, enum mesh_catch_up state);
void catch_up_open(struct mesh *m, const struct peer_link *l);
/* Partitions have become lost. The node is behind, but its other shards serve. */
void catch_up_note_lost(struct mesh *m);
/* Serves nobody until the next link. */
void catch_up_refuse_clients(struct mesh *m);
/* An address in `peers` has refused this node for not being in strong mode. If the node is new, it
 * serves nobody until it has a link: its replies would not be the cluster's. */
void catch_up_note_strong_seed(struct mesh *m);
/* Returns true if the node is empty, and serves nobody because its seeds have not answered. */
bool catch_up_awaits_cluster(const struct mesh *m);
/* A worker may have fewer writes than it has reported. `cause` completes "shard 0 of node 1". */
void catch_up_after_loss(struct mesh *m, unsigned shard, const char *cause);
/* Takes the clock in a HELLO, also if that is refused. */
void catch_up_note_clock(struct mesh *m, const struct mesh_stream *s, uint64_t wall_ms);
/* Ahead of ownership_tick(), which acts on the result. */
void catch_up_tick(struct mesh *m);

#endif
