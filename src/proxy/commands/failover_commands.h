#ifndef BULKHEAD_PROXY_COMMANDS_FAILOVER_COMMANDS_H
#define BULKHEAD_PROXY_COMMANDS_FAILOVER_COMMANDS_H

#include "proxy.h"

/* The reply to ROLE on a cluster member. */
void failover_write_role(const struct client *c, struct buf *out);

#endif
