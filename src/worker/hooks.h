#ifndef BULKHEAD_WORKER_HOOKS_H
#define BULKHEAD_WORKER_HOOKS_H

#include "worker.h"

/* Before anything else uses the worker. */
void hooks_install(struct worker *w);

#endif
