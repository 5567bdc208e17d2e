/* Tells the mesh about the rest of the node, for `writers = primary`: whether it is stopping, and
 * what the proxies say in their pages. */
#include <stdio.h>

#include "bulkhead/base/log.h"
#include "gossip.h"

enum { PROXY_PATIENCE_MS = 3000 }; /* far more than a proxy takes to restart */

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
	for (unsigned i = 0; i < g->proxies; i++)
		g->failover_request[i] = g->proxypages[i]->failover_request;
}

/* As in Redis, FAILOVER has already answered, so only the log can say that it has failed. */
static void run_failover(struct gossip *g, unsigned node_id)
{
	char id[16];
	struct buf out = { 0 };
	const struct mesh_command command = { .words = node_id != 0 ? 3 : 1,
					      .word = { "failover", "--to", id },
					      .is_first = true,
					      .out = &out };
	snprintf(id, sizeof(id), "%u", node_id);
	if (mesh_command(g->mesh, &command) != MESH_PENDING && out.len > 0)
		log_warn("FAILOVER: %.*s", (int)out.len - 1, out.data);
	buf_free(&out);
}

void host_report(struct gossip *g)
{
	const uint64_t now_ms = g->now.mono_us / 1000;
	struct mesh_host host = { .is_stopping = g->clock->shutdown.is_final,
				  .drained_version = g->routes_version };
	host.is_restarting = g->is_stopping && !host.is_stopping;
	host.has_no_proxy = true;
	for (unsigned i = 0; i < g->proxies; i++) {
		const struct proxypage *page = g->proxypages[i];
		const uint64_t request = page->failover_request;
		bool runs = page->alive_ms + PROXY_PATIENCE_MS > now_ms &&
			    !(g->is_stopping && host.is_stopping);
		host.has_no_proxy &= !runs;
		if (runs && page->routes_drained != g->page->routes_version)
			host.drained_version = 0;
		if (request != g->failover_request[i] && request != 0)
			run_failover(g, (uint16_t)request);
		g->failover_request[i] = request;
	}
	mesh_set_host(g->mesh, &host);
}
