#ifndef BULKHEAD_MESH_SYNC_DIVERGED_FLUSHES_H
#define BULKHEAD_MESH_SYNC_DIVERGED_FLUSHES_H

#include "state/mesh.h"

/* For a state that is newer than the entry's. If a flush of a later term has removed it, gives the
 * entry that removal instead, and returns true. */
bool flushes_remove(struct mesh *m, struct known_definition *e, const struct definition_state *s);
void flushes_tick(struct mesh *m);
/* Before the entry takes a peer's newer state. */
void flushes_on_peer_notice(struct mesh *m, const struct known_definition *e,
			    const struct definition_state *s);

#endif
