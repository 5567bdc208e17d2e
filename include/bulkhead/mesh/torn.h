/* What a replica must not show while its data is at no cut of its primary (ADR 171). */
#ifndef BULKHEAD_MESH_TORN_H
#define BULKHEAD_MESH_TORN_H

#include "bulkhead/mesh/table.h"

struct mesh;

/* The driver closes these partitions to readers before it sends the workers any more. */
struct partset mesh_closed_partitions(const struct mesh *m);

#endif
