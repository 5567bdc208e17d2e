/* The output of `bulkheadctl cluster status`. The node must have a gossip role. */
#ifndef BULKHEAD_REPORT_CLUSTER_STATUS_H
#define BULKHEAD_REPORT_CLUSTER_STATUS_H

#include "bulkhead/mesh/figures.h"

#include "supervisor.h"

#define AWAITS_CLUSTER_TEXT "the node is empty and has not met its cluster"
#define AWAITS_CLUSTER_ADVICE \
	"start a member that has the data, or for a new cluster every node in peers"

/* Copies the status that gossip has published. Returns false if it is stale. Members only. */
bool cluster_status_read(const struct supervisor *sup, struct figure_source *v);

void cluster_status_text(const struct supervisor *sup, struct buf *out);
void cluster_status_json(const struct supervisor *sup, struct buf *out);

#endif
