/* What the kernel allows this node, and the processes that it has killed for lack of memory. */
#ifndef BULKHEAD_SUPERVISOR_CGROUP_H
#define BULKHEAD_SUPERVISOR_CGROUP_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/machine.h"

struct oom_kills {
	uint64_t count;   /* since the supervisor started */
	uint64_t last_ms; /* monotonic */
	char victim[32];  /* the last one */
};

/* With each tick. Returns true if it has read the limits again. */
bool cgroup_tick(void);
/* Returns the limits as of the last reading. */
const struct machine_memory *cgroup_memory(void);
/* Returns the limit that applies with this value of node-memory; 0 is none. */
uint64_t cgroup_node_limit(uint64_t setting);

/* For a process that has just died of SIGKILL: returns true, and counts it, if the OOM killer has
 * sent the signal. */
bool cgroup_take_oom_kill(const char *victim);
const struct oom_kills *cgroup_oom_kills(void);

#endif
