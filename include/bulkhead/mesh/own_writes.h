/* What has become of this node's writes after a change of primary (ADR 253). WAIT depends on it. */
#ifndef BULKHEAD_MESH_OWN_WRITES_H
#define BULKHEAD_MESH_OWN_WRITES_H

#include "bulkhead/mesh/partset.h"

struct mesh;

/* Returns the partitions whose primary is not known to have this node's last write. An
 * acknowledgement proves nothing there, since the peer may have to give that write up too. */
struct partset mesh_unsettled_partitions(const struct mesh *m);

struct mesh_loss {
	unsigned partition;
	uint64_t kept_us; /* monotonic; the writes that were answered earlier are not lost */
};

/* Takes the next partition in which a later history lacks writes of this node, or returns false.
 * The driver publishes all losses before the acknowledgements of the same step. */
bool mesh_take_loss(struct mesh *m, struct mesh_loss *ret);

#endif
