#ifndef BULKHEAD_MESH_RULE_H
#define BULKHEAD_MESH_RULE_H

#include "state/mesh.h"

/* Handles PEER_RULE. */
void rule_on_offer(const struct mesh *m, struct mesh_stream *s, struct wire *in);
/* After HELLO: returns true once both nodes are known to have the same placement rule. Ends the
 * connection if they have not. */
bool rule_check(struct mesh *m, struct mesh_stream *s);
/* Repeats the handshakes that began before the node knew of its relocations. */
void rule_step(struct mesh *m);
/* Remembers a member's rule, also if it is refused. */
void rule_note_peer(struct mesh *m, const struct mesh_stream *s, const char *value);

#endif
