#ifndef BULKHEAD_MESH_SYNC_ACK_H
#define BULKHEAD_MESH_SYNC_ACK_H

#include "state/mesh.h"

/* Makes acknowledgements urgent for MESH_URGENT_ACKS_MS, on this node and its peers. */
void ack_hasten(struct mesh *m);
/* Returns true if this node or a peer needs to know at once what the workers have merged. */
bool ack_is_urgent(const struct mesh *m);
/* Like ack_hasten(), and the peers also sync what they acknowledge. */
void ack_hasten_syncs(struct mesh *m);
/* Takes a PEER_SYNC. */
void ack_on_sync(struct mesh *m, struct peer_link *l, struct wire *in);
/* Returns true if that is because a client waits. No timer may then delay a write or its
 * acknowledgement. */
bool ack_is_awaited(const struct mesh *m);
void ack_on_pace(struct peer_link *l, struct wire *in);
void ack_on_ack(struct peer_link *l, struct wire *in);
/* The peer has announced its partitions; `added` are those that it did not want before. */
void ack_note_wants(struct mesh *m, struct peer_link *l, const struct partset *added);
void ack_step(struct mesh *m, struct peer_link *l);

#endif
