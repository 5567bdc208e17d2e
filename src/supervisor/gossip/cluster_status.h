/* The output of `bulkheadctl cluster status`. The node must have a gossip role. */
#ifndef BULKHEAD_SUPERVISOR_GOSSIP_CLUSTER_STATUS_H
#define BULKHEAD_SUPERVISOR_GOSSIP_CLUSTER_STATUS_H

#include "supervisor.h"

void cluster_status_text(const struct supervisor *sup, struct buf *out);
void cluster_status_json(const struct supervisor *sup, struct buf *out);

#endif
