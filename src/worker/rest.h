/* How a worker waits for requests. */
#ifndef BULKHEAD_WORKER_REST_H
#define BULKHEAD_WORKER_REST_H

#include "worker.h"

void rest_start(struct worker *w);
/* After a turn that has run requests. */
void rest_end(struct worker *w);
/* After one that has not. Blocks until a request or an event may have come. */
void rest_wait(struct worker *w);

#endif
