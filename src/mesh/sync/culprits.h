#ifndef BULKHEAD_MESH_SYNC_CULPRITS_H
#define BULKHEAD_MESH_SYNC_CULPRITS_H

#include "state/mesh.h"

void culprits_step(struct mesh *m);
/* Before the messages that make the peer a primary. */
void culprits_send(const struct mesh *m, struct peer_link *l);
void culprits_on_report(struct mesh *m, const struct peer_link *l, struct wire *in);

#endif
