/* Frees the records of the replication backlog that every peer has had for a while. */
#ifndef BULKHEAD_WORKER_BACKLOG_EXPIRY_H
#define BULKHEAD_WORKER_BACKLOG_EXPIRY_H

#include "worker.h"

/* Called by the timer, between transactions. Does nothing on a standalone node. */
void backlog_expiry_tick(struct worker *w);

#endif
