#ifndef BULKHEAD_MESH_SYNC_DEFINITION_BARRIER_H
#define BULKHEAD_MESH_SYNC_DEFINITION_BARRIER_H

#include "state/mesh.h"

/* The side of the node that has changed a definition. */
void definition_barrier_begin(struct mesh *m);
/* Returns true once it has passed. */
bool definition_barrier_advance(struct mesh *m);
void definition_barrier_on_answer(struct peer_link *l, struct wire *in);

/* A peer's side. */
void definition_barrier_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in);
void definition_barrier_answer(const struct mesh *m, struct peer_link *l);

#endif
