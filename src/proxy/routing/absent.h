/* Requests that are queued for a shard which is held, or down for too long. */
#ifndef BULKHEAD_PROXY_ROUTING_ABSENT_H
#define BULKHEAD_PROXY_ROUTING_ABSENT_H

#include "proxy.h"

/* Answers them with an error: `not_executed` if they have had no effect and will have none, and
 * else `otherwise`. */
void absent_fail_requests(struct shard_link *l, const char *not_executed, const char *otherwise);

#endif
