#ifndef BULKHEAD_MESH_PRIMARY_ELECTION_H
#define BULKHEAD_MESH_PRIMARY_ELECTION_H

#include "state/mesh.h"

/* Finds out whether this node is unhealthy, and which partitions it is ready to lead. */
void election_assess(struct mesh *m);
/* Returns true if this node must not lead the partition, because its data is at no cut. */
bool election_is_torn(const struct mesh *m, unsigned p);
/* Orders the nodes as primaries of a partition; the highest is preferred. Below 2^48. */
uint64_t election_priority(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns true if the peer is heard and ready to lead the partition. */
bool election_is_ready(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns the best peer that is ready to lead the partition and not barred from it, or 0. */
unsigned election_best_peer(const struct mesh *m, unsigned p);
/* The same among the peers that have been silent for less than that. */
unsigned election_best_peer_within(const struct mesh *m, unsigned p, uint64_t silence_us);
/* Returns a peer whose agreement or writes this node needs before it leads, or NULL. */
const struct peer_link *election_awaited(const struct mesh *m, unsigned p);
/* Returns a peer that cannot send writes which this node needs before it leads, or NULL. */
const struct peer_link *election_stalled_peer(const struct mesh *m, unsigned p);
/* Returns a member whose consistency or replication-factor keeps this node from leading, or 0. */
unsigned election_member_in_other_mode(const struct mesh *m);
/* Returns true if a new record has named this node less than that long ago. The record's own time
 * is by its author's clock. */
bool election_was_named_within(const struct mesh *m, uint64_t us);
/* Claims the vacant partitions for which this node is the best, and activates its records. */
void election_step(struct mesh *m);

#endif
