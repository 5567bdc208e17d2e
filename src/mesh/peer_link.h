#ifndef BULKHEAD_MESH_PEER_LINK_H
#define BULKHEAD_MESH_PEER_LINK_H

#include "state/mesh.h"

void connection_destroy(struct mesh *m, struct mesh_stream *s);
void link_create(struct mesh *m, struct mesh_stream *s, struct peer *peer);
void link_destroy(struct mesh *m, struct peer_link *l);

#endif
