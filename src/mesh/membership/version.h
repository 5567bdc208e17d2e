#ifndef BULKHEAD_MESH_MEMBERSHIP_VERSION_H
#define BULKHEAD_MESH_MEMBERSHIP_VERSION_H

#include "state/mesh.h"

/* Returns false, and ends the connection, if the two nodes have no version to share. */
bool version_check(struct mesh *m, struct mesh_stream *s);
/* A member says that the cluster uses that version. */
void version_adopt(struct mesh *m, unsigned version);
void version_tick(struct mesh *m);
/* Call it before a step sends the workers anything that a peer has caused. */
void version_tell_workers(struct mesh *m);

#endif
