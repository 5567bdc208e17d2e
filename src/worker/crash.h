/* Describes the running request to the fatal-signal handler. */
#ifndef BULKHEAD_WORKER_CRASH_H
#define BULKHEAD_WORKER_CRASH_H

#include "worker.h"

void crash_watch(struct worker *w);
/* Returns the fingerprint to report if `cmd` crashes the shard that x sends it to. Returns 0 if the
 * client has sent that command itself. */
uint64_t crash_blame(struct worker *w, const struct exec *x, const struct command *cmd);

#endif
