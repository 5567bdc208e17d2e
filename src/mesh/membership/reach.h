#ifndef BULKHEAD_MESH_MEMBERSHIP_REACH_H
#define BULKHEAD_MESH_MEMBERSHIP_REACH_H

#include "state/mesh.h"

/* Returns down-after-milliseconds if it delays failovers, and else 0. */
static inline uint64_t reach_delay_us(const struct mesh *m)
{
	return m->members.detection.setting_us > PEER_DOWN_US ? m->members.detection.setting_us : 0;
}

/* Returns the stamp to echo for a lease that is shorter than usual by that much. The holder counts
 * from the stamp, so it needs no knowledge of this node's settings. */
static inline uint64_t reach_backdate(uint64_t stamp, uint64_t by_us)
{
	return FAULT_BREAKS("detection.backdate") ? stamp : stamp - num_min(stamp, by_us);
}

void reach_configure(struct mesh *m, const struct mesh_options *options);
/* `l` may be NULL. */
bool reach_hears(const struct mesh *m, const struct peer_link *l);
/* Returns the link to a node that hears the peer, or NULL. */
const struct peer_link *reach_relay(const struct mesh *m, const struct peer *peer);
/* Returns true if this node or any node that it hears hears the member. */
bool reach_is_up(const struct mesh *m, unsigned node_id);
/* Returns true while a node that is not connected may still turn out to be reachable. */
bool reach_expects_link(const struct mesh *m);
/* Returns false while a member hears another node with that id. May end the connection. */
bool reach_check(struct mesh *m, struct mesh_stream *s);
void reach_tick(struct mesh *m);
void reach_note_unlink(struct mesh *m, const struct peer_link *l);
void reach_forget(struct mesh *m, const struct peer *peer);
void reach_send(const struct mesh *m, struct peer_link *l);
void reach_on_reach(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
