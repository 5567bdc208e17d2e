/* Taking over the shard from a dead worker. */
#ifndef BULKHEAD_WORKER_SUCCESSOR_H
#define BULKHEAD_WORKER_SUCCESSOR_H

#include "worker.h"

void worker_take_over(struct worker *w);

#endif
