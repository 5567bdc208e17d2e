/* Starting a role's process: fork and exec, with the descriptors of ipc/procfd.h and nothing
 * else. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_LAUNCH_H
#define BULKHEAD_SUPERVISOR_PROCESS_LAUNCH_H

#include "supervisor.h"

/* Starts the slot's next generation: sets generation, pid and pidfd, opens the channel and
 * watches for the death. Returns 0, or a negative errno with everything as before but the
 * generation. */
int spawn_role(struct slot *slot);

#endif
