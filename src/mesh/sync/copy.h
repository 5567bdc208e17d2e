#ifndef BULKHEAD_MESH_SYNC_COPY_H
#define BULKHEAD_MESH_SYNC_COPY_H

#include "state/mesh.h"

/* Returns false if the partition's state cannot be taken from that peer yet. */
bool copy_may_begin(struct mesh *m, const struct peer_link *l, unsigned p);
/* Starts an attempt to get the partition's state from its repair's source. */
void copy_begin(struct mesh *m, unsigned p);
void copy_on_piece(struct mesh *m, struct peer_link *l, struct wire *in);
void copy_on_status(struct mesh *m, struct worker_channel *channel, struct wire *in);
/* Handle PEER_DIFF_ANSWER and WORKER_DIFF_STATUS. */
void copy_on_answer(struct mesh *m, struct peer_link *l, struct wire *in);
void copy_on_comparison(struct mesh *m, struct worker_channel *channel, struct wire *in);
/* Feeds the workers, and tells sources of the attempts that have ended. */
void copy_step(struct mesh *m);

#endif
