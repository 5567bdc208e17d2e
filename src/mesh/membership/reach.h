#ifndef BULKHEAD_MESH_MEMBERSHIP_REACH_H
#define BULKHEAD_MESH_MEMBERSHIP_REACH_H

#include "state/mesh.h"

/* `l` may be NULL. */
bool reach_hears(const struct mesh *m, const struct peer_link *l);
/* Returns the link to a node that hears the peer, or NULL. */
const struct peer_link *reach_relay(const struct mesh *m, const struct peer *peer);
/* Returns true if this node or any node that it hears hears the member. */
bool reach_is_up(const struct mesh *m, unsigned node_id);
/* Returns false while a member hears another node with that id. May end the connection. */
bool reach_check(struct mesh *m, struct mesh_stream *s);
void reach_tick(struct mesh *m);
void reach_forget(struct mesh *m, const struct peer *peer);
void reach_send(const struct mesh *m, struct peer_link *l);
void reach_on_reach(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
