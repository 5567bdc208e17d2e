/* Whether a load balancer should send all clients to this node (/primary).
 *
 * A balancer closes its connections to a node that fails the check, and replies that are on their
 * way are lost, such as a popped job. So a primary keeps passing it during a planned restart of a
 * role and during an upgrade, which only make its clients wait. */
#ifndef BULKHEAD_JOBS_CLUSTER_SOLE_PRIMARY_H
#define BULKHEAD_JOBS_CLUSTER_SOLE_PRIMARY_H

#include "supervisor.h"

/* Call it just before such a pause. The clock page carries it over an upgrade. */
void sole_primary_begin_pause(struct supervisor *sup);

/* Returns true if the node is ready and takes all writes, or did so before a pause that still
 * lasts. Ends the pause if the node is back, or another one is the primary. */
bool sole_primary_check(struct supervisor *sup, bool is_ready);

/* Returns the node's role, for people: "primary", "replica", "primary of some partitions", "one of
 * several writers" or "unknown". */
const char *sole_primary_role(const struct supervisor *sup);

#endif
