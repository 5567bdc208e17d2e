#ifndef BULKHEAD_MESH_PRIMARY_CRASH_H
#define BULKHEAD_MESH_PRIMARY_CRASH_H

#include "state/mesh.h"

/* Reads the state of crashed shards. Once per step, before any decision about primaries. */
void crash_step(struct mesh *m);
/* During a handover: releases what would wait for a crashed shard. */
void crash_hand_over(struct mesh *m);
/* Returns true unless the shard has crashed and may have writes that gossip has not seen. */
bool crash_knows_writes(const struct worker_channel *channel);

#endif
