/* Rendezvous placement: every node has a score for every partition, and the nodes with the highest
 * scores own it. So a node that joins or leaves changes only the partitions that it ranks high in.
 *
 * Invariant: the result depends only on the member list and the pins, so nodes with the same member
 * table agree on every partition's owners.
 */
#ifndef BULKHEAD_MESH_PLACEMENT_PLACEMENT_H
#define BULKHEAD_MESH_PLACEMENT_PLACEMENT_H

#include "bulkhead/mesh/routes.h"

enum { COPIES_MAX = 16 };

struct placement {
	unsigned count;
	uint16_t id[ROUTE_NODES_MAX];             /* sorted */
	uint16_t pin[BH_PARTITIONS];              /* a node that ranks first regardless, or 0 */
	uint16_t rank[BH_PARTITIONS][COPIES_MAX]; /* ids, best first; 0 after the last */
	uint16_t score[ROUTE_NODES_MAX][BH_PARTITIONS];
};

/* Returns false if these are its members and pins already. */
bool placement_update(struct placement *pl, const uint16_t *ids, unsigned count,
		      const uint16_t pins[BH_PARTITIONS]);
bool placement_has(const struct placement *pl, unsigned node_id);
/* Returns true if the node is among the partition's first `copies`. */
bool placement_owns(const struct placement *pl, unsigned p, unsigned copies, unsigned node_id);
/* Orders all nodes as `rank` does, highest first. Those that are not members come last. */
uint32_t placement_priority(const struct placement *pl, unsigned p, unsigned node_id);
/* Makes a member rank first; with a pin unless its score does that. */
void placement_pin(struct placement *pl, unsigned p, unsigned node_id);

#endif
