#ifndef BULKHEAD_WORKER_REQUEST_LOOP_H
#define BULKHEAD_WORKER_REQUEST_LOOP_H

#include "worker.h"

/* Runs what can be run now, bounded per link. Returns true if anything was done. */
bool serve_turn(struct worker *w);
/* Registers the WATCH commands that proxies may have answered already. Changes no key. */
void serve_early_watches(struct worker *w);

#endif
