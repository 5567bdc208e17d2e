/* The driver's interface for keeping Pub/Sub whole through a reshard's pause (ADR 126). */
#ifndef BULKHEAD_MESH_MESSAGES_H
#define BULKHEAD_MESH_MESSAGES_H

#include <stdbool.h>

struct mesh;

/* Before each step. Peers that hold messages for this node send them once it is not paused. */
void mesh_set_paused(struct mesh *m, bool is_paused);
/* During a pause, after the last PUBLISH of this node's clients: asks the peers to hold theirs. */
void mesh_hold_messages(struct mesh *m);
/* Returns true unless messages from before that call are on their way, in either direction. That
 * lasts a second at most. */
bool mesh_has_settled_messages(const struct mesh *m);

#endif
