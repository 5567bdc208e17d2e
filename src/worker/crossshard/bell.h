#ifndef BULKHEAD_WORKER_CROSSSHARD_BELL_H
#define BULKHEAD_WORKER_CROSSSHARD_BELL_H

#include "worker.h"

void fence_ring(struct worker *w, uint64_t shards);

#endif
