#ifndef BULKHEAD_WORKER_REQUEST_LOOP_H
#define BULKHEAD_WORKER_REQUEST_LOOP_H

#include "worker.h"

/* Runs what can be run now, bounded per link. Returns true if anything was done. */
bool serve_turn(struct worker *w);
/* Runs the requests at the heads of the rings for which no doorbell has rung. */
void serve_quiet_requests(struct worker *w);

#endif
