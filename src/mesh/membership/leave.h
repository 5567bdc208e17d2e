#ifndef BULKHEAD_MESH_MEMBERSHIP_LEAVE_H
#define BULKHEAD_MESH_MEMBERSHIP_LEAVE_H

#include "state/mesh.h"

void leave_tick(struct mesh *m);
void leave_reset(struct mesh *m);
void leave_send(const struct mesh *m, struct peer_link *l);
void leave_on_handover(const struct mesh *m, struct peer_link *l, struct wire *in);
bool leave_is_receiver(const struct mesh *m, const struct peer_link *l);
/* Returns in how many partitions the peer has not reached the goal. */
unsigned leave_missing(const struct mesh *m, const struct peer_link *l);

#endif
