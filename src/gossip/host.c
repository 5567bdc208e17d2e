/* Tells the mesh about the rest of the node: whether it is stopping, and what the proxies say in
 * their pages. */
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/ipc/reshard.h"
#include "bulkhead/mesh/barrier.h"
#include "bulkhead/mesh/messages.h"
#include "gossip.h"

enum { PROXY_PATIENCE_MS = 3000 }; /* far more than a proxy takes to restart */

static struct control_reshard detach_order;
static bool is_echo_due;

struct partset host_writable(const struct gossip *g)
{
	const uint64_t version = g->page->routes_version;
	const struct mesh_routes *routes = &g->page->routes[version & 1];
	if (version == 0)
		return g->clock->expects_primary ? (struct partset){ 0 } : partset_all();
	return routes->has_primary ? routes->writable : partset_all();
}

void host_start(struct gossip *g)
{
	const uint64_t now_ms = clock_mono_ms();
	/* New shards refuse writes under the old routes. Without a lease the proxies hold them. */
	if (g->clock->is_resharding && gossippage_has_lease(g->page, now_ms))
		g->page->lease_ms = now_ms;
	for (unsigned i = 0; i < g->proxies; i++)
		g->failover_order[i] = g->proxypages[i]->failover_order;
}

/* The client has its reply already, so only the log can say that this has failed. */
static void ask_for_handover(struct gossip *g)
{
	struct buf out = { 0 };
	const struct mesh_command command = {
		.words = 1, .word = { "failover" }, .is_first = true, .out = &out
	};
	if (mesh_command(g->mesh, &command) != MESH_PENDING && out.len > 0)
		log_warn("SENTINEL FAILOVER: %.*s", (int)out.len - 1, out.data);
	buf_free(&out);
}

static void run_order(struct gossip *g, uint64_t order, uint64_t timeout_ms)
{
	const enum failover_order kind = (uint16_t)(order >> 16);
	if (kind == ORDER_SENTINEL_FAILOVER)
		ask_for_handover(g);
	else if (kind == ORDER_FAILOVER_ABORT)
		mesh_abort_failover(g->mesh);
	else
		mesh_begin_failover(g->mesh, (uint16_t)order, timeout_ms,
				    kind == ORDER_FAILOVER_FORCE);
}

/* Returns true if a client has sent a command lately, or waits for a write. */
static bool has_readers(struct gossip *g)
{
	enum { LATELY_US = 2 * 1000 * 1000 };
	uint64_t commands = 0, listeners = 0;
	for (unsigned i = 0; i < g->proxies; i++) {
		const struct proxy_stats *s = &g->proxypages[i]->stats;
		commands += s->commands_processed;
		listeners += s->blocked_clients + s->pubsub_clients + s->tracking_clients +
			     s->monitor_clients;
	}
	if (commands != g->commands)
		g->commanded_us = g->now.mono_us;
	g->commands = commands;
	return listeners > 0 || g->now.mono_us < g->commanded_us + LATELY_US;
}

void host_report(struct gossip *g)
{
	const uint64_t now_ms = g->now.mono_us / 1000;
	struct mesh_host host = { .is_stopping = g->clock->shutdown.is_final,
				  .stop_by_us = g->clock->shutdown.until_ms * 1000,
				  .drained_version = g->routes_version };
	host.is_restarting = g->is_stopping && !host.is_stopping;
	host.wants_to_stop = g->clock->shutdown.is_waiting;
	host.has_no_proxy = true;
	host.users_changed_us = g->clock->users_changed_us;
	host.cannot_search = g->clock->cannot_search;
	host.has_no_readers = !has_readers(g);
	host.awaits_acks = g->has_bell_rung || g->is_stopping || g->clock->shutdown.is_waiting;
	host.awaits_acks |= g->clock->is_resharding;
	for (unsigned i = 0; i < g->proxies; i++) {
		const struct proxypage *page = g->proxypages[i];
		const uint64_t order = page->failover_order;
		bool runs = page->alive_ms + PROXY_PATIENCE_MS > now_ms &&
			    !(g->is_stopping && host.is_stopping);
		host.has_no_proxy &= !runs;
		host.awaits_acks |= page->peer_waits != 0;
		host.awaits_disks |= page->peer_disk_waits != 0;
		mesh_want_barrier(g->mesh, MIN(page->barrier_wanted_us, g->now.mono_us));
		if (runs && page->routes_drained != g->page->routes_version)
			host.drained_version = 0;
		if (order != g->failover_order[i] && order != 0)
			run_order(g, order, page->failover_timeout_ms);
		g->failover_order[i] = order;
		host.failover_orders += order;
	}
	mesh_set_host(g->mesh, &host);
	mesh_set_paused(g->mesh, g->clock->is_resharding);
}

void host_detach(struct gossip *g, const struct control_message *msg)
{
	detach_order = *(const struct control_reshard *)(const void *)msg->payload;
	is_echo_due = true;
	mesh_hold_messages(g->mesh);
}

void host_confirm_detach(const struct gossip *g)
{
	if (is_echo_due && mesh_has_settled_messages(g->mesh))
		is_echo_due = control_send(PROCFD_CONTROL, g->generation, CONTROL_RESHARD,
					   &detach_order, sizeof(detach_order), NULL, 0, -1) != 0;
}
