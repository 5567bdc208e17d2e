/* Starting a role's process: fork and exec, with the descriptors of ipc/procfd.h and nothing
 * else. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_LAUNCH_H
#define BULKHEAD_SUPERVISOR_PROCESS_LAUNCH_H

#include "supervisor.h"

/* Starts the slot's next generation: sets generation, pid and pidfd, opens the channel and
 * watches for the death. Returns 0, or a negative errno with everything as before but the
 * generation. */
int spawn_role(struct slot *slot);

/* A standby is a slot's next process, started early so that loading its program is not part of a
 * pause. It has no shared memory, and its HELLO stays unread until spawn_role() takes it.
 *
 * Starts one for each of `shards` workers and for gossip, unless that has been done. Returns true
 * once none is still loading. A standby that fails is done without. */
bool spawn_standbys(struct supervisor *sup, uint32_t shards);

/* Kills those that were not taken. */
void spawn_drop_standbys(void);

#endif
