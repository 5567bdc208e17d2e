/* The worker's part in an online reshard: it streams its shard to the builder (ipc/reshard.h). */
#ifndef BULKHEAD_WORKER_RESHARD_H
#define BULKHEAD_WORKER_RESHARD_H

#include "worker.h"

/* Notes an order and takes its descriptor. May be called during a request. */
void reshard_told(struct control_message *msg);

/* Between transactions: copies a little. Returns true if it can copy more at once. */
bool reshard_turn(struct worker *w);

/* Before the worker stops: if a cut was ordered, serves what is left and ends the stream. Blocks
 * until the builder has all of it or has ended. Returns true in the first case. */
bool reshard_finish(struct worker *w);

/* Returns true while clients wait for the new workers, which then need the CPUs to start. */
bool reshard_is_starting(const struct worker *w);

#endif
