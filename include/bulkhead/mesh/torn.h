/* What a replica must not show while it has a part of a transaction without the others (ADR 190).
 */
#ifndef BULKHEAD_MESH_TORN_H
#define BULKHEAD_MESH_TORN_H

#include "bulkhead/mesh/table.h"

struct mesh;

/* Returns the partitions that may lack a part of a transaction of which another partition has one.
 * The driver closes them to readers before it sends the workers any more. */
struct partset mesh_closed_partitions(const struct mesh *m);

#endif
