#ifndef BULKHEAD_MESH_MEMBERSHIP_LEAVE_H
#define BULKHEAD_MESH_MEMBERSHIP_LEAVE_H

#include "state/mesh.h"

void leave_tick(struct mesh *m);
void leave_reset(struct mesh *m);
void leave_send(const struct mesh *m, struct peer_link *l);
/* Returns true once the peer has the goal on disk. */
bool leave_is_confirmed(const struct mesh *m, const struct peer_link *l);
bool leave_is_receiver(const struct mesh *m, const struct peer_link *l);
/* Returns in how many partitions the peer has not reached the goal. */
unsigned leave_missing(const struct mesh *m, const struct peer_link *l);

#endif
