/* Watching heartbeats. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_HEARTBEAT_H
#define BULKHEAD_SUPERVISOR_PROCESS_HEARTBEAT_H

#include "supervisor.h"

/* Looks at every live role. */
void heartbeat_tick(const struct node *node);

#endif
