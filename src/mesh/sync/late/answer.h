#ifndef BULKHEAD_MESH_SYNC_LATE_ANSWER_H
#define BULKHEAD_MESH_SYNC_LATE_ANSWER_H

#include "state/mesh.h"

void answer_on_ask(struct mesh *m, struct peer_link *l, struct wire *in);
void answer_on_worker(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void answer_step(struct mesh *m);
void answer_close_channel(struct mesh *m, const struct worker_channel *channel);
void answer_close_link(struct peer_link *l);

#endif
