/* Waiting for other workers during a two-phase commit. */
#ifndef BULKHEAD_WORKER_CROSSSHARD_WAIT_H
#define BULKHEAD_WORKER_CROSSSHARD_WAIT_H

#include "worker.h"

/* Waits until `is_there` or until `deadline_ns` (monotonic), and returns which. `shards` take part
 * in the transaction; they only decide how this one waits. */
bool fence_wait(struct worker *w, uint64_t shards, bool (*is_there)(const void *arg),
		const void *arg, uint64_t deadline_ns);

#endif
