#ifndef BULKHEAD_MESH_PLACEMENT_RELEASE_H
#define BULKHEAD_MESH_PLACEMENT_RELEASE_H

#include "state/mesh.h"

/* Asks the owners, and drops the copy once all have confirmed. */
void release_step(struct mesh *m, unsigned p);
void release_cancel(struct mesh *m, unsigned p);
/* Confirms those of the peer's requests that are safe by now. */
void release_answer(struct mesh *m, struct peer_link *l);
void release_on_release(struct peer_link *l, struct wire *in);
void release_on_released(const struct mesh *m, struct peer_link *l, struct wire *in);
void release_on_dropped(struct mesh *m, struct worker_channel *channel, struct wire *in);

#endif
