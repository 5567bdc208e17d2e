/* The parts of the figures table that only the supervisor knows. A corrupt page gives wrong
 * figures and nothing worse. */
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/supervisor/cgroup.h"

#include "report-local.h"

/* ---- sources ---- */

const char *node_state(const struct node *node)
{
	if (is_shutting_down(node))
		return "stopping";
	if (!node->was_ready)
		return "starting";
	return gossip_catch_up(node) == MESH_SYNCING ? "syncing" : "ready";
}

static bool is_any_up(const struct node *node, enum role role)
{
	struct role_status slot;

	roles_each(slot, i, node)
	{
		if (slot.role == role && slot_report_is_up(node, &slot))
			return true;
	}
	return false;
}

static int64_t tls_expiry_s(const struct node *node)
{
	for (uint32_t i = node->proxies; i-- > 0;) {
		if (role_status(node, ROLE_PROXY, i).state == SLOT_UP)
			return node->proxy_page[i]->tls_expiry_s;
	}
	return 0;
}

/* ---- the parts of the table ---- */

static void figures_of_supervisor(const struct node *node, const struct health *health,
				  struct figures *list)
{
	struct figure_group group = { .list = list, .is_shown = true };
	const bool is_ready = strcmp(node_state(node), "ready") == 0 &&
			      is_any_up(node, ROLE_PROXY) && is_any_up(node, ROLE_WORKER);

#define SUPERVISOR_FIGURES
#include "bulkhead/info/figures.def"
#undef SUPERVISOR_FIGURES
}

void reading_take(const struct node *node, struct reading *ret)
{
	struct proxy_stats *sum = &ret->totals.proxy;

	ret->view = (struct node_view){ .settings = &node->settings,
					.clock = node->clock_page,
					.search = node->has_search ? node->search_page : NULL,
					.proxies = node->proxy_page,
					.rates = &node->proxy_page[0]->rates,
					.shard_count = node->shards,
					.proxy_count = node->proxies };
	for (uint32_t i = 0; i < node->shards; i++)
		ret->view.shards[i] = node_shard_page(node, i);
	totals_sum(&ret->view, &ret->totals);
	/* A dead proxy's page keeps its last figures. */
	for (uint32_t i = 0; i < node->proxies; i++) {
		if (role_status(node, ROLE_PROXY, i).pid != 0)
			continue;
		sum->connected_clients -= node->proxy_page[i]->stats.connected_clients;
		sum->blocked_clients -= node->proxy_page[i]->stats.blocked_clients;
	}
	health_evaluate(node, &ret->health);
	figures_of_node(&ret->view, &ret->totals, INFO_ALL_SECTIONS, &ret->figures);
	figures_of_supervisor(node, &ret->health, &ret->figures);
}

void figures_of_process(const struct node *node, const struct role_status *slot,
			struct figures *ret)
{
	static char note[SLOT_REASON_MAX];
	struct figure_group group = figures_begin(ret);
	const struct work work = work_of(node, slot->role, slot->index);
	const bool is_worker = slot->role == ROLE_WORKER;

	slot_report_note(node, slot, note, sizeof(note));
#define PROCESS_FIGURES
#include "bulkhead/info/figures.def"
#undef PROCESS_FIGURES
}
