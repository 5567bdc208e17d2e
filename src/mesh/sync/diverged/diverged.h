/* The interface of src/mesh/sync/diverged, with a section for each file. */
#ifndef BULKHEAD_MESH_SYNC_DIVERGED_DIVERGED_H
#define BULKHEAD_MESH_SYNC_DIVERGED_DIVERGED_H

#include "state/mesh.h"

/* ---- divergence.c ---- */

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

/* ---- flushes.c ---- */

/* For a state that is newer than the entry's. If a flush of a later term has removed it, gives the
 * entry that removal instead, and returns true. */
bool flushes_remove(struct mesh *m, struct known_definition *e, const struct definition_state *s);
void flushes_tick(struct mesh *m);
/* Before the entry takes a peer's newer state. */
void flushes_on_peer_notice(struct mesh *m, const struct known_definition *e,
			    const struct definition_state *s);

/* ---- terms.c ---- */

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
