#ifndef BULKHEAD_MESH_SYNC_LATE_KEEPER_H
#define BULKHEAD_MESH_SYNC_LATE_KEEPER_H

#include "state/mesh.h"

void keeper_on_recall(struct mesh *m, struct peer_link *l, struct wire *in);
void keeper_on_text(struct mesh *m, struct peer_link *l, struct wire *in);
/* Returns true once the files say what this node's data has in these partitions. Until then the
 * caller asks again in each step. */
bool keeper_permits_leading(struct mesh *m, const struct partset *partitions);
/* After the election. */
void keeper_step(struct mesh *m, bool is_tick);
void keeper_close_link(struct peer_link *l);

#endif
