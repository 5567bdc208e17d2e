/* What the shards do for an INFO or CONFIG SET between a transaction's key commands (ADR 166). */
#ifndef BULKHEAD_WORKER_REQUEST_PLACED_H
#define BULKHEAD_WORKER_REQUEST_PLACED_H

#include "worker.h"

void placed_install(struct worker *w);
/* Makes commands follow w->settings. Call it after a request that has set has_placed_settings. */
void placed_use_own_settings(struct worker *w);

#endif
