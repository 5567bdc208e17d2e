#ifndef BULKHEAD_MESH_HANDSHAKE_H
#define BULKHEAD_MESH_HANDSHAKE_H

#include "state/mesh.h"

void handshake_on_hello(struct mesh *m, struct mesh_stream *s, struct wire *in);
void handshake_step(struct mesh *m, struct mesh_stream *s);

#endif
