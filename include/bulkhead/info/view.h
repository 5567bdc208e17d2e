/* A process' read-only view of the node, from which statistics are computed. */
#ifndef BULKHEAD_INFO_VIEW_H
#define BULKHEAD_INFO_VIEW_H

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/proxypage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/mesh/routes.h"

struct gossippage;
struct searchpage;

struct node_view {
	const struct settings *settings;
	const struct clockpage *clock;
	const struct mesh_routes *routes; /* may be NULL */
	const struct gossippage *gossip;  /* NULL on a standalone node */
	const struct searchpage *search;  /* may be NULL */
	const struct shardpage *shards[BH_SHARDS_MAX];
	const struct proxypage *const *proxies;
	unsigned shard_count, proxy_count;
	const struct proxy_rates *rates; /* of any live proxy */
	uint64_t held_shards;            /* a bit each */
	unsigned good_peers;             /* for min-replicas-to-write */
	bool is_loading;
	bool omits_proxy_counts; /* of commands and their keys */
	bool uses_epoll;
};

/* Returns the routes if the node is the primary or a replica of all keys, and else NULL. */
static inline const struct mesh_routes *node_view_roles(const struct node_view *node)
{
	bool has_roles = node->routes != NULL && node->routes->has_primary &&
			 cluster_mode(node->settings).has_one_role;
	return has_roles ? node->routes : NULL;
}

/* Under `writers = primary`: returns true from the reply to FAILOVER until its handover ends. */
static inline bool routes_show_failover(const struct mesh_routes *routes,
					const struct proxypage *const *proxies, unsigned count)
{
	uint64_t orders = 0; /* differs until gossip has seen them all */
	for (unsigned i = 0; i < count; i++)
		orders += proxies[i]->failover_order;
	return orders != routes->failover_orders || routes->handover == HANDOVER_REQUESTED;
}

#endif
