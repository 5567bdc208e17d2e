/* Whether a load balancer should send clients to a node whose processes are up. */
#ifndef BULKHEAD_REPORT_HEALTH_READINESS_H
#define BULKHEAD_REPORT_HEALTH_READINESS_H

#include "supervisor.h"

/* Returns true if its clients get errors that another node may not give. An ordinary failover does
 * not count, because all nodes would fail the probe at once. Reads only memory. */
bool readiness_is_lost(const struct supervisor *sup);

#endif
