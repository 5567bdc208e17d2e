#ifndef BULKHEAD_MESH_CONSENSUS_DESCRIBE_H
#define BULKHEAD_MESH_CONSENSUS_DESCRIBE_H

#include "state/mesh.h"

/* After primary_describe(). Does nothing outside strong mode. */
void consensus_describe(const struct mesh *m, struct mesh_status *ret);

#endif
