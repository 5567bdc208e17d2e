/* FAILOVER, and ROLE on a cluster member (docs/cluster/FAILOVER.md). */
#include "commands/commands.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/info/replication.h"
#include "bulkhead/resp/writer.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "report/report.h"

static void write_replica(const struct topology *t, const struct replica_row *row,
			  const struct caller *caller, struct buf *out)
{
	resp_write_array_head(out, 3);
	if (row->node != 0) {
		const struct mesh_endpoint e = topology_endpoint(t, row->node, caller);
		resp_write_bulk_str(out, e.host);
		resp_write_bulk_int(out, caller_port(caller, &e));
	} else {
		resp_write_bulk_str(out, row->host);
		resp_write_bulk_int(out, row->port);
	}
	resp_write_bulk_int(out, (int64_t)row->offset);
}

void failover_write_role(const struct client *c, struct buf *out)
{
	static const char *const states[] = { [MASTER_LINK_DOWN] = "connect",
					      [MASTER_LINK_SYNCING] = "sync",
					      [MASTER_LINK_UP] = "connected" };
	const struct topology *t = redirect_topology();
	const struct member_replication *r = member_replication(stats_view());
	const struct caller caller = redirect_caller(c);
	if (!r->is_replica) {
		resp_write_array_head(out, 3);
		resp_write_bulk_str(out, "master");
		resp_write_int(out, (int64_t)r->offset);
		resp_write_array_head(out, r->count);
		for (unsigned i = 0; i < r->count; i++)
			write_replica(t, &r->replica[i], &caller, out);
		return;
	}
	struct mesh_endpoint e = { .host = "?" };
	if (r->master != NULL)
		e = topology_endpoint(t, t->routes.primary[0], &caller);
	resp_write_array_head(out, 5);
	resp_write_bulk_str(out, "slave");
	resp_write_bulk_str(out, e.host);
	resp_write_int(out, caller_port(&caller, &e));
	resp_write_bulk_str(out, states[r->link]);
	resp_write_int(out, r->link == MASTER_LINK_UP ? (int64_t)r->offset : -1);
}

struct order {
	const struct arg *host; /* NULL: any replica */
	int64_t port, timeout_ms;
	bool is_forced, aborts;
};

static const char *parse(uint32_t argc, const struct arg *argv, struct order *o)
{
	for (uint32_t i = 1; i < argc; i++) {
		if (arg_is(&argv[i], "timeout") && i + 1 < argc && o->timeout_ms == 0) {
			if (!arg_int(&argv[++i], INT64_MIN, INT64_MAX, &o->timeout_ms))
				return "ERR value is not an integer or out of range";
			if (o->timeout_ms <= 0)
				return "ERR FAILOVER timeout must be greater than 0";
		} else if (arg_is(&argv[i], "to") && i + 2 < argc && o->host == NULL) {
			o->host = &argv[++i];
			if (!arg_int(&argv[++i], INT64_MIN, INT64_MAX, &o->port))
				return "ERR value is not an integer or out of range";
		} else if (arg_is(&argv[i], "force") && !o->is_forced) {
			o->is_forced = true;
		} else if (arg_is(&argv[i], "abort") && argc == 2) {
			o->aborts = true;
		} else {
			return "ERR syntax error";
		}
	}
	return NULL;
}

static bool has_address(const struct mesh_endpoint *e, const struct order *o)
{
	return o->host->len > 0 && (arg_is(o->host, e->host) || arg_is(o->host, e->hostname)) &&
	       o->port != 0 && (o->port == e->port || o->port == e->tls_port);
}

/* Returns the id of the first replica that is up and fits the order, or 0. */
static unsigned find_replica(const struct client *c, const struct order *o)
{
	const struct topology *t = redirect_topology();
	const struct caller caller = redirect_caller(c);
	for (unsigned node = 1; node < t->routes.node_count; node++) {
		const struct mesh_endpoint e = topology_endpoint(t, node, &caller);
		bool fits =
			o->host != NULL ? has_address(&e, o) : t->routes.node[node].priority != 0;
		if (fits && !partset_is_empty(&t->routes.node[node].serves))
			return t->routes.node[node].node_id;
	}
	return 0;
}

static const char *refusal(const struct client *c, const struct order *o)
{
	const struct mesh_routes *routes = primary_roles();
	if (cluster_mode(&proxy.settings).has_cluster_protocol)
		return "ERR FAILOVER not allowed in cluster mode; "
		       "use 'bulkheadctl cluster failover'";
	const bool is_in_progress =
		routes != NULL && routes_show_failover(routes, proxy.pages, proxy.page_count);
	if (o->aborts)
		return is_in_progress ? NULL : "ERR No failover in progress.";
	if (is_in_progress)
		return "ERR FAILOVER already in progress.";
	if (routes == NULL)
		return proxy.gossip != NULL ? "ERR FAILOVER requires writers = primary."
					    : "ERR FAILOVER requires connected replicas.";
	if (routes->primary[0] != 0)
		return "ERR FAILOVER is not valid when server is a replica.";
	if (o->is_forced && (o->timeout_ms == 0 || o->host == NULL))
		return "ERR FAILOVER with force option requires both a timeout and target HOST and "
		       "IP.";
	if (find_replica(c, o) != 0)
		return NULL;
	return o->host ? "ERR FAILOVER target HOST and PORT is not a replica."
		       : "ERR FAILOVER requires connected replicas.";
}

void proxy_failover(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct order o = { 0 };
	const char *error = parse(argc, argv, &o);
	if (error == NULL)
		error = refusal(c, &o);
	if (error != NULL) {
		client_error(c, error);
		return;
	}
	if (o.aborts)
		primary_order(ORDER_FAILOVER_ABORT, 0, 0);
	else
		primary_order(o.is_forced ? ORDER_FAILOVER_FORCE : ORDER_FAILOVER,
			      o.host ? find_replica(c, &o) : 0,
			      o.timeout_ms != 0 ? (uint64_t)o.timeout_ms : UINT64_MAX);
	reply_ok(c);
}
