#ifndef BULKHEAD_MESH_SYNC_DIVERGED_DIVERGENCE_H
#define BULKHEAD_MESH_SYNC_DIVERGED_DIVERGENCE_H

#include "state/mesh.h"

static inline bool divergence_has(const struct divergence *d, unsigned p)
{
	return partset_has(&d->partitions, p);
}

/* Returns true if this peer's copy is to replace the partition: the peer has the history, and the
 * writes that it lacks are saved. */
bool divergence_is_source(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if this node has diverged from a peer that it hears. It must not lead then. */
bool divergence_awaits_copy(const struct mesh *m);
/* For each vector that a worker reports, before it is noted. */
void divergence_note_vector(struct mesh *m, unsigned p, const struct vector *v);
/* Ends the request to save, so a later answer of the driver counts for nothing. Call it for a new
 * worker, which may have lost writes that the request names. */
void divergence_end_save(struct divergence *d);
/* With each tick, after the election. Returns true once, after the last partition was replaced. The
 * node must then reconnect. */
bool divergence_tick(struct mesh *m);

#endif
