/* The worker's services to the script engine. */
#ifndef BULKHEAD_WORKER_REQUEST_SCRIPT_H
#define BULKHEAD_WORKER_REQUEST_SCRIPT_H

#include "worker.h"

/* Registers the handlers of scripts; once, at the start. */
void script_host_start(struct worker *w);
/* No script of the predecessor's runs any more. */
void script_host_forget(struct worker *w);

#endif
