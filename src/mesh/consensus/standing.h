#ifndef BULKHEAD_MESH_CONSENSUS_STANDING_H
#define BULKHEAD_MESH_CONSENSUS_STANDING_H

#include "state/mesh.h"

/* Returns the link to a node that has announced its standing and has lately shown that it hears
 * this one; else NULL. */
struct peer_link *standing_link(const struct mesh *m, unsigned node_id);
/* Returns true if no lease keeps this node from voting. */
bool standing_is_free(const struct mesh *m);
bool standing_can_lead(const struct mesh *m);

void standing_send(struct mesh *m, struct peer_link *l);
void standing_on_standing(struct mesh *m, struct peer_link *l, struct wire *in);
void standing_on_base(struct mesh *m, struct peer_link *l, struct wire *in);

#endif
