/* Fields come in Redis Sentinel's order, because some clients read them by position. The times of
 * pings are those of the last input from the node. */
#include "sentinel/sentinel.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "redirect/redirect.h"
#include "session/session.h"

/* For clients that display it: about how long a failover takes once the failure is detected. */
enum { ELECTION_MS = 1000 };

static unsigned last_master_id;
static struct gossip_status status;
static struct buf former_names; /* terminated strings, and then an empty one */
static const char *former_name; /* in the view; NULL: the present name is */

void view_set_former_names(const char *lines, size_t len)
{
	for (size_t i = 0; i < len; i++)
		buf_append(&former_names, lines[i] == '\n' ? "" : &lines[i], 1);
	buf_append(&former_names, "", 1);
}

bool view_next_name(void)
{
	const char *next = former_name ? strchr(former_name, '\0') + 1 : former_names.data;
	former_name = next && next[0] && !proxy.settings.sentinel_master_name[0] ? next : NULL;
	return former_name != NULL;
}

const char *view_name(void)
{
	const struct settings *s = &proxy.settings;
	if (former_name)
		return former_name;
	return s->sentinel_master_name[0] != '\0' ? s->sentinel_master_name : s->cluster_name;
}

/* Returns the node's row in a fresh copy of the status; NULL for this node. */
static const struct mesh_peer_status *status_of(const struct topology *t, unsigned node)
{
	(void)gossippage_status(t->page, proxy.mono_ms, &status);
	return gossip_status_member(&status, t->routes.node[node].node_id);
}

unsigned view_master(const struct topology *t)
{
	const bool is_known = t->routes.has_primary && gossippage_is_recent(t->page, proxy.mono_ms);
	return is_known ? t->routes.primary[0] : ROUTE_NONE;
}

void view_note_master(const struct topology *t)
{
	if (view_master(t) != ROUTE_NONE)
		last_master_id = t->routes.node[t->routes.primary[0]].node_id;
}

unsigned view_last_master(const struct topology *t)
{
	const unsigned master = view_master(t);
	if (master != ROUTE_NONE || !t->routes.has_primary)
		return master;
	for (unsigned node = 1; node < t->routes.node_count; node++) {
		const struct route_node *n = &t->routes.node[node];
		/* One that is connected has stepped down, or is cut off along with this node. */
		if (n->node_id == last_master_id && n->endpoint.host[0] != '\0' &&
		    !gossip_peer_is_connected(status_of(t, node)))
			return node;
	}
	return ROUTE_NONE;
}

unsigned view_master_for(struct client *c, const struct topology *t)
{
	const unsigned node = view_last_master(t);
	if (node == ROUTE_NONE)
		client_end(c);
	return node;
}

bool view_lists(const struct topology *t, unsigned node, enum instance_role role)
{
	const struct mesh_endpoint *e = &t->routes.node[node].endpoint;
	if (node != 0 && e->host[0] == '\0')
		return false;
	if (role == INSTANCE_SENTINEL)
		return node != 0 && e->sentinel_port != 0;
	const unsigned master =
		t->routes.primary[0] != ROUTE_NONE ? t->routes.primary[0] : view_last_master(t);
	return node != master && !t->routes.node[node].is_hidden;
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
	if (role == INSTANCE_MASTER)
		return node != view_master(t);
	return !n->is_up || (role == INSTANCE_REPLICA && partset_count(&n->serves) < BH_PARTITIONS);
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
			 role == INSTANCE_MASTER ? view_name() : i.run_id.text);
	return i;
}

const char *view_role_name(enum instance_role role)
{
	static const char *const names[] = { "master", "slave", "sentinel" };
	return names[role];
}

unsigned view_quorum(unsigned *ret_heard)
{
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

static void put_common(struct fields *f, const struct instance *i, enum instance_role role,
		       uint64_t silent_ms)
{
	const uint64_t down_after_ms = (uint64_t)proxy.settings.down_after_ms;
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
	put_number(f, "last-ping-sent", i->is_down ? silent_ms : 0);
	put_number(f, "last-ok-ping-reply", silent_ms);
	put_number(f, "last-ping-reply", silent_ms);
	if (i->is_down)
		put_number(f, "s-down-time",
			   silent_ms > down_after_ms ? silent_ms - down_after_ms : 0);
	put_number(f, "down-after-milliseconds", down_after_ms);
	if (role == INSTANCE_SENTINEL)
		return;
	put_number(f, "info-refresh", silent_ms);
	put_text(f, "role-reported", view_role_name(role));
	const int64_t role_ms = gossip_age_ms(status.mesh.primary.sole.since_ms, proxy.now_ms);
	put_number(f, "role-reported-time", role_ms > 0 ? (uint64_t)role_ms : 0);
}

static void put_master(struct fields *f, const struct topology *t)
{
	unsigned heard;
	put_number(f, "config-epoch", t->routes.term[0]);
	put_number(f, "num-slaves", view_count(t, INSTANCE_REPLICA));
	put_number(f, "num-other-sentinels", view_count(t, INSTANCE_SENTINEL));
	put_number(f, "quorum", view_quorum(&heard));
	put_number(f, "failover-timeout", (uint64_t)proxy.settings.down_after_ms + ELECTION_MS);
	put_number(f, "parallel-syncs", view_count(t, INSTANCE_REPLICA));
}

static void put_replica(struct fields *f, const struct topology *t, unsigned node,
			const struct client *c)
{
	const unsigned last = view_last_master(t);
	struct instance master = { .host = "?", .is_down = true };
	if (last != ROUTE_NONE)
		master = view_instance(t, last, INSTANCE_MASTER, c);
	const bool is_linked = !master.is_down && !view_is_down(t, node, INSTANCE_REPLICA);
	const struct mesh_peer_status *peer = status_of(t, node);
	const uint64_t down_ms = master.is_down || peer == NULL ? status.mesh.primary.unreachable_ms
								: peer->silent_ms;
	put_number(f, "master-link-down-time", is_linked ? 0 : down_ms);
	put_text(f, "master-link-status", is_linked ? "ok" : "err");
	put_text(f, "master-host", master.host);
	put_number(f, "master-port", master.port);
	put_number(f, "slave-priority", t->routes.node[node].priority);
	if (node == 0)
		put_number(f, "slave-repl-offset", status.mesh.offset.value);
	else
		put_number(f, "slave-repl-offset", peer != NULL ? peer->offset : 0);
	put_number(f, "replica-announced", 1); /* others are not listed */
}

void view_write(struct buf *out, const struct topology *t, unsigned node, enum instance_role role,
		const struct client *c)
{
	const struct instance i = view_instance(t, node, role, c);
	struct fields f = { 0 };
	const struct mesh_peer_status *peer = status_of(t, node);
	const uint64_t silent_ms = peer != NULL ? peer->silent_ms : 0;
	put_common(&f, &i, role, silent_ms);
	if (role == INSTANCE_MASTER) {
		put_master(&f, t);
	} else if (role == INSTANCE_REPLICA) {
		put_replica(&f, t, node, c);
	} else {
		put_number(&f, "last-hello-message", silent_ms);
		put_text(&f, "voted-leader", "?");
		put_number(&f, "voted-leader-epoch", 0);
	}
	resp_write_map_head(out, c->resp, f.count);
	buf_append(out, f.body.data, f.body.len);
	buf_free(&f.body);
}
