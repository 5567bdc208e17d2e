/* The supervisor's steps in the pause of a reshard (struct shard_hooks). */
#include "bulkhead/base/colocate.h"
#include "bulkhead/config/changes.h"

#include "control/control-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"

static bool prepare(const struct node *node, uint32_t shards)
{
	if (shards == 0)
		spawn_drop_standbys();
	return shards == 0 || spawn_standbys(supervisor_of(node), shards);
}

static void stop(const struct node *node, bool is_now)
{
	struct slot *slot;

	if (!is_now)
		saved_indexes_ask(supervisor_of(node), SAVE_FOR_RESHARD);
	slots_each(slot, i, supervisor_of(node))
	{
		if (slot->role != ROLE_PROXY && (!is_now || slot->policy.state == SLOT_DRAINING))
			slot_event(slot, is_now ? SLOT_SHUTDOWN_NOW : SLOT_SHUTDOWN);
	}
}

/* Their proxies died after they had detached, so they hold no request. */
static void drop_dead_links(struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.proxies; i++) {
		for (uint32_t g = 0; g < BH_RING_GENERATIONS; g++) {
			if (sup->segments.proxy[i].requests[g].is_dead)
				segments_drop_requests(sup, i, &sup->segments.proxy[i].requests[g]);
		}
	}
}

static void replace(const struct node *node, struct shard_set *set, const char *rule)
{
	struct supervisor *sup = supervisor_of(node);

	roles_renew_workers(sup, set->count);
	shard_set_exchange(sup, set);
	nodepage_settle_shards(node, true);
	drop_dead_links(sup);
	segments_unmap_shard_pages();
	sup->node.shard_swaps++;
	colocate_use(rule);
	settings_sync_set_shards(rule);
}

static void attach(const struct node *node)
{
	struct slot *proxies = supervisor_of(node)->proxy;

	for (struct slot *proxy = proxies; proxy < proxies + node->proxies; proxy++) {
		if (!proxy->is_granted)
			continue;
		segments_send_shards(proxy);
		handshake_send_shard_states(proxy);
	}
}

static void start(const struct node *node)
{
	struct slot *slot;

	slots_each(slot, i, supervisor_of(node))
	{
		if (slot->role == ROLE_PROXY || slot->role == ROLE_SEARCH)
			continue;
		policy_init(&slot->policy);
		slot_event(slot, SLOT_START);
	}
}

static void resume(const struct node *node)
{
	handshake_retry(node);
	search_reconcile(node); /* the pause does not wait for it to stop or start */
	settings_sync_continue();
	node_switched(node);
}

const struct shard_hooks shard_hooks = {
	prepare, shutdown_has_lagging_peer, stop, replace, attach, start, resume
};
