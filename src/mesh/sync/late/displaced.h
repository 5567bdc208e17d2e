#ifndef BULKHEAD_MESH_SYNC_LATE_DISPLACED_H
#define BULKHEAD_MESH_SYNC_LATE_DISPLACED_H

#include "state/mesh.h"

/* With PEER_HELLO_UNSENT, in place of the kind in PEER_DEFINITION: the complete notice of a
 * library's state that the sender has given up. */
enum { DEFINITION_DISPLACED = 255 };

/* A former primary's side. The notice is from shard 0. */
void displaced_on_worker_notice(struct mesh *m, struct known_definition *e,
				const struct definition_notice *n);
void displaced_send(struct mesh *m, struct peer_link *l);
void displaced_tick(struct mesh *m);

/* The primary's side. The first is called before the entry's state is replaced. */
void displaced_note_held(const struct mesh *m, struct known_definition *e);
void displaced_on_peer_notice(struct mesh *m, const struct peer_link *l, struct wire *in);
/* As mesh_unsent_text() and mesh_unsent_saved(), with numbers that no case uses. */
uint64_t displaced_text(const struct mesh *m, struct slice *ret);
void displaced_note_saved(struct mesh *m, uint64_t number);

void displaced_free(struct mesh *m);

#endif
