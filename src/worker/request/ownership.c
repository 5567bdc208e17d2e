#include "request/request.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/command/permission.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/command/scope.h"
#include "bulkhead/crdt/definition.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/redis_cluster/replies.h"
#include "blocking/blocking.h"

#define ERR_SLOT_MOVED "TRYAGAIN the slot has moved to another node, command not executed"

static struct worker *worker;
static struct topology topology;
static struct partset writable;
static struct footprint declared; /* by the running request */
static bool may_write;            /* likewise */
/* The version of the routes under which this node, without cluster mode, is the primary of all
 * keys and no partition is fenced; or 0. */
static uint64_t leading_version;
static uint64_t refreshed_ms; /* monotonic */

/* Only the shard's own partitions are fenced, so that it can tell when none is. */
static void move_fence(struct worker *w)
{
	struct write_fence *fence = &w->shard.fence;
	const bool is_cluster = cluster_mode(&w->settings).has_cluster_protocol;
	const unsigned end = partition_first(w->index + 1, w->shards);
	struct partset fenced = { 0 }, before;
	for (unsigned p = partition_first(w->index, w->shards); p < end; p++) {
		if (!partset_has(&writable, p))
			partset_add(&fenced, p);
	}
	memcpy(before.word, fence->partitions, sizeof(before.word));
	*fence = (struct write_fence){ .has_primary = topology.routes.has_primary,
				       .is_in_use = !partset_is_empty(&fenced),
				       .mutes_events = is_cluster };
	memcpy(fence->partitions, fenced.word, sizeof(fence->partitions));
	w->checks_ownership = is_cluster || fence->has_primary;
	w->shard.removes_expired = cluster_mode(&w->settings).has_consensus && !fence->is_in_use;
	if (!partset_includes(&fenced, &before))
		waiters_mark_all(w);
}

static bool routes_are_for_arena(const struct worker *w)
{
	return topology.routes.arena_epoch[w->index] == w->page->arena_epoch;
}

static struct partset find_writable(const struct worker *w, uint64_t mono_ms)
{
	const bool has_lease = gossippage_has_lease(w->gossip, mono_ms);
	if (topology_is_stale(&topology))
		topology_update(&topology);
	const struct mesh_routes *routes = &topology.routes;
	/* All shards then refuse a cross-shard write or none does. The lease only gates replies
	 * (hold.c). */
	if (cluster_mode(&w->settings).switches_in_round)
		return w->page->leads != 0 ? partset_all() : (struct partset){ 0 };
	if (!routes->has_primary || w->clock->import.is_loading)
		return partset_all();
	if (has_lease && routes_are_for_arena(w))
		return routes->writable;
	return (struct partset){ 0 };
}

/* Returns true if refresh() would leave every partition writable. */
static bool still_leads(uint64_t mono_ms)
{
	return leading_version != 0 && gossippage_has_lease(worker->gossip, mono_ms) &&
	       atomic_load(&worker->gossip->routes_version) == leading_version &&
	       (!cluster_mode(&worker->settings).switches_in_round || worker->page->leads != 0);
}

/* A script or group keeps the routes that it began with: no copy is dropped while it runs, and a
 * handover waits for it. A failover does not; see ownership_late_refusal(). */
static void refresh(uint64_t mono_ms)
{
	struct worker *w = worker;
	if (w->gossip == NULL || w->script.begin_ns != 0 || w->group.link)
		return;
	/* A time that was read before the process stalled must not bring a lease back. */
	if (mono_ms > refreshed_ms)
		refreshed_ms = mono_ms;
	const struct partset now = find_writable(w, refreshed_ms), all = partset_all();
	const bool leads = topology.routes.has_primary &&
			   !cluster_mode(&w->settings).has_cluster_protocol &&
			   partset_equals(&now, &all) && routes_are_for_arena(w) &&
			   partset_equals(&topology.routes.writable, &all);
	leading_version = leads ? topology.version : 0;
	if (partset_equals(&now, &writable) &&
	    topology.routes.has_primary == w->shard.fence.has_primary)
		return;
	writable = now;
	move_fence(w);
}

void ownership_refresh(void)
{
	if (worker == NULL || !(topology.routes.has_primary || topology_is_stale(&topology)))
		return;
	const uint64_t mono_ms = clock_mono_ms();
	if (!still_leads(mono_ms))
		refresh(mono_ms);
}

const struct mesh_routes *ownership_routes(void)
{
	return &topology.routes;
}

static const struct key_scope *current_scope(void)
{
	static struct key_scope scope;
	if (!topology.routes.has_primary) /* else the fence stays put during a command */
		ownership_refresh();
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		scope.is_listed[p] = partset_has(&topology.primaries, p);
		scope.is_served[p] = partset_has(&topology.copies, p);
		scope.is_written[p] = partset_has(&writable, p);
	}
	return &scope;
}

static struct library_term current_term(void)
{
	const uint64_t since_ms = worker->gossip->term_ms;
	const bool is_cluster = cluster_mode(&worker->settings).has_cluster_protocol;
	return (struct library_term){ since_ms, since_ms != 0 && !is_cluster,
				      DEFINITION_REMOVAL_KEPT_MS };
}

void ownership_start(struct worker *w)
{
	const bool is_cluster = cluster_mode(&w->settings).has_cluster_protocol;
	if (!is_cluster && w->gossip == NULL)
		return;
	worker = w;
	writable = partset_all();
	w->checks_ownership = is_cluster && w->gossip != NULL;
	topology_init(&topology, &w->settings, w->gossip, w->clock->expects_primary);
	refresh(clock_mono_ms());
	if (is_cluster)
		command_set_scope(current_scope);
	if (w->gossip != NULL)
		libraries_set_term(current_term);
}

/* Stops at a malformed entry, for which the handler rejects the whole request. */
static void add_transaction(struct footprint *f, const struct exec *x, typeof(footprint_add) *add)
{
	struct transaction_head head;
	uint32_t at = TRANSACTION_ARGS;
	if (!transaction_read_head(x, &head))
		return;
	for (uint32_t i = 0; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		if (e.command >= COMMAND__COUNT || e.argc > x->argc - at ||
		    !command_arity_ok(&command_table[e.command], e.argc))
			return;
		add(f, &command_table[e.command], e.argc, &x->argv[at]);
		at += e.argc;
	}
}

static bool is_replica(void)
{
	const struct partset all = partset_all();
	return !partset_equals(&writable, &all);
}

bool ownership_may_write(unsigned partition)
{
	return worker == NULL || partset_has(&writable, partition);
}

bool ownership_may_write_all(void)
{
	return worker == NULL || !is_replica();
}

/* Without cluster mode a replica runs scripts, and refuses the writes that they call. */
static bool replica_refuses(struct exec *x)
{
	if (!is_replica())
		return false;
	if (exec_flags(x) & CMD_WRITE) {
		exec_error(x, ERR_READ_ONLY_REPLICA);
		return true;
	}
	x->sh->keeps_expired = true;
	return false;
}

/* Whatever may write may also remove an expired key that it only reads. */
static bool is_allowed(const struct footprint *f)
{
	if (!topology.routes.has_primary)
		return footprint_is_served(f, &topology);
	return partset_includes(may_write ? &writable : &topology.copies, &f->partitions);
}

__attribute__((noinline)) static bool check_request(struct exec *x, uint64_t mono_ms)
{
	refresh(mono_ms);
	if (cluster_mode(&worker->settings).has_one_role)
		return replica_refuses(x);
	may_write = exec_may_write(x);
	declared = (struct footprint){ 0 };
	if (x->cmd->id == COMMAND_shard_exec)
		add_transaction(&declared, x, footprint_add);
	else if (x->cmd->id != COMMAND_shard_watch && x->cmd->id != COMMAND_shard_await)
		footprint_add(&declared, x->cmd, x->argc, x->argv);
	if (is_allowed(&declared))
		return false;
	exec_error(x, ERR_SLOT_MOVED);
	return true;
}

bool ownership_leads_all(void)
{
	return still_leads(worker->last_ns / 1000000);
}

bool ownership_refuses(struct exec *x)
{
	const uint64_t mono_ms = worker->last_ns / 1000000;
	return !still_leads(mono_ms) && check_request(x, mono_ms);
}

/* A partition may have closed since the proxy's check. The shards of a split read run at different
 * times, so no partition may have closed or opened since it was sent. */
bool ownership_may_show_part(const struct exec *x, const struct request_head *head)
{
	if (leading_version != 0 || !topology.routes.has_primary)
		return false;
	struct partset closed = gossippage_closed(worker->gossip);
	const bool is_split = head->kind == REQUEST_MULTI && !(head->flags & REQUEST_FENCED);
	if (is_split && head->order <= worker->gossip->closed.changed_key)
		closed = partset_without(partset_all(), &writable);
	if (partset_is_empty(&closed))
		return false;
	struct footprint read = { 0 };
	if (x->cmd->id == COMMAND_shard_exec)
		add_transaction(&read, x, footprint_add_read);
	else
		footprint_add_read(&read, x->cmd, x->argc, x->argv);
	return footprint_reads_any(&read, &closed, &topology);
}

/* In strong mode the workers of a node with replica-priority 0 lead while it only passes its cut
 * on. The proxies hold writes then, but not the scripts of READONLY clients. */
static bool is_interim(void)
{
	return cluster_mode(&worker->settings).has_consensus &&
	       worker->settings.replica_priority == 0 &&
	       partset_is_empty(&topology.routes.writable);
}

static bool reads_closed_partition(const struct exec *x)
{
	const struct partset closed = gossippage_closed(worker->gossip);
	struct footprint read = { 0 };
	footprint_add_read(&read, x->cmd, x->argc, x->argv);
	return footprint_reads_any(&read, &closed, &topology);
}

const char *ownership_script_refusal(const struct exec *x)
{
	struct footprint touched = { 0 };
	if (cluster_mode(&worker->settings).has_one_role)
		return (x->cmd->flags & CMD_WRITE) && (is_replica() || is_interim())
			       ? ERR_READ_ONLY_REPLICA
			       : NULL;
	footprint_add(&touched, x->cmd, x->argc, x->argv);
	if (!is_allowed(&touched))
		return "ERR Script attempted to access a non local key in a cluster node";
	if (!may_write && reads_closed_partition(x))
		return ERR_TORN;
	bool is_declared = x->cmd->where != RUN_ALL &&
			   partset_includes(&declared.partitions, &touched.partitions);
	if ((x->cmd->flags & CMD_WRITE) && !is_declared)
		worker->page->replica.undeclared_writes++;
	return NULL;
}

const char *ownership_late_refusal(void)
{
	const struct partset now = find_writable(worker, clock_mono_ms());
	if (partset_includes(&now, &writable))
		return NULL;
	return cluster_mode(&worker->settings).has_cluster_protocol ? ERR_SLOT_MOVED
								    : ERR_READ_ONLY_REPLICA;
}

bool ownership_answers(struct exec *x)
{
	if (worker == NULL || !cluster_mode(&worker->settings).has_cluster_protocol ||
	    !command_is_cluster_query(x->cmd->id))
		return false;
	const struct cluster_query q = {
		.topology = &topology, .out = x->reply, .resp = x->resp, .argv = x->argv
	};
	const char *error = cluster_answer(x->cmd->id, &q);
	if (error != NULL)
		exec_error(x, error);
	return true;
}
