#ifndef BULKHEAD_MESH_PRIMARY_BUSY_H
#define BULKHEAD_MESH_PRIMARY_BUSY_H

#include "state/mesh.h"

/* Finds the partitions, other than `active`, whose worker runs and has not answered for 0.5 s. */
void busy_assess(struct busy *b, const struct worker_channel *channels, unsigned shards,
		 const struct partset *active, uint64_t now_us);
/* Returns the partitions in which this node cannot agree to a successor yet, because that lacks
 * writes which a worker that is busy or down has yet to report. */
struct partset busy_unreported(const struct mesh *m);
/* At the end of a step: finds out whether this node waits for its own or its peers' workers. */
void busy_review(struct busy *b, const struct mesh *m);
/* Returns true if it has waited for its peers' so long that it announces that. */
bool busy_awaits_peers(const struct busy *b, uint64_t now_us);

#endif
