/* Control messages from the supervisor: segments, doorbells, settings, proxy deaths. */
#ifndef BULKHEAD_WORKER_ATTACH_H
#define BULKHEAD_WORKER_ATTACH_H

#include "worker.h"

/* Sets w->hooks, before anything else uses the worker. */
void worker_install_hooks(struct worker *w);
/* Handles every message that is waiting; at end of file the worker is to stop. */
void worker_read_control(struct worker *w);
/* In the middle of a request that takes long: takes the messages without which no proxy could be
 * replaced. True: the worker is to stop. */
bool worker_glance_at_control(struct worker *w);
/* Call regularly during a long start: new proxies and setting changes wait for every worker. */
void worker_read_control_while_loading(struct worker *w);

#endif
