/* Migrators: the processes by which proxies run MIGRATE (ADR 25). */
#ifndef BULKHEAD_JOBS_MIGRATORS_H
#define BULKHEAD_JOBS_MIGRATORS_H

#include "supervisor.h"

/* A proxy's request for one; the answer goes to its channel. */
void migrators_asked(struct slot *proxy, const struct control_request *request);

#endif
