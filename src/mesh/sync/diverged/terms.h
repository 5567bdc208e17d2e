#ifndef BULKHEAD_MESH_SYNC_DIVERGED_TERMS_H
#define BULKHEAD_MESH_SYNC_DIVERGED_TERMS_H

#include "state/mesh.h"

/* Returns true with `writers = primary` outside strong mode, which has terms of its own. */
bool terms_apply(const struct mesh *m);

/* Return true if the peer has unsent writes from before a failover that this node has seen; and the
 * reverse. */
bool terms_peer_has_diverged(const struct mesh *m, const struct peer_link *l, unsigned p);
bool terms_has_diverged(const struct mesh *m, const struct peer_link *l, unsigned p);

/* Returns true while the worker has writes that must not reach the peer, neither in a state nor in
 * a replay. A primary of release 0.4.0 asks for them, and would merge them. */
bool terms_withhold(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if the peer's writes are of another history than this node's or a third node's.
 * Repair does not merge them then. */
bool terms_differ(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if the peer's writes have to come all at once, as a state. */
bool terms_forbid_replay(const struct mesh *m, const struct peer_link *l, unsigned p);

/* Returns true if a state with that vector must not be merged. */
bool terms_refuse_state(const struct mesh *m, unsigned p, const struct vector *v);
/* For a delta whose context is there. Return true if it must wait until this node's partition is
 * replaced, converted or fenced, and if it is an unsent write. */
bool terms_hold_delta(const struct mesh *m, const struct delta *delta);
bool terms_refuse_delta(const struct mesh *m, const struct delta *delta);

/* For partitions that this node leads or is about to: has the workers mark the term where that is
 * needed. Returns those that still lack it. */
struct partset terms_mark(struct mesh *m, const struct partset *partitions);
/* With each tick. */
void terms_tick(struct mesh *m);

#endif
