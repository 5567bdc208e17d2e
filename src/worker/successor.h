/* Taking over the shard from a dead worker. */
#ifndef BULKHEAD_WORKER_SUCCESSOR_H
#define BULKHEAD_WORKER_SUCCESSOR_H

#include "worker.h"

/* Returns true if it has given up its part of a split write. */
bool worker_take_over(struct worker *w);

#endif
