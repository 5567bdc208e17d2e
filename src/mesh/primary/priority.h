/* replica-priority: which node is preferred as the next primary. It only decides among nodes that
 * may safely lead, so nodes can disagree about it without harm. */
#ifndef BULKHEAD_MESH_PRIMARY_PRIORITY_H
#define BULKHEAD_MESH_PRIMARY_PRIORITY_H

#include "state/mesh.h"

#define ALL_BARRED_ADVICE \
	"every node that could take over has replica-priority 0; change that on one of them"

/* Puts this node's settings into its stance, as far as the peers can learn of them. */
void priority_announce(struct mesh *m);
/* Returns a number below 2^31 that is higher for a better replica-priority. */
uint32_t priority_rank(const struct mesh *m, unsigned node_id);
/* Returns true if a member that holds the partition is not known to have priority 0. */
bool priority_has_candidate(const struct mesh *m, unsigned p);
/* Returns true if the node may become the partition's primary only when an operator names it. */
bool priority_bars(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns true if that holds for all that could lead it, of this node and those that it hears. */
bool priority_bars_all_heard(const struct mesh *m, unsigned p);

#endif
