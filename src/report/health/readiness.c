#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/config/members.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/store/gate.h"

#include "report-local.h"

enum { UNREACHABLE_MS = 5000 }; /* as long as primary-port lets a new client wait */

static bool is_loading(const struct node *node)
{
	if (node->clock_page->follower.is_partial)
		return true;
	if (node->has_gossip && gossippage_refuses_reads(node->gossip_page, clock_mono_ms()))
		return true;
	for (uint32_t i = 0; i < node->shards; i++) {
		const struct shardpage *page = node_shard_page(node, i);

		if (gate_has(page, GATE_MERGING))
			return true;
		if (cluster_mode(&node->settings).merges_causally && shardpage_is_gated(page) &&
		    !clockpage_is_repairing(node->clock_page, i))
			return true;
	}
	return false;
}

static bool is_cut_off(const struct node *node)
{
	static struct mesh_routes routes;
	static struct gossip_status status;
	const struct gossippage *page = node->gossip_page;
	const uint64_t now_ms = clock_mono_ms();
	const bool needs_primary = node->settings.primary_port != 0 ||
				   cluster_mode(&node->settings).reads_need_primary;

	if (gossippage_routes(page, &routes) == 0 || !routes.has_primary)
		return false;
	(void)gossippage_status(page, now_ms, &status);
	if (!routes.has_quorum || now_ms > status.mono_ms + UNREACHABLE_MS)
		return true;
	return needs_primary && status.mesh.primary.unreachable_ms > UNREACHABLE_MS;
}

bool readiness_is_lost(const struct node *node)
{
	return is_loading(node) || users_wait_holds_logins(node) ||
	       (node->has_gossip && is_cut_off(node));
}
