#ifndef BULKHEAD_MESH_SYNC_DEFINITIONS_H
#define BULKHEAD_MESH_SYNC_DEFINITIONS_H

#include "state/mesh.h"

#define EACH_DEFINITION(e, all) \
	for (struct known_definition *e = (all)->entry; \
	     e != NULL && e < (all)->entry + (all)->count; e++)

/* Adds a name that is new. Returns NULL if there is no room for it. */
struct known_definition *definitions_find(struct mesh *m, enum definition_kind kind,
					  struct slice name);
/* Returns NULL for a name that is new. */
const struct known_definition *definitions_lookup(const struct mesh *m, enum definition_kind kind,
						  struct slice name);
/* Takes a complete notice of a newer state, which must not point into e->body. */
void definitions_replace(struct mesh *m, struct known_definition *e,
			 const struct definition_notice *n);
/* Like definition_notice_read(), with the checks of that kind. */
bool definitions_read_notice(enum definition_kind kind, struct wire *in,
			     struct definition_notice *ret);
/* Notes what a shard, or as holder 0 the supervisor, has. Returns true if the body must be asked
 * for. */
bool definitions_learn_from_holder(struct mesh *m, struct known_definition *e, unsigned holder,
				   const struct definition_notice *n);
/* Returns true if the holders have every library and user that this node has heard of. */
bool definitions_have_arrived(const struct mesh *m);
void definitions_tick(struct mesh *m);

void definitions_on_peer_notice(struct mesh *m, struct peer_link *l, unsigned kind,
				struct wire *in);
void definitions_send(struct mesh *m, struct peer_link *l);
/* Returns false while the peer may have definitions that this node is about to hear of. */
bool definitions_are_offered(const struct peer_link *l, enum definition_kind kind);
void definitions_close_link(struct mesh *m, const struct peer_link *l);

static inline struct definition_notice definitions_offer(const struct known_definition *e)
{
	return (struct definition_notice){ .type = NOTICE_OFFER,
					   .name = slice_of_buf(&e->name),
					   .state = e->state };
}

#endif
