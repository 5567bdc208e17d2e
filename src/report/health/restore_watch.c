/* No node can tell by itself whether --empty is safe, because the members are restored one by one.
 * So each that was restored without data says so in its profile, and looks at the others' once all
 * members are up. It looks only once: later moves can give any partition to such nodes alone. */
#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/config/members.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/mesh/page.h"

#include "report-local.h"

#define MISSING_FORMAT \
	"the keys of %u partitions are missing, all their nodes were restored with --empty"
#define MISSING_ADVICE \
	"restore the cluster again with more archives, or restart this node to accept that"

static bool has_looked;
static unsigned missing;

static bool has_archive(uint32_t node_id)
{
	unsigned flags = 0;

	return profile_flags(node_id, &flags) && !(flags & PROFILE_RESTORED_EMPTY);
}

/* Returns false if it is too early to tell. */
static bool find_restored(const struct node *node, struct partset *ret)
{
	static struct gossip_status status;
	static struct mesh_routes routes;
	const struct mesh_status *mesh = &status.mesh;
	const bool has_all_keys = cluster_mode(&node->settings).has_all_keys;
	unsigned flags;

	if (!gossippage_status(node->gossip_page, clock_mono_ms(), &status) ||
	    mesh->catch_up != MESH_CAUGHT_UP)
		return false;
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		if (p->state != MESH_PEER_ONLINE || !profile_flags(p->node_id, &flags))
			return false;
		if (has_all_keys && has_archive(p->node_id))
			*ret = partset_all();
	}
	if (has_all_keys)
		return true;
	if (gossippage_routes(node->gossip_page, &routes) == 0 ||
	    routes.node_count < mesh->members || mesh->placement.unavailable > 0)
		return false;
	for (unsigned i = 1; i < routes.node_count; i++) {
		if (!routes.node[i].is_up)
			return false;
		if (has_archive(routes.node[i].node_id))
			partset_join(ret, &routes.node[i].receives);
	}
	return true;
}

void restore_watch_tick(const struct node *node)
{
	struct partset restored = { 0 };

	if (!restore_was_empty() || has_looked || !find_restored(node, &restored))
		return;
	has_looked = true;
	missing = BH_PARTITIONS - partset_count(&restored);
	if (missing > 0)
		log_warn(MISSING_FORMAT "; " MISSING_ADVICE, missing);
}

void restore_watch_check_health(const struct node *node, struct health *h)
{
	(void)node;
	if (missing > 0)
		health_add(h, HEALTH_RESTORE_INCOMPLETE, MISSING_ADVICE, MISSING_FORMAT, missing);
}
