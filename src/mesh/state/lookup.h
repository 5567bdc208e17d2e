#ifndef BULKHEAD_MESH_STATE_LOOKUP_H
#define BULKHEAD_MESH_STATE_LOOKUP_H

#include "state/mesh.h"

struct peer_link *link_of_node(const struct mesh *m, unsigned node_id);
const struct remote_shard *report_shard(const struct peer_link *l, unsigned p);
/* Both return NULL for an unknown id. This node and removed ones have a row but no peer. */
const struct member *members_row(const struct mesh *m, unsigned node_id);
struct peer *members_peer(const struct mesh *m, unsigned node_id);
/* Returns the link to the node that has answered at the address. */
struct peer_link *address_link(const struct mesh *m, const struct address *a);
bool address_is_of_removed(const struct mesh *m, const struct address *a);
/* Returns false while the node has a partition left to hand over, as its owner or primary, or a
 * vote. */
bool ownership_is_empty(const struct mesh *m);

#endif
