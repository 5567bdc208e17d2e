/* Graceful shutdown. */
#ifndef BULKHEAD_WORKER_STOP_H
#define BULKHEAD_WORKER_STOP_H

#include "worker.h"

/* Everything committed is published; what is open is rolled back by the successor. */
_Noreturn void worker_stop(struct worker *w);

/* The same after a reshard's cut, but the exit is delayed. Freeing the page tables takes CPU time
 * in proportion to the data, and clients are waiting for the new workers to start. */
_Noreturn void worker_retire(struct worker *w);

#endif
