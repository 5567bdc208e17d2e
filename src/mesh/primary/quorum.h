#ifndef BULKHEAD_MESH_PRIMARY_QUORUM_H
#define BULKHEAD_MESH_PRIMARY_QUORUM_H

#include "state/mesh.h"

/* Returns how many members a primary must hear, itself included. */
unsigned quorum_size(const struct mesh *m);
/* Returns true if the peer is heard and has announced its records. `l` may be NULL. */
bool quorum_is_informed_by(const struct mesh *m, const struct peer_link *l);
/* Renews the lease, and finds the members that have failed and the vacant partitions. */
void quorum_step(struct mesh *m);
void quorum_note_unlink(const struct mesh *m, const struct peer_link *l);
void quorum_send_lease(const struct mesh *m, struct peer_link *l);
void quorum_on_lease(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
