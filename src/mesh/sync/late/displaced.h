#ifndef BULKHEAD_MESH_SYNC_LATE_DISPLACED_H
#define BULKHEAD_MESH_SYNC_LATE_DISPLACED_H

#include "state/mesh.h"

/* In place of the kind in PEER_DEFINITION: the complete notice of a library's state that the
 * sender is to give up. Without a notice: offer all libraries again. */
enum { DEFINITION_DISPLACED = 255 };

/* The side that gives a state up. The first two are for a peer's notice of a library's newer state,
 * and return true if it must not be taken yet. */
bool displaced_postpones(struct mesh *m, struct peer_link *l);
bool displaced_keeps(struct mesh *m, struct peer_link *l, const struct known_definition *e);
/* After a peer's offer or body has been handled. */
void displaced_note_offer(const struct mesh *m, const struct peer_link *l,
			  struct known_definition *e, const struct definition_state *s);
/* Returns true if the library's state may be unsent, so that only a peer may replace it. */
bool displaced_is_in_doubt(const struct mesh *m, const struct known_definition *e);
void displaced_send(struct mesh *m, struct peer_link *l);
void displaced_tick(struct mesh *m);
/* Has the driver save other commands in the same way. */
void displaced_queue_text(struct mesh *m, struct slice text);

static inline bool displaced_lacks_offers(const struct peer_link *l)
{
	return l->displaced.has_ignored || l->displaced.awaits_end;
}

/* The side that saves it. The first is called before the entry's state is replaced. */
void displaced_note_held(const struct mesh *m, struct known_definition *e);
void displaced_on_peer_notice(struct mesh *m, struct peer_link *l, struct wire *in);
/* As mesh_unsent_text() and mesh_unsent_saved(), with numbers that no case uses. */
uint64_t displaced_text(const struct mesh *m, struct slice *ret);
void displaced_note_saved(struct mesh *m, uint64_t number);

void displaced_free(struct mesh *m);

#endif
