#ifndef BULKHEAD_WORKER_CAUSAL_STATE_H
#define BULKHEAD_WORKER_CAUSAL_STATE_H

#include "bulkhead/crdt/round.h"
#include "worker.h"

/* Returns what a replica needs for rounds. */
const struct round_host *causal_host(struct worker *w);
/* Wakes the other workers if the staged round is decided. After staging one, and after a start. */
void causal_announce(struct worker *w);
/* Returns true if a decided round waits for this worker. */
bool causal_has_work(const struct worker *w);
/* Returns the error for a command that must not run while the gate is closed, or NULL. */
const char *causal_refusal(const struct worker *w, const struct exec *x);

#endif
