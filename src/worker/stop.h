/* Graceful shutdown. */
#ifndef BULKHEAD_WORKER_STOP_H
#define BULKHEAD_WORKER_STOP_H

#include "worker.h"

/* Everything committed is published; what is open is rolled back by the successor. */
_Noreturn void worker_stop(struct worker *w);

#endif
