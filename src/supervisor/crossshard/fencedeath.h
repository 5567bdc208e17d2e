/* Operations over several shards whose home died (PROTOCOLS 4, ipc/fence.h). */
#ifndef BULKHEAD_SUPERVISOR_CROSSSHARD_FENCEDEATH_H
#define BULKHEAD_SUPERVISOR_CROSSSHARD_FENCEDEATH_H

#include "supervisor.h"

/* The worker is dead and has no successor yet: an operation that it led and had not decided is
 * aborted, and those who wait for the decision are woken. Idempotent. Does not block. */
void fencedeath_settle(struct slot *worker);

#endif
