#ifndef BULKHEAD_MESH_CONSENSUS_COMMIT_H
#define BULKHEAD_MESH_CONSENSUS_COMMIT_H

#include "state/mesh.h"

/* Advances what is durable and committed, and on the primary the lease. */
void commit_step(struct mesh *m, bool is_tick);
/* Sends the heartbeat or the acknowledgement that is due. */
void commit_send(struct mesh *m, struct peer_link *l);
void commit_on_heartbeat(struct peer_link *l, struct wire *in);
void commit_on_accepted(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
