#ifndef BULKHEAD_MESH_CONSENSUS_CONSENSUS_H
#define BULKHEAD_MESH_CONSENSUS_CONSENSUS_H

#include "state/mesh.h"

/* All may be called in any mode, and do nothing outside strong mode. */

/* After causal_create() and members_open(). */
void consensus_open(struct mesh *m, const struct mesh_config *config);
void consensus_open_link(struct peer_link *l);
void consensus_close_link(struct mesh *m, struct peer_link *l);
/* Before primary_step(). */
void consensus_step(struct mesh *m, bool is_tick);
/* Ahead of the link's deltas. */
void consensus_send(struct mesh *m, struct peer_link *l);
void consensus_on_message(struct mesh *m, struct peer_link *l, enum peer_type type,
			  struct wire *in);

#endif
