/* Reads on a replica that is loading or torn (ADR 171). */
#ifndef BULKHEAD_PROXY_REDIRECT_TORN_H
#define BULKHEAD_PROXY_REDIRECT_TORN_H

#include "bulkhead/redis_cluster/footprint.h"
#include "proxy.h"

/* Before each command, with proxy.has_primary. Returns the closed partitions, or NULL for none. */
const struct partset *torn_look(void);
/* After a direct read of several keys. Returns false if a partition may have closed since the last
 * look. */
bool torn_is_unchanged(void);
/* On a member. Returns true if commands that wait may go on. */
bool torn_step(void);

#endif
