#ifndef BULKHEAD_WORKER_FORMAT_H
#define BULKHEAD_WORKER_FORMAT_H

#include "worker.h"

/* An empty dataset over whatever the arena holds. Nothing is attached to the shard yet. */
void worker_format(struct worker *w);

#endif
