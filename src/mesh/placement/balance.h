#ifndef BULKHEAD_MESH_PLACEMENT_BALANCE_H
#define BULKHEAD_MESH_PLACEMENT_BALANCE_H

#include "placement/placement.h"

/* Adds up, for each member, the weights of the partitions in which it ranks first. */
void placement_loads(const struct placement *pl, const uint64_t weight[BH_PARTITIONS],
		     uint64_t ret_load[ROUTE_NODES_MAX]);
/* Changes pins so that those sums are about equal. */
void placement_balance(struct placement *pl, const uint64_t weight[BH_PARTITIONS], unsigned factor);

#endif
