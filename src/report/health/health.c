/* Other processes write the pages that are read here. A corrupt page gives a wrong report and
 * nothing worse: the only decision that depends on health is whether a rolling restart goes on. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/json.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/config/members.h"
#include "bulkhead/feed/reader.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/mesh/clock_check.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/disk.h"

#include "report-local.h"

enum {
	PEER_LAG_MS = 10000, /* as in the alert BulkheadPeerLagging */
};

#define CATCHING_UP_TEXT "the node is catching up with its peers, clients get LOADING"

enum severity { SEVERITY_ERROR, SEVERITY_HARM, SEVERITY_WARNING };

static const struct {
	const char *name;
	enum severity severity;
} kinds[] = {
#define CONDITION(id, name, severity) { name, SEVERITY_##severity },
#include "bulkhead/supervisor/conditions.def"
#undef CONDITION
};

const char *health_kind_name(enum health_kind kind)
{
	return kinds[kind].name;
}

const char *health_severity_name(enum health_kind kind)
{
	return kinds[kind].severity == SEVERITY_ERROR ? "error" : "warning";
}

/* ---- processes and shards ---- */

static void check_processes(const struct node *node, struct health *h)
{
	char note[SLOT_REASON_MAX];
	struct role_status slot;

	roles_each(slot, i, node)
	{
		if (slot_report_is_up(node, &slot) || search_is_changing(&slot))
			continue;
		slot_report_note(node, &slot, note, sizeof(note));
		health_add(h, HEALTH_PROCESS_DOWN, note, "%s: %s",
			   role_slot_name(slot.role, slot.index), slot_report_state(node, &slot));
	}
}

static void check_wal(const struct shardpage *page, uint32_t shard, struct health *h)
{
	const uint32_t refusal = log_words_refusal(&page->log);
	const uint32_t checkpoint_error = page->checkpoint.error;

	if (refusal != 0)
		health_add(h, HEALTH_WAL_FAILED, "",
			   "worker %u: rejects writes, WAL not durable: %s", shard,
			   slot_report_wal_cause((int)refusal));
	if (checkpoint_error != 0)
		health_add(h, HEALTH_CHECKPOINT_FAILED, "",
			   "worker %u: the last checkpoint failed: %s", shard,
			   strerror((int)checkpoint_error));
}

static const char *memory_limit_name(uint32_t pressure)
{
	if (pressure & PRESSURE_OOM)
		return "maxmemory";
	return (pressure & PRESSURE_NODE) ? "node-memory" : "arena-gib";
}

static void check_shard(const struct node *node, uint32_t shard, struct health *h)
{
	const struct role_status worker = role_status(node, ROLE_WORKER, shard);
	const struct shardpage *page = node_shard_page(node, shard);
	const uint64_t busy_shards = page->script.shards;
	const uint64_t reserved_mib = node->search_page->reserved_bytes >> 20;
	const uint32_t pressure = page->pressure;
	const int disk_error = slot_report_awaited_disk(node, &worker);

	if (disk_error != 0)
		health_add(h, HEALTH_WAL_FAILED, "",
			   "worker %u: cannot recover until its WAL is writable: %s", shard,
			   strerror(disk_error));
	if (worker.state != SLOT_UP)
		return; /* the page describes its predecessor */
	if (worker.log != 0)
		check_wal(page, shard, h);
	for (uint32_t i = 0; i < node->shards; i++) {
		if (busy_shards >> i & 1)
			health_add(h, HEALTH_SHARD_BUSY, "",
				   "worker %u: answers BUSY while a %s runs; see %s KILL", i,
				   page->script.is_function ? "function" : "script",
				   page->script.is_function ? "FUNCTION" : "SCRIPT");
	}
	if (pressure != 0)
		health_add(h, HEALTH_OUT_OF_MEMORY,
			   reserved_mib != 0 ? amount(reserved_mib, "MiB reserved for search").text
					     : "",
			   "worker %u: rejects writes with OOM: %s is reached", shard,
			   memory_limit_name(pressure));
}

/* Under a volatile policy, a few keys with a TTL do not put the refusal off for long. */
static void check_memory(const struct node *node, struct health *h)
{
	enum { WARNING_PERCENT = 90, NODE_WARNING_PERCENT = 80 };
	const struct node_memory *m = &node->clock_page->memory;
	const uint64_t node_limit = m->limit, all = m->used, transient = m->transient;
	const uint64_t used = all > transient ? all - transient : 0;
	const uint64_t limit = node->settings.maxmemory;
	uint64_t bytes = 0, keys = 0, evictable = 0;

	for (uint32_t i = 0; i < node->shards; i++) {
		const struct shardpage *page = node_shard_page(node, i);

		if (page->pressure != 0)
			return; /* that is out_of_memory */
		bytes += page->stats.used_memory_dataset;
		keys += shardpage_sum(page, page->keys);
		evictable += page->usage.evictable_keys;
	}
	if (settings_is_cache(&node->settings) || 2 * evictable >= keys)
		return;
	if (node_limit != 0 && used > node_limit / 100 * NODE_WARNING_PERCENT)
		health_add(
			h, HEALTH_MEMORY_LOW, amount(100 * used / node_limit, "% of it").text,
			"the node nearly fills node-memory, and writes will be refused at 90 %%");
	if (limit != 0 && bytes > limit / 100 * WARNING_PERCENT)
		health_add(h, HEALTH_MEMORY_LOW, amount(100 * bytes / limit, "% of it").text,
			   "the data nearly fills maxmemory, and writes will be refused there");
}

static void check_clients(const struct node *node, struct health *h)
{
	const int64_t now_s = (int64_t)(clock_real_ms() / 1000);
	uint64_t connected = 0, on_sentinel = 0;

	for (uint32_t i = 0; i < node->proxies; i++) {
		const struct proxypage *page = node->proxy_page[i];

		if (role_status(node, ROLE_PROXY, i).state != SLOT_UP)
			continue;
		connected += page->stats.connected_clients;
		on_sentinel += page->stats.sentinel_clients;
		if (node->settings.tls_port != 0 && page->tls_expiry_s != 0 &&
		    page->tls_expiry_s < now_s)
			health_add(h, HEALTH_CERTIFICATE_EXPIRED, "",
				   "the TLS certificate has expired");
	}
	if (connected >= (uint64_t)node->settings.maxclients)
		health_add(h, HEALTH_MAX_CLIENTS, amount(connected, "clients").text,
			   "maxclients is reached, new connections are rejected");
	if (on_sentinel >= (uint64_t)node->settings.sentinel_maxclients)
		health_add(h, HEALTH_MAX_CLIENTS, amount(on_sentinel, "clients").text,
			   "sentinel-maxclients is reached, new Sentinel connections are rejected");
}

static void check_oom_kills(struct health *h)
{
	const struct oom_kills *kills = cgroup_oom_kills();

	if (kills->count != 0 && clock_mono_ms() - kills->last_ms < HEALTH_EVENT_MS)
		health_add(h, HEALTH_OOM_KILLED, amount(kills->count, "so far").text,
			   "the OOM killer has ended %s; add memory, or lower node-memory",
			   kills->victim);
}

static void check_disk(struct health *h)
{
	uint64_t stalled_ms;
	const char *what = disk_stall(&stalled_ms);

	if (what)
		health_add(h, HEALTH_DISK_STALLED, amount(stalled_ms / 1000, "s so far").text,
			   "a disk does not respond: %s is stalled", what);
}

/* ---- copies of the data ---- */

static void check_redis_replicas(const struct node *node, struct health *h)
{
	const struct feed_node feed = { .proxies = node->proxy_page, .proxy_count = node->proxies };
	struct feed_replica r;

	for (unsigned at = 0; feed_next_replica(&feed, &at, &r);) {
		if (r.problem[0] != '\0')
			health_add(h, HEALTH_REDIS_REPLICA_BEHIND, r.problem,
				   "the Redis replica %s:%u is not following", r.host, r.port);
		else if (r.state == FEED_ONLINE && r.lag_ms > PEER_LAG_MS)
			health_add(h, HEALTH_REDIS_REPLICA_BEHIND,
				   amount(r.lag_ms / 1000, "seconds").text,
				   "the Redis replica %s:%u is lagging", r.host, r.port);
	}
}

/* ---- the cluster ---- */

/* Returns true if the peer lacks writes that only a state sync or an operator can bring it. */
static bool awaits_state(const struct mesh_peer_status *peer)
{
	enum { SYNC_TOLERATED_MS = 1000 };

	return (peer->needs_state || peer->state == MESH_PEER_PAUSED) &&
	       peer->lag_ms > SYNC_TOLERATED_MS;
}

/* Under a replication factor, under_replicated says this for each partition. */
static void check_successors(const struct mesh_status *mesh, struct health *h)
{
	unsigned syncing = 0, current = 0;

	for (unsigned i = 0; i < mesh->peer_count; i++) {
		const struct mesh_peer_status *peer = &mesh->peer[i];

		syncing += awaits_state(peer) && peer->needs_state;
		current += !awaits_state(peer) && gossip_peer_is_up(peer);
	}
	if (mesh->primary.own.partitions > 0 && mesh->placement.factor == 0 && syncing > 0 &&
	    current == 0)
		health_add(h, HEALTH_NO_CURRENT_REPLICA, amount(syncing, "in a state sync").text,
			   "no replica is up to date, a failover would lose writes or wait");
}

static bool are_replicas_barred(const struct mesh_routes *routes, unsigned p)
{
	bool has_replica = false;

	for (unsigned i = 0; i < routes->node_count; i++) {
		if (i == routes->primary[p] || !partset_has(&routes->node[i].receives, p))
			continue;
		if (routes->node[i].priority != 0)
			return false;
		has_replica = true;
	}
	return has_replica;
}

unsigned health_count_barred(const struct node *node, bool is_own_only)
{
	static struct mesh_routes routes;
	unsigned count = 0;

	if (gossippage_routes(node->gossip_page, &routes) == 0 || !routes.has_primary)
		return 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const unsigned primary = routes.primary[p];

		if (primary == ROUTE_NONE || (is_own_only && primary != 0))
			continue;
		/* Under a replication factor, owners that all have 0 do replace each other. */
		if (cluster_mode(&node->settings).has_all_keys ||
		    routes.node[primary].priority != 0)
			count += are_replicas_barred(&routes, p);
	}
	return count;
}

static void check_priorities(const struct node *node, struct health *h)
{
	const unsigned count = health_count_barred(node, false);

	if (count > 0)
		health_add(
			h, HEALTH_NO_SUCCESSOR, amount(count, "partitions").text,
			"some keys cannot fail over, all their replicas have replica-priority 0");
}

static void add_lag(const struct mesh_peer_status *peer, struct health *h)
{
	char detail[sizeof(struct amount) + sizeof(peer->lag_cause) + 2];

	snprintf(detail, sizeof(detail), "%s%s%s", amount(peer->lag_ms / 1000, "s").text,
		 peer->lag_cause[0] ? "; " : "", peer->lag_cause);
	health_add(h, HEALTH_PEER_LAGGING, detail, "peer %s: lagging", peer->address);
}

static void check_peer(const struct mesh_peer_status *peer, struct health *h)
{
	enum { PAUSE_TOLERATED_MS = 2000 }; /* a burst of writes or clock skew causes short ones */

	if (peer->state == MESH_PEER_PAUSED && peer->paused_ms > PAUSE_TOLERATED_MS)
		health_add(h, HEALTH_REPLICATION_PAUSED, peer->last_error,
			   "peer %s: replication is paused, a failover may lose writes",
			   peer->address);
	if (!gossip_peer_is_up(peer))
		health_add(h, HEALTH_PEER_DOWN, peer->last_error, "peer %s: %s", peer->address,
			   mesh_peer_state_name(peer->state));
	else if (peer->lag_ms > PEER_LAG_MS)
		add_lag(peer, h);
	else if (awaits_state(peer))
		health_add(h, HEALTH_PEER_LAGGING, amount(peer->lag_ms / 1000, "s").text,
			   "peer %s: in a state sync", peer->address);
	if (peer->behind_ms > PEER_LAG_MS)
		health_add(h, HEALTH_BEHIND_PEERS, amount(peer->behind_ms / 1000, "s").text,
			   "peer %s: this node lags behind it, clients may read old data",
			   peer->address);
}

static void check_profile(const struct mesh_peer_status *peer, struct health *h)
{
	struct profile_differences differences;

	if (!gossip_peer_is_up(peer) && peer->state != MESH_PEER_PAUSED)
		return;
	profile_compare(peer->node_id, &differences);
	if (differences.users[0])
		health_add(h, HEALTH_USERS_DIFFER, differences.users,
			   "node %u has different users, clients may be refused after a failover",
			   peer->node_id);
	if (differences.settings[0])
		health_add(h, HEALTH_SETTINGS_DIFFER, differences.settings,
			   "node %u has different settings", peer->node_id);
}

static void check_mesh(const struct mesh_status *mesh, struct health *h)
{
	const struct mesh_placement_status *placement = &mesh->placement;

	for (unsigned i = 0; i < mesh->peer_count; i++) {
		check_peer(&mesh->peer[i], h);
		check_profile(&mesh->peer[i], h);
	}
	check_successors(mesh, h);
	if (placement->unavailable > 0)
		health_add(h, HEALTH_PARTITIONS_UNAVAILABLE,
			   amount(placement->unavailable, "partitions").text,
			   "no node serves some keys, clients get CLUSTERDOWN");
	if (mesh->primary.obstacle[0])
		health_add(h, HEALTH_NO_PRIMARY, mesh->primary.obstacle,
			   "some keys have no primary, their writes wait or fail");
	if (mesh->primary.dissent[0])
		health_add(h, HEALTH_WRITERS_CONFLICT, mesh->primary.dissent,
			   "the members disagree on the setting writers");
	if (mesh->consensus.warning[0])
		health_add(h, HEALTH_VOTER_MISSING, mesh->consensus.warning,
			   "the cluster has fewer working voters than it should");
	if (placement->under_replicated > 0)
		health_add(h, HEALTH_UNDER_REPLICATED,
			   amount(placement->under_replicated, "partitions").text,
			   "some keys have fewer copies than replication-factor");
	if (mesh->paused_partitions > 0)
		health_add(h, HEALTH_MERGING_PAUSED, mesh->pause_cause,
			   "some writes of peers cannot be merged");
	if (mesh->audit.unrepaired > 0)
		health_add(h, HEALTH_DATA_DIVERGED,
			   amount(mesh->audit.unrepaired, "not repaired").text,
			   "an audit found keys that differ between nodes");
}

/* Replication goes around a broken link, but primary-port cannot. */
static void check_primary_port(const struct mesh_status *mesh, struct health *h)
{
	for (const struct mesh_peer_status *p = mesh->peer; p < mesh->peer + mesh->peer_count;
	     p++) {
		if (p->state == MESH_PEER_RELAYED && p->node_id == mesh->primary.sole.node_id)
			health_add(
				h, HEALTH_PRIMARY_UNREACHABLE, p->address,
				"only other nodes reach the primary, clients of primary-port get "
				"LOADING");
	}
}

static void check_history(const struct gossip_status *status, struct health *h)
{
	enum { LATE_WRITES_SHOWN_MS = 10 * 60 * 1000 };
	const struct replica_totals *totals = &status->totals;

	if (totals->dropping_shards > 0 &&
	    gossip_status_connected(status) < status->mesh.peer_count)
		health_add(
			h, HEALTH_HISTORY_DROPPED, amount(totals->dropping_shards, "shards").text,
			"no history is kept for absent members, their writes may merge inexactly");
	if (totals->late_write_ms + LATE_WRITES_SHOWN_MS > clock_real_ms())
		health_add(h, HEALTH_LATE_WRITES, amount(totals->late_writes, "writes").text,
			   "writes of a member that was away were lost or merged out of order; see "
			   "CRDT.CONFLICTS");
	if (status->mesh.revived_id != 0 && status->mesh.revived_min_ago < HEALTH_EVENT_MS / 60000)
		health_add(
			h, HEALTH_FORGOTTEN_WRITES, "",
			"this node copied data from node %u that the cluster had discarded or lost "
			"track of; old writes may be back, and keys may differ",
			status->mesh.revived_id);
}

/* A failover-quorum below the majority allows this, and so does a forced failover. */
static void check_majority(const struct mesh_status *mesh, struct health *h)
{
	const struct mesh_primary_status *primary = &mesh->primary;

	if (primary->own.partitions > 0 && 2 * primary->heard <= mesh->members &&
	    (primary->heard >= primary->quorum || primary->obstacle[0] == '\0'))
		health_add(
			h, HEALTH_NO_MAJORITY, amount(primary->heard, "members heard").text,
			"this node is primary without a majority, so the other members may have a "
			"primary too");
}

static void check_torn(const struct mesh_status *mesh, struct health *h)
{
	if (mesh->torn_s_ago != 0 && mesh->torn_s_ago <= HEALTH_EVENT_MS / 1000)
		health_add(h, HEALTH_DATA_LOST, "",
			   "this node was forced to become primary, and may lack writes that came "
			   "before others that it has");
}

static void check_catch_up(const struct mesh_status *mesh, bool is_current, struct health *h)
{
	const struct amount left = amount(mesh->missing_partitions, "partitions left");
	const char *detail = is_current ? left.text : "";

	if (mesh->awaits_cluster)
		health_add(h, HEALTH_CATCHING_UP, AWAITS_CLUSTER_ADVICE,
			   AWAITS_CLUSTER_TEXT ", clients get LOADING");
	else if (mesh->catch_up == MESH_SYNCING)
		health_add(h, HEALTH_CATCHING_UP, detail, CATCHING_UP_TEXT);
	else if (mesh->catch_up == MESH_BEHIND)
		health_add(h, HEALTH_BEHIND_PEERS, detail,
			   "the node has not caught up with its peers, clients may read old data");
}

static void check_causality(const struct node *node, enum mesh_gate gate, struct health *h)
{
	for (uint32_t i = 0; i < node->shards; i++) {
		if (shardpage_is_gated(node_shard_page(node, i)) &&
		    !clockpage_is_repairing(node->clock_page, i))
			gate = MESH_GATE_CLOSED;
	}
	if (gate == MESH_GATE_CLOSED)
		health_add(h, HEALTH_CATCHING_UP, "", CATCHING_UP_TEXT);
	else if (gate == MESH_GATE_FORCED)
		health_add(h, HEALTH_CAUSALITY_SUSPENDED, "",
			   "consistency-wait has passed, reads may not be causally consistent");
}

static void check_clock(const struct node *node, struct health *h)
{
	for (uint32_t i = 0; i < node->shards && node->has_gossip; i++) {
		if (role_status(node, ROLE_WORKER, i).state != SLOT_UP &&
		    node->gossip_page->clock_check == CLOCK_CHECK_AHEAD)
			health_add(h, HEALTH_CLOCK_AHEAD, CLOCK_AHEAD_ADVICE, CLOCK_AHEAD_TEXT);
	}
}

static void check_import(const struct node_import *import, struct health *h)
{
	if (import->reserved_dbs != 0 || import->leased_dbs != 0)
		health_add(
			h, HEALTH_IMPORT_RUNNING,
			"end bulkheadctl import; in a cluster, a killed one counts for 30 s more",
			"an import is running, the writes of other clients get READONLY");
}

static void check_replicas(const struct node *node, struct health *h)
{
	const unsigned good =
		gossippage_good_peers(node->gossip_page, &node->settings, clock_mono_ms(), NULL) +
		feed_good_replicas(node->proxy_page, node->proxies, &node->settings);

	if (good < settings_min_replicas(&node->settings))
		health_add(h, HEALTH_TOO_FEW_REPLICAS,
			   amount(good, "connected and up to date").text,
			   "fewer good peers than min-replicas-to-write, writes get NOREPLICAS");
}

static void check_cluster(const struct node *node, struct health *h)
{
	struct figure_source view;
	bool is_current;

	if (!node->has_gossip || !node->was_ready)
		return;
	if (node->clock_page->is_changing_rule)
		health_add(h, HEALTH_RULE_CHANGING, "",
			   "writes are refused until all members have the new colocate rule; "
			   "restart or forget the others");
	if (node->clock_page->leaving_since_ms != 0)
		health_add(
			h, HEALTH_NOT_A_MEMBER, "",
			"the node is leaving its cluster or was removed, and refuses writes; see "
			"bulkheadctl cluster status");
	/* Without a current status, gossip is reported as a process that is not up. */
	is_current = cluster_status_read(node, &view);
	if (is_current) {
		check_mesh(&view.status.mesh, h);
		check_priorities(node, h);
		check_torn(&view.status.mesh, h);
	}
	if (is_current && node->settings.primary_port != 0)
		check_primary_port(&view.status.mesh, h);
	check_history(&view.status, h);
	if (is_current && !cluster_mode(&node->settings).has_consensus)
		check_majority(&view.status.mesh, h);
	check_catch_up(&view.status.mesh, is_current, h);
	if (gossippage_refuses_reads(node->gossip_page, clock_mono_ms()))
		health_add(h, HEALTH_CATCHING_UP, "",
			   "the replica is taking its primary's data, and reads get LOADING");
	if (cluster_mode(&node->settings).merges_causally)
		check_causality(node, is_current ? view.status.mesh.gate : MESH_GATE_OPEN, h);
}

/* ---- the result ---- */

void health_evaluate(const struct node *node, struct health *ret)
{
	*ret = (struct health){ .state = is_shutting_down(node) ? "stopping" : "starting" };
	check_processes(node, ret);
	for (uint32_t i = 0; i < node->shards; i++)
		check_shard(node, i, ret);
	tasks_check_health(node, ret);
	check_memory(node, ret);
	check_clients(node, ret);
	search_report_health(node, ret);
	check_oom_kills(ret);
	check_disk(ret);
	check_redis_replicas(node, ret);
	check_replicas(node, ret);
	check_clock(node, ret);
	check_import(&node->clock_page->import, ret);
	check_cluster(node, ret);
	if (!node->was_ready || is_shutting_down(node))
		return;
	ret->is_degraded =
		ret->count > 0 && kinds[ret->condition[0].kind].severity == SEVERITY_ERROR;
	ret->is_ok = !ret->is_degraded;
	for (size_t i = 0; i < ret->count && ret->is_ok; i++)
		ret->is_impaired |= kinds[ret->condition[i].kind].severity == SEVERITY_HARM;
	ret->state = ret->is_ok ? "ok" : "degraded";
}

void health_fini(struct health *health)
{
	mem_free(health->condition);
}

void health_write_text(const struct health *health, struct buf *out)
{
	for (size_t i = 0; i < health->count; i++) {
		const struct health_condition *c = &health->condition[i];

		buf_printf(out, "%s%s%s%s\n",
			   kinds[c->kind].severity != SEVERITY_ERROR ? "warning: " : "", c->text,
			   c->detail[0] ? ": " : "", c->detail);
	}
}

void health_write_json(const struct health *health, struct buf *out)
{
	json_begin_array(out, "conditions");
	for (size_t i = 0; i < health->count; i++) {
		const struct health_condition *c = &health->condition[i];

		json_begin_object(out, NULL);
		json_put_string(out, "condition", health_kind_name(c->kind));
		json_put_string(out, "severity", health_severity_name(c->kind));
		json_put_string(out, "text", c->text);
		json_put_string(out, "detail", c->detail);
		json_end_object(out);
	}
	json_end_array(out);
}
