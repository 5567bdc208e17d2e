/* A process' read-only view of the node, from which statistics are computed. */
#ifndef BULKHEAD_INFO_VIEW_H
#define BULKHEAD_INFO_VIEW_H

#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"

struct node_view {
	const struct settings *settings;
	const struct clockpage *clock;
	const struct shardpage *shards[BH_SHARDS_MAX];
	const struct proxypage *const *proxies;
	unsigned shard_count, proxy_count;
	const struct proxy_rates *rates; /* of any live proxy */
	uint64_t held_shards;            /* a bit each */
	unsigned good_peers;             /* for min-replicas-to-write */
	bool is_loading;
	bool uses_epoll;
};

#endif
