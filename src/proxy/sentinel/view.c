/* Fields come in Redis Sentinel's order, because some clients read them by position. Those about
 * Sentinel's own pings and about replication offsets have no counterpart here, and are 0. */
#include "sentinel/view.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "redirect/redirect.h"

/* For clients that display them: about how long silence and a whole failover may last. */
enum { DOWN_AFTER_MS = 2000, FAILOVER_TIMEOUT_MS = 3000, REPLICA_PRIORITY = 100 };

unsigned view_master(const struct topology *t)
{
	const bool is_known = t->routes.has_primary && gossippage_is_recent(t->page, proxy.mono_ms);
	return is_known ? t->routes.primary[0] : ROUTE_NONE;
}

bool view_lists(const struct topology *t, unsigned node, enum instance_role role)
{
	const struct mesh_endpoint *e = &t->routes.node[node].endpoint;
	if (node != 0 && e->host[0] == '\0')
		return false;
	return role == INSTANCE_SENTINEL ? node != 0 && e->sentinel_port != 0
					 : node != t->routes.primary[0];
}

unsigned view_count(const struct topology *t, enum instance_role role)
{
	unsigned count = 0;
	for (unsigned node = 0; node < t->routes.node_count; node++)
		count += view_lists(t, node, role);
	return count;
}

bool view_is_down(const struct topology *t, unsigned node, enum instance_role role)
{
	const struct route_node *n = &t->routes.node[node];
	return !n->is_up || (role == INSTANCE_REPLICA && partset_is_empty(&n->serves));
}

struct instance view_instance(const struct topology *t, unsigned node, enum instance_role role,
			      const struct client *c)
{
	const struct caller caller = redirect_caller(c);
	const struct mesh_endpoint e = topology_endpoint(t, node, &caller);
	struct instance i = {
		.port = role == INSTANCE_SENTINEL ? e.sentinel_port : caller_port(&caller, &e),
		.run_id = cluster_id_of(t, role == INSTANCE_SENTINEL ? "sentinel" : "node", node),
		.is_down = view_is_down(t, node, role),
	};
	const char *preferred = topology_preferred_host(t, &e);
	snprintf(i.host, sizeof(i.host), "%s", preferred[0] != '\0' ? preferred : e.host);
	if (role == INSTANCE_REPLICA)
		snprintf(i.name, sizeof(i.name), strchr(i.host, ':') ? "[%s]:%u" : "%s:%u", i.host,
			 i.port);
	else
		snprintf(i.name, sizeof(i.name), "%s",
			 role == INSTANCE_MASTER ? t->settings->cluster_name : i.run_id.text);
	return i;
}

const char *view_role_name(enum instance_role role)
{
	static const char *const names[] = { "master", "slave", "sentinel" };
	return names[role];
}

unsigned view_quorum(unsigned *ret_heard)
{
	static struct gossip_status status;
	const bool is_current = gossippage_status(proxy.gossip, proxy.mono_ms, &status);
	*ret_heard = is_current ? status.mesh.primary.heard : 0;
	return status.mesh.primary.quorum;
}

struct fields {
	struct buf body;
	size_t count;
};

static void put_text(struct fields *f, const char *name, const char *value)
{
	resp_write_bulk_str(&f->body, name);
	resp_write_bulk_str(&f->body, value);
	f->count++;
}

static void put_number(struct fields *f, const char *name, uint64_t value)
{
	resp_write_bulk_str(&f->body, name);
	resp_write_bulk_int(&f->body, (int64_t)value);
	f->count++;
}

static void put_common(struct fields *f, const struct instance *i, enum instance_role role)
{
	char flags[64];
	snprintf(flags, sizeof(flags), i->is_down ? "s_down,%s,disconnected" : "%s",
		 view_role_name(role));
	put_text(f, "name", i->name);
	put_text(f, "ip", i->host);
	put_number(f, "port", i->port);
	put_text(f, "runid", i->run_id.text);
	put_text(f, "flags", flags);
	put_number(f, "link-pending-commands", 0);
	put_number(f, "link-refcount", 1);
	put_number(f, "last-ping-sent", 0);
	put_number(f, "last-ok-ping-reply", 0);
	put_number(f, "last-ping-reply", 0);
	if (i->is_down)
		put_number(f, "s-down-time", 0);
	put_number(f, "down-after-milliseconds", DOWN_AFTER_MS);
	if (role == INSTANCE_SENTINEL)
		return;
	put_number(f, "info-refresh", 0);
	put_text(f, "role-reported", view_role_name(role));
	put_number(f, "role-reported-time", 0);
}

static void put_master(struct fields *f, const struct topology *t)
{
	unsigned heard;
	put_number(f, "config-epoch", t->routes.term[0]);
	put_number(f, "num-slaves", view_count(t, INSTANCE_REPLICA));
	put_number(f, "num-other-sentinels", view_count(t, INSTANCE_SENTINEL));
	put_number(f, "quorum", view_quorum(&heard));
	put_number(f, "failover-timeout", FAILOVER_TIMEOUT_MS);
	put_number(f, "parallel-syncs", view_count(t, INSTANCE_REPLICA));
}

static void put_replica(struct fields *f, const struct topology *t, const struct instance *replica,
			const struct client *c)
{
	const unsigned node = view_master(t);
	struct instance master = { .host = "?" };
	if (node != ROUTE_NONE)
		master = view_instance(t, node, INSTANCE_MASTER, c);
	put_number(f, "master-link-down-time", 0);
	put_text(f, "master-link-status", node != ROUTE_NONE && !replica->is_down ? "ok" : "err");
	put_text(f, "master-host", master.host);
	put_number(f, "master-port", master.port);
	put_number(f, "slave-priority", REPLICA_PRIORITY);
	put_number(f, "slave-repl-offset", 0);
	put_number(f, "replica-announced", 1);
}

void view_write(struct buf *out, const struct topology *t, unsigned node, enum instance_role role,
		const struct client *c)
{
	const struct instance i = view_instance(t, node, role, c);
	struct fields f = { 0 };
	put_common(&f, &i, role);
	if (role == INSTANCE_MASTER) {
		put_master(&f, t);
	} else if (role == INSTANCE_REPLICA) {
		put_replica(&f, t, &i, c);
	} else {
		put_number(&f, "last-hello-message", 0);
		put_text(&f, "voted-leader", "?");
		put_number(&f, "voted-leader-epoch", 0);
	}
	resp_write_map_head(out, c->resp, f.count);
	buf_append(out, f.body.data, f.body.len);
	buf_free(&f.body);
}
