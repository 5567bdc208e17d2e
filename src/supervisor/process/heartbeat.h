/* Watching heartbeats. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_HEARTBEAT_H
#define BULKHEAD_SUPERVISOR_PROCESS_HEARTBEAT_H

#include "supervisor.h"

/* Looks at every live role; `elapsed_ms` since the last call. */
void heartbeat_tick(struct supervisor *sup, uint32_t elapsed_ms);

#endif
