/* A partition's copy is dropped without events, at least 2 s after this node stops serving it. By
 * then redirect_cron() has told every client that depends on its events.
 */
#include "redirect/redirect.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/keyspace.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "session/session.h"

enum { FIRST_ROUTES_PATIENCE_MS = 5000 };

static struct topology topology;
static uint64_t started_ms;
static struct partset lost;   /* since clients were last released */
static bool has_stepped_down; /* likewise: one of those was more than a copy */

void redirect_start(void)
{
	started_ms = proxy.mono_ms;
	proxy.may_redirect =
		proxy.gossip != NULL && cluster_mode(&proxy.settings).has_cluster_protocol;
	proxy.routes = &topology.routes;
	topology_init(&topology, &proxy.settings, proxy.gossip, proxy.clock->expects_primary);
}

static void change_topology(void (*change)(struct topology *))
{
	struct partset served = topology.served, copies = topology.copies;
	change(&topology);
	served = partset_without(served, &topology.served);
	copies = partset_without(copies, &topology.copies);
	has_stepped_down |= !partset_is_empty(&served);
	partset_join(&lost, &served);
	partset_join(&lost, &copies);
}

const struct topology *redirect_topology(void)
{
	if (topology_is_stale(&topology))
		change_topology(topology_update);
	return &topology;
}

bool redirect_watch_gossip(bool is_silent)
{
	static bool has_resigned;
	if (is_silent ? topology.routes.primary[0] != 0 : !has_resigned)
		return false;
	has_resigned = is_silent;
	change_topology(is_silent ? topology_resign : topology_update);
	return true;
}

struct caller redirect_caller(const struct client *c)
{
	return (struct caller){ .local = c->is_unix ? NULL : c->local,
				.peer = c->is_unix ? NULL : c->peer,
				.is_tls = c->tls != NULL,
				.library = c->lib_name };
}

/* Returns true if any node with a copy of the keys may run the command. */
static bool may_use_copy(const struct client *c, const struct command *cmd, uint32_t argc,
			 const struct arg *argv, const struct footprint *f)
{
	if (!(c->flags & CLIENT_READS_REPLICAS) && cmd->id != COMMAND_ssubscribe)
		return false;
	bool may_write = cmd->id == COMMAND_exec ? transaction_kind(c)->id == COMMAND_shard_exec
						 : (cmd->flags & (CMD_WRITE | CMD_MAY_REPLICATE)) ||
							   scripts_may_write(cmd, argc, argv);
	return !may_write && partset_includes(&topology.copies, &f->partitions);
}

static const char *redirection(const struct client *c, const struct footprint *f)
{
	const struct caller caller = redirect_caller(c);
	return footprint_is_served(f, &topology) ? NULL
						 : footprint_redirection(f, &topology, &caller);
}

/* ---- WATCH ---- */

static bool has_lost_watch(const struct client *c)
{
	const struct partset kept = partset_without(c->watched, &lost);
	return c->watch.shards != 0 && (c->has_lost_watch || !partset_includes(&kept, &c->watched));
}

static void note_watch(struct client *c, const struct footprint *f)
{
	if (c->watch.shards == 0) {
		c->watched = (struct partset){ 0 };
		c->has_lost_watch = false;
	}
	partset_join(&c->watched, &f->partitions);
}

/* The predecessor's partitions are not handed over. A WATCH fails, which its client has to expect
 * at any time. */
void redirect_restore(struct client *c)
{
	c->has_lost_watch = proxy.may_redirect;
}

/* EXEC fails as if a watched key had changed. After MOVED, clients would run the transaction on
 * the other node without its WATCH. */
static void abort_transaction(struct client *c)
{
	transaction_end(c);
	transaction_unwatch(c);
	resp_write_nil_array(client_reply(c), c->resp);
	client_reply_end(c);
}

/* ---- commands ---- */

static void note_writes(struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv, const struct footprint *f)
{
	bool is_script = scripts_may_write(cmd, argc, argv);
	if (!is_script && !(cmd->flags & CMD_WRITE))
		return;
	const bool is_everywhere =
		cmd->where == RUN_ALL || drop_index_deletes_keys(cmd, argc, argv);
	written_note(&c->written, is_everywhere ? &topology.served : &f->partitions, is_script);
}

static void add_to_footprint(const struct command *cmd, uint32_t argc, const struct arg *argv,
			     void *footprint)
{
	footprint_add(footprint, cmd, argc, argv);
}

static void note_queued_writes(const struct command *cmd, uint32_t argc, const struct arg *argv,
			       void *client)
{
	struct footprint f = { 0 };
	footprint_add(&f, cmd, argc, argv);
	note_writes(client, cmd, argc, argv, &f);
}

/* Each queued command was served here at the time, but partitions may have moved since. */
static bool redirect_exec(struct client *c)
{
	struct footprint f = { 0 };
	if (has_lost_watch(c)) {
		abort_transaction(c);
		return true;
	}
	transaction_each(c, add_to_footprint, &f);
	const char *error = may_use_copy(c, &command_table[COMMAND_exec], 0, NULL, &f)
				    ? NULL
				    : redirection(c, &f);
	if (error == NULL) {
		transaction_each(c, note_queued_writes, c);
		return false;
	}
	client_error(c, error);
	transaction_end(c);
	transaction_unwatch(c);
	return true;
}

/* Another node must also serve the commands queued so far, and cannot take over a WATCH. */
static const char *queue_refusal(const struct client *c, const struct footprint *command)
{
	struct footprint all = { 0 };
	if (c->watch.shards != 0)
		return ERR_CROSSSLOT;
	if (!transaction_is_spoilt(c))
		transaction_each(c, add_to_footprint, &all);
	if (partset_is_empty(&all.partitions))
		all.slot = command->slot;
	partset_join(&all.partitions, &command->partitions);
	return redirection(c, &all);
}

bool redirect_must_wait(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct footprint f = { 0 };
	if (redirect_topology()->version != 0 ||
	    proxy.mono_ms - started_ms >= FIRST_ROUTES_PATIENCE_MS)
		return false;
	footprint_add(&f, cmd, argc, argv);
	return !partset_is_empty(&f.partitions) || cmd->parent == COMMAND_cluster ||
	       (cmd->flags & CMD_READONLY);
}

/* Returns the partitions that this node will serve, and that no node serves now. */
static struct partset awaited_partitions(const struct topology *t)
{
	struct partset awaited = t->version != 0 ? t->routes.node[0].receives : partset_all();
	for (unsigned i = 0; i < t->routes.node_count; i++)
		awaited = partset_without(awaited, &t->routes.node[i].serves);
	return awaited;
}

bool redirect_needs_catch_up(const struct command *cmd, uint32_t argc, const struct arg *argv,
			     bool may_move)
{
	const struct topology *t = redirect_topology();
	const struct partset awaited = awaited_partitions(t);
	const bool has_all_keys = cluster_mode(&proxy.settings).has_all_keys;
	struct footprint f = { 0 };
	if (cmd->parent == COMMAND_cluster && cmd->where == RUN_PROXY)
		return false;
	footprint_add(&f, cmd, argc, argv);
	if (partset_is_empty(&f.partitions))
		return has_all_keys ||
		       ((cmd->flags & (CMD_READONLY | CMD_WRITE)) && !partset_is_empty(&awaited));
	if (footprint_is_served(&f, t))
		return has_all_keys;
	const struct partset elsewhere = partset_without(f.partitions, &awaited);
	return !may_move || !partset_includes(&elsewhere, &f.partitions);
}

struct partset redirect_needs_primary(const struct client *c, const struct command *cmd,
				      uint32_t argc, const struct arg *argv)
{
	struct footprint f = { 0 };
	if (cmd->where == RUN_ALL && (cmd->flags & CMD_WRITE))
		return topology.primaries;
	if (cmd->id != COMMAND_exec)
		footprint_add(&f, cmd, argc, argv);
	else if (c->transaction && !transaction_is_spoilt(c))
		transaction_each(c, add_to_footprint, &f);
	return may_use_copy(c, cmd, argc, argv, &f) ? (struct partset){ 0 } : f.partitions;
}

/* Under strong consistency only the primary publishes, so PUBLISH is redirected like SPUBLISH. */
static const struct command *as_redirected(const struct command *cmd)
{
	return cmd->id == COMMAND_publish && cluster_mode(&proxy.settings).has_consensus
		       ? &command_table[COMMAND_spublish]
		       : cmd;
}

bool redirect_has_slot(const struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv)
{
	const struct partset needed = redirect_needs_primary(c, as_redirected(cmd), argc, argv);
	return !partset_is_empty(&needed);
}

const char *redirect_while_loading(const struct client *c, const struct command *cmd, uint32_t argc,
				   const struct arg *argv)
{
	const struct topology *t = redirect_topology();
	struct footprint f = { 0 };
	footprint_add(&f, cmd, argc, argv);
	if (partset_is_empty(&f.partitions))
		return NULL;
	const unsigned primary = t->routes.primary[partset_next(&f.partitions, 0)];
	bool is_elsewhere =
		t->version != 0 && primary != 0 && primary != ROUTE_NONE && !c->transaction;
	PARTSET_EACH (p, &f.partitions)
		is_elsewhere &= t->routes.primary[p] == primary;
	const char *moved = is_elsewhere ? redirection(c, &f) : NULL;
	return moved ? moved : "CLUSTERDOWN The node is loading or catching up with peers";
}

bool redirect_command(struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	struct footprint f = { 0 };
	if (c->transaction && cmd->id == COMMAND_exec)
		return !transaction_is_spoilt(c) && redirect_exec(c);
	if (c->transaction && has_lost_watch(c))
		return false; /* it is queued, but will not run */
	cmd = as_redirected(cmd);
	footprint_add(&f, cmd, argc, argv);
	if (!footprint_is_served(&f, &topology) && !may_use_copy(c, cmd, argc, argv, &f)) {
		client_error(c, c->transaction ? queue_refusal(c, &f) : redirection(c, &f));
		return true;
	}
	if (!c->is_holding && !cluster_mode(&proxy.settings).has_all_keys) {
		PARTSET_EACH (p, &f.partitions)
			proxy.page->partition_commands[p]++;
	}
	if (cmd->id == COMMAND_watch && !c->transaction)
		note_watch(c, &f);
	else if (!c->transaction)
		note_writes(c, cmd, argc, argv, &f);
	return false;
}

/* ---- partitions that move away ---- */

static const char *blocked_refusal(struct client *c, const struct command *cmd, uint32_t argc,
				   const struct arg *argv)
{
	struct footprint f = { 0 };
	footprint_add(&f, cmd, argc, argv);
	return may_use_copy(c, cmd, argc, argv, &f) ? NULL : redirection(c, &f);
}

static bool is_moved_channel(const void *name, size_t len)
{
	return !partset_has(&topology.copies, key_partition(name, len));
}

void redirect_dismiss_importer(struct client *c)
{
	if (!(c->flags & CLIENT_IMPORTS) ||
	    (c->flags & (CLIENT_CLOSE_AFTER_REPLY | CLIENT_CLOSING)))
		return;
	client_error(c, ERR_STEPPED_DOWN);
	client_end(c);
}

void redirect_cron(void)
{
	static bool has_busy_subscribers;
	if (!proxy.may_redirect)
		return;
	(void)redirect_topology();
	if (partset_is_empty(&lost) && !has_busy_subscribers)
		return;
	has_busy_subscribers = false;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		c->has_lost_watch = has_lost_watch(c);
		blocked_judge(c, blocked_refusal);
		has_busy_subscribers |= !pubsub_evict(c, CHANNEL_SHARD, is_moved_channel);
		if (topology.routes.has_primary && has_stepped_down)
			redirect_dismiss_importer(c);
	}
	if (!partset_is_empty(&lost))
		invalid_all(true);
	lost = (struct partset){ 0 };
	has_stepped_down = false;
}
