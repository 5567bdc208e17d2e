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
/* The worker drops the partition unless it has more than `safe`. */
void release_send_drop(struct mesh *m, unsigned p, const struct vector *safe);
void release_on_dropped(struct mesh *m, const struct worker_channel *channel, struct wire *in);
/* The worker has dropped the partition at that position of its backlog. */
void release_forget(struct mesh *m, unsigned p, uint64_t position);

#endif
