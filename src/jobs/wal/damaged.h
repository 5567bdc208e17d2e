/* The supervisor's part in the repair of a shard from its peers (mesh/shard_repair.c): it sets the
 * damaged files aside and starts a worker. */
#ifndef BULKHEAD_JOBS_WAL_DAMAGED_H
#define BULKHEAD_JOBS_WAL_DAMAGED_H

#include "supervisor.h"

/* Returns true if the slot is a held worker that will be repaired without an operator. */
bool damaged_awaits_repair(const struct slot *slot);

/* With each tick. */
void damaged_tick(struct supervisor *sup);

#endif
