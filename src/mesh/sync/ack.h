#ifndef BULKHEAD_MESH_SYNC_ACK_H
#define BULKHEAD_MESH_SYNC_ACK_H

#include "state/mesh.h"

void ack_on_ack(struct peer_link *l, struct wire *in);
/* The peer has announced its partitions; `added` are those that it did not want before. */
void ack_note_wants(struct mesh *m, struct peer_link *l, const struct partset *added);
void ack_step(struct mesh *m, struct peer_link *l);

#endif
