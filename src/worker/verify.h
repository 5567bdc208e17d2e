/* `worker-crash = verify`: keeps the arena of a crashed worker if it is intact (ADR 125). */
#ifndef BULKHEAD_WORKER_VERIFY_H
#define BULKHEAD_WORKER_VERIFY_H

#include "worker.h"

/* Ends the predecessor's open transaction, checks the arena and opens it to readers. Sets
 * *ret_rolled_back if there was a rollback. Returns false, and logs why, if the shard has to
 * reload. Call it after arena_attach(). */
bool verify_take_over(struct worker *w, bool *ret_rolled_back);

#endif
