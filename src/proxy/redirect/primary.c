#include "redirect/redirect.h"

#include <poll.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/permission.h"
#include "holds.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "session/session.h"

#define ERR_PRIMARY_DOWN "CLUSTERDOWN The primary cannot serve this hash slot now"

enum {
	PATIENCE_MS = 3000,        /* longer than a failover after silence */
	STRONG_PATIENCE_MS = 2500, /* clients are promised an answer within 3 s */
	BALANCER_MS = 1000,        /* for a load balancer to notice that /primary has changed */
	ALIVE_EVERY_MS = 500,
};

static struct {
	uint64_t version; /* of the routes */
	bool has_lease;
	/* Their primary is this node, which cannot write them now, or they have none. */
	struct partset awaited;
	uint64_t awaited_since_ms;
	uint64_t wal_good_ms; /* when every shard's WAL last took writes */
	bool awaits_successor;
	uint64_t balancer_until_ms;
} state;

const struct mesh_routes *primary_roles(void)
{
	if (proxy.gossip == NULL || !cluster_mode(&proxy.settings).has_one_role)
		return NULL;
	const struct mesh_routes *routes = &redirect_topology()->routes;
	return routes->has_primary ? routes : NULL;
}

bool primary_is_elsewhere(void)
{
	const struct mesh_routes *routes = primary_roles();
	return proxy.settings.replicaof[0] || (routes != NULL && routes->primary[0] != 0);
}

void primary_note_role_told(struct client *c)
{
	c->flags &= ~(uint32_t)CLIENT_SAW_REPLICA;
	if (primary_is_elsewhere())
		c->flags |= CLIENT_SAW_REPLICA;
}

void primary_order(enum failover_order order, unsigned node_id, uint64_t timeout_ms)
{
	const uint64_t count = (proxy.page->failover_order >> 32) + 1;
	proxy.page->failover_timeout_ms = timeout_ms;
	proxy.page->failover_order = count << 32 | (uint64_t)order << 16 | node_id;
}

static uint64_t patience_ms(void)
{
	return cluster_mode(&proxy.settings).replies_need_majority ? STRONG_PATIENCE_MS
								   : PATIENCE_MS;
}

static void find_awaited(const struct topology *t)
{
	struct partset awaited =
		state.has_lease ? partset_without(t->primaries, &t->routes.writable) : t->primaries;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (t->routes.primary[p] == ROUTE_NONE)
			partset_add(&awaited, p);
	}
	if (!partset_includes(&state.awaited, &awaited))
		state.awaited_since_ms = proxy.mono_ms;
	state.awaited = awaited;
}

static const char *no_quorum(struct client *c, const struct command *cmd, uint32_t argc,
			     const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if ((c->flags & CLIENT_READS_REPLICAS) && !(cmd->flags & CMD_WRITE))
		return NULL;
	/* XREADGROUP has added its consumer. */
	return cmd->id == COMMAND_xreadgroup ? ERR_UNCERTAIN : strong_no_quorum();
}

/* Under strong consistency a client without a majority gets errors, but see reply/outage.c.
 * Those that only listen to a primary would not notice that messages and invalidations are over. */
static void release_waiting_clients(void)
{
	const bool closes_listeners = cluster_mode(&proxy.settings).has_cluster_protocol ||
				      (proxy.page->was_writer && proxy.page->has_led);
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		blocked_judge(c, no_quorum);
		if (closes_listeners && (c->pubsub != NULL || (c->flags & CLIENT_TRACKS)))
			client_end(c);
	}
}

/* Several Sentinel clients look for the new primary only when their connection ends. A command
 * that is held or blocked gets no reply, so that its client sends it there. */
static void disconnect_clients(uint64_t created_by_ms)
{
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (c->is_sentinel || c->user == &loader_user || (c->flags & CLIENT_TAKES_RDB) ||
		    c->created_ms > created_by_ms)
			continue;
		redirect_dismiss_importer(c);
		client_end(c);
	}
}

/* A client that has hung up while its command waited for a primary may have repeated it on another
 * node. So it must not run when this node takes over. */
static void end_departed_clients(void)
{
	list_each_safe (it, &proxy.parked[WAIT_FOR_REPLIES]) {
		struct client *c = list_container(it, struct client, waiting);
		struct pollfd socket = { .fd = c->fd, .events = POLLRDHUP };
		if (c->is_holding && poll(&socket, 1, 0) > 0)
			client_end(c);
	}
}

static bool has_sentinels(const struct mesh_routes *routes)
{
	for (unsigned node = 1; node < routes->node_count; node++) {
		if (routes->node[node].endpoint.sentinel_port != 0)
			return true;
	}
	return proxy.settings.sentinel_port != 0;
}

/* Returns true if a client that was told "replica" gains nothing from a new connection. One whose
 * write is waiting here already takes this node for the primary. A subscriber cannot write in
 * RESP2. The others are bulkheadctl and Redis replicas. */
static bool outlasts_promotion(const struct client *c)
{
	const struct command *held = c->is_holding ? c->last_command : NULL;
	if (held != NULL && ((held->flags & (CMD_WRITE | CMD_SCRIPT)) || held->id == COMMAND_exec))
		return true;
	return (c->resp == 2 && pubsub_is_on(c)) || c->is_unix ||
	       (c->flags & (CLIENT_IMPORTS | CLIENT_TAKES_RDB));
}

/* Redis Sentinel disconnects the clients of the replica that it promotes, and Sentinel clients may
 * rely on that to read the role again. StackExchange.Redis needs it without Sentinel too: it
 * ignores an announcement while it reacts to the loss of the old primary (ADR 263).
 *
 * Returns true if the clients need no announcement besides. */
static bool disconnect_misinformed(const struct topology *t)
{
	const bool is_expected = has_sentinels(&t->routes);
	bool has_ended_any = false;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		if (!(c->flags & CLIENT_SAW_REPLICA))
			continue;
		c->flags &= ~(uint32_t)CLIENT_SAW_REPLICA;
		if ((is_expected || strstr(c->lib_name, "SE.Redis") != NULL) &&
		    !outlasts_promotion(c)) {
			client_end(c);
			has_ended_any = true;
		}
	}
	return is_expected || has_ended_any;
}

static void review_role(const struct topology *t)
{
	const struct route_node *primary = routes_sole_primary(&t->routes);
	const bool needs_majority = cluster_mode(&proxy.settings).replies_need_majority;
	if (!t->routes.has_primary || primary == t->routes.node) {
		if (!proxy.page->was_writer)
			end_departed_clients();
		/* Never both: StackExchange.Redis would take the node for unresponsive if the
		 * connection ended during the check that the announcement starts. */
		if (!disconnect_misinformed(t) && !proxy.page->was_writer)
			messages_announce_role();
		proxy.page->was_writer = true;
		proxy.page->has_led = t->routes.has_primary;
	} else if (proxy.page->was_writer &&
		   (primary != NULL || (!t->routes.has_quorum && !needs_majority))) {
		proxy.page->was_writer = false;
		if (primary != NULL && proxy.page->has_led && proxy.settings.admin_port != 0)
			state.balancer_until_ms = proxy.mono_ms + BALANCER_MS;
		if (proxy.client_count > 0)
			log_info("this node is no longer the primary; closing its clients' "
				 "connections");
		disconnect_clients(UINT64_MAX);
	}
}

/* A successor can come and go without the routes ever naming it. */
static void review_losses(void)
{
	if (!written_has_untracked_loss())
		return;
	const uint64_t found_ms = written_take_untracked_loss();
	if (proxy.page->was_writer)
		disconnect_clients(found_ms);
}

static bool has_successor(const struct topology *t)
{
	for (unsigned node = 1; node < t->routes.node_count; node++) {
		const struct partset shared =
			partset_common(t->primaries, &t->routes.node[node].serves);
		if (t->routes.has_primary && !partset_is_empty(&shared))
			return true;
	}
	return false;
}

/* A primary whose WAL fails is about to hand over. Few clients repeat a command that got MISCONF,
 * so its writes wait for that. Gossip would notice too late for the very next command. */
static bool awaits_successor(const struct topology *t)
{
	unsigned shard = 0;
	while (shard < proxy.shard_count && log_words_refusal(&proxy.shards[shard].page->log) == 0)
		shard++;
	if (shard == proxy.shard_count)
		state.wal_good_ms = proxy.mono_ms;
	proxy.has_successor = proxy.mono_ms - state.wal_good_ms < patience_ms() && has_successor(t);
	return shard < proxy.shard_count && proxy.has_successor;
}

/* A reshard stops gossip and holds all commands. Peers wait for it, and so do the clients. */
static bool awaits_new_shards(void)
{
	return hold_is_on(HOLD_RESHARD) && proxy.mono_ms < proxy.clock->start.primary_until_ms;
}

/* Without strong consistency the node keeps its clients for as long as their writes wait, because
 * gossip may only be restarting. In cluster mode it refuses reads without a lease anyway. */
static bool is_gossip_silent(void)
{
	if (gossippage_is_recent(proxy.gossip, proxy.mono_ms) || awaits_new_shards())
		return false;
	return cluster_mode(&proxy.settings).replies_need_majority ||
	       (!cluster_mode(&proxy.settings).has_cluster_protocol &&
		!partset_is_empty(&state.awaited) &&
		proxy.mono_ms - state.awaited_since_ms >= PATIENCE_MS);
}

static bool lacks_majority(const struct topology *t)
{
	return cluster_mode(&proxy.settings).replies_need_majority && !t->routes.has_quorum;
}

/* Returns true if some partition has no primary that can serve it now. */
static bool awaits_primary(const struct topology *t)
{
	return !partset_is_empty(&state.awaited) || lacks_majority(t);
}

static bool is_replica(const struct topology *t)
{
	return cluster_mode(&proxy.settings).has_one_role && t->routes.primary[0] != 0;
}

static bool is_stalled(void)
{
	return cluster_mode(&proxy.settings).replies_need_majority && strong_is_stalled();
}

bool primary_step(void)
{
	/* A joining node does not know the mode yet, and takes no writes. Gossip publishes its
	 * first routes before it ends the sync, so they are read second. */
	const bool is_joining = !proxy.page->was_writer && shards_catch_up() == MESH_SYNCING;
	const struct topology *t = redirect_topology();
	if (proxy.mono_ms >= proxy.page->alive_ms + ALIVE_EVERY_MS)
		proxy.page->alive_ms = proxy.mono_ms;
	review_losses();
	if (!t->routes.has_primary && !proxy.has_primary) {
		proxy.page->was_writer = !is_joining;
		return false;
	}
	if (awaits_new_shards())
		state.awaited_since_ms = proxy.mono_ms;
	if (t->routes.abandoned_shards != 0)
		shards_check_deadlines();
	bool has_lease = gossippage_has_lease(proxy.gossip, proxy.mono_ms + GOSSIP_LEASE_MARGIN_MS);
	const bool awaits = awaits_successor(t);
	const bool has_changed = redirect_watch_gossip(is_gossip_silent());
	if (proxy.has_primary && t->version == state.version && has_lease == state.has_lease &&
	    awaits == state.awaits_successor && !has_changed)
		return false;
	state.awaits_successor = awaits;
	proxy.has_primary = t->routes.has_primary;
	state.version = t->version;
	proxy.page->routes_drained = 0; /* it outlasts an upgrade, which numbers the routes anew */
	state.has_lease = has_lease;
	find_awaited(t);
	hold_set(HOLD_FAILOVER, proxy.has_primary && t->routes.is_draining ? HELD_FOR_SHARDS : 0,
		 HOLD_UNTIL_ENDED);
	proxy.is_open = !t->routes.is_draining && !awaits && !awaits_primary(t) && !is_replica(t);
	if (lacks_majority(t))
		release_waiting_clients();
	if (cluster_mode(&proxy.settings).has_cluster_protocol)
		redirect_cron();
	else
		review_role(t);
	return true;
}

void primary_note_drained(void)
{
	proxy.page->routes_drained = state.version;
}

static bool uses_shards(const struct command *cmd)
{
	return cmd->where != RUN_PROXY || cmd->id == COMMAND_exec || (cmd->flags & CMD_WRITE);
}

static bool is_patient(const struct topology *t)
{
	if (t->routes.handover != NO_HANDOVER && state.has_lease)
		return true;
	return t->routes.has_quorum && proxy.mono_ms - state.awaited_since_ms < patience_ms();
}

static bool is_write(const struct client *c, const struct command *cmd)
{
	return (cmd->flags & CMD_WRITE) || (cmd->id == COMMAND_exec && transaction_has_write(c));
}

static bool may_write(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	return is_write(c, cmd) || scripts_may_write(cmd, argc, argv) ||
	       (cmd->id == COMMAND_exec && transaction_kind(c)->id == COMMAND_shard_exec);
}

/* `cmd` is not EXEC. A replica runs a script until it calls a write. */
static bool needs_primary(const struct client *c, const struct command *cmd)
{
	if (c->flags & CLIENT_READS_REPLICAS)
		return (cmd->flags & CMD_WRITE) || cmd->where == RUN_CHANNEL;
	return strong_covers(cmd);
}

/* What a command, or a whole transaction, needs from a primary. */
struct demand {
	const struct client *c;
	bool needs_primary, writes;
	struct partset awaited; /* its awaited partitions, if each has its own primary */
};

static void add_demand(const struct command *cmd, uint32_t argc, const struct arg *argv, void *arg)
{
	struct demand *d = arg;
	(void)argc;
	(void)argv;
	d->needs_primary |= needs_primary(d->c, cmd);
	d->writes |= (cmd->flags & CMD_WRITE) || cmd->where == RUN_CHANNEL;
}

static struct demand find_demand(const struct client *c, const struct command *cmd, uint32_t argc,
				 const struct arg *argv)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	struct demand d = { .c = c };
	if (!mode.has_one_role) {
		/* Reads count too: without the lease, another node may have taken writes. */
		d.awaited =
			partset_common(redirect_needs_primary(c, cmd, argc, argv), &state.awaited);
		d.needs_primary = !partset_is_empty(&d.awaited);
	} else if (!mode.reads_need_primary) {
		d.needs_primary = may_write(c, cmd, argc, argv);
		d.writes = is_write(c, cmd);
	} else if (cmd->id != COMMAND_exec) {
		add_demand(cmd, argc, argv, &d);
	} else if (c->transaction && !transaction_is_spoilt(c)) {
		transaction_each(c, add_demand, &d);
	}
	return d;
}

/* Returns the error for a command that needs a primary and does not wait for one. Returns NULL if a
 * later stage answers it. */
static const char *find_refusal(const struct topology *t, const struct demand *d,
				const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	if (!mode.has_one_role) /* redirect_command() answers for the other nodes' partitions */
		return partset_includes(&t->primaries, &d->awaited) ? ERR_PRIMARY_DOWN : NULL;
	if (!mode.reads_need_primary) /* a script runs until it calls a write */
		return d->writes ? ERR_READ_ONLY_REPLICA : NULL;
	if (awaits_primary(t) || !is_replica(t)) /* there is no other node to name */
		return strong_no_quorum();
	if (proxy.may_redirect && redirect_has_slot(d->c, cmd, argc, argv)) /* it gets MOVED */
		return NULL;
	/* A cluster client that only searches would not find the new primary otherwise. */
	if (proxy.may_redirect && (cmd->acl & ACL_SEARCH)) {
		const struct caller caller = redirect_caller(d->c);
		return footprint_ask(0, t, &caller);
	}
	return d->writes ? ERR_READ_ONLY_REPLICA : ERR_REPLICA_READ;
}

bool primary_may_hold(void)
{
	return proxy.has_primary &&
	       (!proxy.is_open || atomic_load(&proxy.gossip->routes_version) != state.version ||
		is_stalled());
}

bool primary_holds(const struct client *c, const struct command *cmd, uint32_t argc,
		   const struct arg *argv, const char **ret_error)
{
	const struct topology *t = redirect_topology();
	*ret_error = NULL;
	if (c->user == &loader_user)
		return false;
	/* New routes are dealt with at the next step. */
	if ((holds_stop(HELD_FOR_SHARDS) || t->version != state.version) && uses_shards(cmd))
		return true;
	if (state.awaits_successor && may_write(c, cmd, argc, argv))
		return true;
	if (!awaits_primary(t) && !is_replica(t) && !is_stalled())
		return false;
	const struct demand d = find_demand(c, cmd, argc, argv);
	if (!d.needs_primary)
		return false;
	/* A handover or an election is likely to end soon, and the client then sees no error. */
	if (awaits_primary(t) && is_patient(t))
		return true;
	/* A balancer still sends clients here. It is about to close their connections, and they
	 * repeat a command that has no reply, but not one that got READONLY. */
	if (proxy.mono_ms < state.balancer_until_ms)
		return true;
	*ret_error = find_refusal(t, &d, cmd, argc, argv);
	return false;
}

/* The refusal may wait behind other replies. No later command must run meanwhile. */
void primary_note_refusal(struct client *c)
{
	if (cluster_mode(&proxy.settings).replies_need_majority && outage_clients_rediscover() &&
	    !redirect_topology()->routes.has_quorum)
		client_end(c);
}
