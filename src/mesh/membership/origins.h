#ifndef BULKHEAD_MESH_MEMBERSHIP_ORIGINS_H
#define BULKHEAD_MESH_MEMBERSHIP_ORIGINS_H

#include "state/mesh.h"

void origins_put(const struct mesh *m, struct buf *out);
void origins_read(struct wire *in, struct origins *ret);
void origins_add(struct mesh *m, struct nodeset *set, unsigned node_id);
/* Ends the connection and returns false if it would merge two standalone datasets. */
bool origins_check(struct mesh *m, struct mesh_stream *s);
void origins_adopt(struct mesh *m, const struct origins *theirs);
void origins_send(const struct mesh *m, struct peer_link *l);
/* Returns true if the node with these origins has writes that this node has not made. */
bool origins_have_foreign_writes(const struct mesh *m, const struct origins *origins);

#endif
