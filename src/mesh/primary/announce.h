#ifndef BULKHEAD_MESH_PRIMARY_ANNOUNCE_H
#define BULKHEAD_MESH_PRIMARY_ANNOUNCE_H

#include "state/mesh.h"

/* Encodes this node's mode, stance and records. They go to each link once they have changed. */
void announce_update(struct mesh *m);
/* `is_due`: the lease is to be renewed. */
void announce_send(struct mesh *m, struct peer_link *l, bool is_due);
void announce_on_primary(struct mesh *m, struct peer_link *l, struct wire *in);
/* Stops waiting for the reshard of the member with that address. */
void announce_note_failed_dial(struct mesh *m, const struct address *a);

#endif
