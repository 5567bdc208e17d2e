/* Describes the running request to the fatal-signal handler. */
#ifndef BULKHEAD_WORKER_CRASH_H
#define BULKHEAD_WORKER_CRASH_H

#include "worker.h"

void crash_watch(struct worker *w);

#endif
