#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/mesh/page.h"

#include "jobs-local.h"

enum { PAUSE_MAX_MS = 10000 }; /* as long as peers wait for a planned restart of gossip */

enum primary { PRIMARY_UNKNOWN, PRIMARY_HERE, PRIMARY_ELSEWHERE };

/* A standalone node is its own primary, unless it follows a Redis. */
static enum primary find_primary(const struct node *node)
{
	static struct mesh_routes routes;
	const struct gossippage *page = node->gossip_page;
	const struct partset all = partset_all();

	if (!node->has_gossip)
		return node->settings.replicaof[0] == '\0' ? PRIMARY_HERE : PRIMARY_ELSEWHERE;
	const bool has_lease = gossippage_has_lease(page, clock_mono_ms());

	if (gossippage_routes(page, &routes) == 0 || !routes.has_primary ||
	    routes.primary[0] == ROUTE_NONE)
		return PRIMARY_UNKNOWN;
	/* In strong mode a replica has no lease. */
	if (routes.primary[0] != 0 && (has_lease || cluster_mode(&node->settings).has_consensus))
		return PRIMARY_ELSEWHERE;
	if (!has_lease)
		return PRIMARY_UNKNOWN;
	if (!cluster_mode(&node->settings).has_cluster_protocol && routes.handover != NO_HANDOVER)
		return PRIMARY_HERE; /* the handover may fail */
	return partset_includes(&routes.writable, &all) ? PRIMARY_HERE : PRIMARY_UNKNOWN;
}

const char *sole_primary_role(const struct node *node)
{
	const enum primary primary = find_primary(node);
	struct gossip_status status;
	const struct mesh_primary_status *mesh = &status.mesh.primary;

	if (primary == PRIMARY_HERE)
		return "primary";
	if (!node->has_gossip)
		return "replica";
	if (!gossippage_status(node->gossip_page, clock_mono_ms(), &status))
		return "unknown";
	if (!mesh->has_primary)
		return "one of several writers";
	if (mesh->own.partitions > 0 && mesh->own.partitions < BH_PARTITIONS)
		return "primary of some partitions";
	return primary == PRIMARY_ELSEWHERE ? "replica" : "unknown";
}

void sole_primary_begin_pause(const struct node *node)
{
	if (find_primary(node) == PRIMARY_HERE)
		node->clock_page->start.primary_until_ms = clock_mono_ms() + PAUSE_MAX_MS;
}

bool sole_primary_check(const struct node *node, bool is_ready)
{
	struct clockpage *page = node->clock_page;
	const enum primary primary = find_primary(node);
	const bool is_serving = is_ready && primary == PRIMARY_HERE;
	const bool is_back =
		is_serving && roles_are_serving(node) && roles_are(node, ROLE_GOSSIP, SLOT_UP);

	if (is_back || primary == PRIMARY_ELSEWHERE ||
	    (is_shutting_down(node) && !node->upgrade.is_stopping))
		page->start.primary_until_ms = 0;
	return is_serving || clock_mono_ms() < page->start.primary_until_ms;
}
