#ifndef BULKHEAD_MESH_SYNC_LATE_CASE_H
#define BULKHEAD_MESH_SYNC_LATE_CASE_H

#include "state/mesh.h"

void late_on_unsent(struct mesh *m, struct peer_link *l, struct wire *in);
void late_on_tags(struct mesh *m, const struct peer_link *l, struct wire *in);
void late_on_kept(struct mesh *m, const struct peer_link *l, struct wire *in);
void late_on_judged(struct mesh *m, struct wire *in);
/* After the input of a step, and the election. */
void late_step(struct mesh *m, bool is_tick);
void late_close_link(struct mesh *m, const struct peer_link *l);
void late_close_channel(struct mesh *m);

#endif
