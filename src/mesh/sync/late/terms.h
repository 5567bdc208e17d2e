#ifndef BULKHEAD_MESH_SYNC_LATE_TERMS_H
#define BULKHEAD_MESH_SYNC_LATE_TERMS_H

#include "state/mesh.h"

/* Returns true if this node merges late writes only by a ruling. */
bool terms_apply(const struct mesh *m);

/* Return true if the peer has unsent writes from before a failover that this node has seen; the
 * reverse; and either. Repair then leaves the partition alone. */
bool terms_is_peer_late(const struct mesh *m, const struct peer_link *l, unsigned p);
bool terms_is_own_late(const struct mesh *m, const struct peer_link *l, unsigned p);
bool terms_differ(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns the vector of the peer's PEER_UNSENT_SAVED if it covers this node's unsent writes, which
 * are then to be withdrawn (withdraw.c). */
const struct vector *terms_saved(const struct mesh *m, const struct peer_link *l, unsigned p);

/* Returns true if writes with that vector must wait until a primary has judged this node's. */
bool terms_hold_vector(const struct mesh *m, unsigned p, const struct vector *v);
/* For a delta whose context is there. Return true if it must wait likewise, and if it is late. */
bool terms_hold_delta(const struct mesh *m, const struct delta *delta);
bool terms_refuse_delta(const struct mesh *m, const struct delta *delta);

/* For partitions that this node leads or is about to: has the workers mark the term where that is
 * needed. Returns those that still lack it. */
struct partset terms_mark(struct mesh *m, const struct partset *partitions);
/* With each tick. */
void terms_tick(struct mesh *m);

#endif
