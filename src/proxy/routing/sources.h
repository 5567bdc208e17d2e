/* The keys that a command waits for while it is blocked on several shards. Proxy only; nothing
 * blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_SOURCES_H
#define BULKHEAD_PROXY_ROUTING_SOURCES_H

#include "routing/awaited.h"

/* Publishes the keys of p's command to all proxies, and finds the shards that have to watch. */
struct awaited *sources_publish(const struct pending *p, uint64_t *ret_shards);
/* Asks the shard, without waking it, to answer q when one of p's keys may have something. `head` is
 * that of p's request. Returns false if there is no room for it now. */
bool sources_watch(const struct pending *p, unsigned shard, struct request_head head,
		   struct pending *q);

#endif
