/* Databases beyond the 16 that a cluster replicates (ADR 89). */
#ifndef BULKHEAD_SUPERVISOR_DATABASES_H
#define BULKHEAD_SUPERVISOR_DATABASES_H

#include "supervisor.h"

/* At start, before any worker: fatal(EX_CONFIG) if the node is to become a member while its data
 * may have such databases. */
void databases_open(const struct supervisor *sup);

/* When every shard has loaded its data: warns about keys that SELECT cannot reach. */
void databases_loaded(const struct supervisor *sup);

#endif
