#ifndef BULKHEAD_MESH_PEER_INPUT_H
#define BULKHEAD_MESH_PEER_INPUT_H

#include "state/mesh.h"

void peer_input_read(struct mesh *m, struct mesh_stream *s);

#endif
