#ifndef BULKHEAD_MESH_SYNC_DEFINITION_ACKS_H
#define BULKHEAD_MESH_SYNC_DEFINITION_ACKS_H

#include "state/mesh.h"

/* After the step's offers have been sent. */
void definition_acks_step(struct mesh *m);
void definition_acks_on_ask(struct peer_link *l, struct wire *in);
void definition_acks_on_answer(struct mesh *m, struct peer_link *l, struct wire *in);

/* Returns true if the peer has acknowledged every change of a definition that this node made. */
bool definition_acks_are_complete(const struct mesh *m, const struct peer_link *l);

#endif
