/* This proxy's view of the feed for Redis replicas. */
#ifndef BULKHEAD_PROXY_ROUTING_FEED_NODE_H
#define BULKHEAD_PROXY_ROUTING_FEED_NODE_H

#include "bulkhead/feed/reader.h"

/* Returns the pages of the present shards and proxies. Valid until the end of the turn. */
const struct feed_node *feed_node(void);

#endif
