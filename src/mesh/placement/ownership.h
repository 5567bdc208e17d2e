#ifndef BULKHEAD_MESH_PLACEMENT_OWNERSHIP_H
#define BULKHEAD_MESH_PLACEMENT_OWNERSHIP_H

#include "state/mesh.h"

void ownership_init(struct mesh *m, const struct mesh_config *config);
void ownership_configure(struct mesh *m, const struct mesh_options *options);
void ownership_open(struct mesh *m, struct peer_link *l);
void ownership_tick(struct mesh *m);
void ownership_on_announcement(struct mesh *m, struct peer_link *l, struct wire *in);
void ownership_on_hostname(struct peer_link *l, struct wire *in);
/* A worker has sent its first vectors on a new stream. */
void ownership_on_channel_ready(struct mesh *m, const struct worker_channel *channel);
void ownership_set(struct mesh *m, unsigned p, enum copy_state state);
/* Returns how many nodes should hold the partition. Needs a factor. */
unsigned ownership_copies(const struct mesh *m, unsigned p);
bool ownership_is_owner(const struct mesh *m, unsigned p);
/* Returns true if this node's copy was complete at some time. */
bool ownership_was_complete(const struct mesh *m, unsigned p);
/* Returns true if the peer has announced its partitions and still talks. */
bool ownership_is_up(const struct mesh *m, const struct peer_link *l);
/* Returns true if the peer wants the partition or, while it is away, owns it. */
bool ownership_is_for(const struct mesh *m, const struct peer *peer, unsigned p);
/* Returns true if both nodes hold a complete copy of the partition and keep it current. */
bool ownership_shares(const struct mesh *m, const struct peer_link *l, unsigned p);

#endif
