/* Gives each round (crdt/round.h) its place among the requests. */
#ifndef BULKHEAD_WORKER_CAUSAL_H
#define BULKHEAD_WORKER_CAUSAL_H

#include "bulkhead/crdt/round.h"
#include "worker.h"

/* Takes a decided round to its point and applies it; that may run requests of any link. Returns
 * true if the link's next record may run afterwards. With NULL, returns true if any link's may. */
bool causal_advance(struct worker *w, const struct link *l);

#endif
