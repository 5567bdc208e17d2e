/* From a parsed command to the place that runs it: the command table's checks, in Redis' order.
 * dispatch(), at the end, lists the stages. dispatch/window_run.c must know their conditions.
 */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/fingerprint.h"
#include "bulkhead/command/permission.h"
#include "bulkhead/info/replication.h"
#include "bulkhead/ipc/follower.h"
#include "bulkhead/ipc/import.h"
#include "bulkhead/redis_cluster/min_replicas.h"
#include "acl/acl.h"
#include "budget.h"
#include "commands/commands.h"
#include "direct.h"
#include "dispatch/dispatch-local.h"
#include "multi/transaction.h"
#include "pipeline.h"
#include "proxy.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "report/report.h"
#include "routing/routing.h"
#include "routing/blocked.h"
#include "search/search.h"
#include "sentinel/sentinel.h"
#include "session/session.h"
#include "stats/stats.h"
#include "yield.h"

enum { UNKNOWN_ARGS_MAX = 128, HTTP_LOG_PERIOD_MS = 60000 };
/* A start from files that takes no longer is a pause to clients, not an error. */
enum { LOADING_PATIENCE_MS = 1000 };
/* Some clients match Redis' words. */
#define ERR_LOADING "LOADING Redis is loading the dataset in memory" /* clients match it */
#define ERR_STALE "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
#define ERR_SYNCING ERR_LOADING ": catching up with peers"

/* Redis quotes the name and the first arguments, cut, so that the user sees the typing error. */
static void unknown_command(struct client *c, uint32_t argc, const struct arg *argv)
{
	char args[UNKNOWN_ARGS_MAX + ARG_ECHO_MAX + 8];
	size_t n = 0;
	args[0] = 0;
	for (uint32_t i = 1; i < argc && n < UNKNOWN_ARGS_MAX; i++) {
		int room = (int)(UNKNOWN_ARGS_MAX - n);
		int len = (int)argv[i].len < room ? (int)argv[i].len : room;
		n += (size_t)snprintf(args + n, sizeof(args) - n, "'%.*s' ", len,
				      (const char *)argv[i].ptr);
	}
	client_errorf(c, "ERR unknown command '%.*s', with args beginning with: %s",
		      ARG_ECHO(&argv[0]), args);
}

static void unknown_subcommand(struct client *c, const struct command *cmd, const struct arg *argv)
{
	char name[64];
	size_t i = 0;
	for (; cmd->name[i] && i + 1 < sizeof(name); i++)
		name[i] = (char)toupper((unsigned char)cmd->name[i]);
	name[i] = 0;
	client_errorf(c, "ERR unknown subcommand '%.*s'. Try %s HELP.", ARG_ECHO(&argv[1]), name);
}

static bool is_quarantined(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	if (cmd->where != RUN_SPLIT || cmd->key_step <= 0)
		return is_in_quarantine(command_fingerprint(cmd, argc, argv));
	/* Any key may have been the first of the part that crashed. */
	const uint32_t step = (uint32_t)cmd->key_step, one_key = (uint32_t)cmd->first_key + step;
	for (uint32_t skipped = 0; skipped + one_key <= argc; skipped += step) {
		if (is_in_quarantine(command_fingerprint(cmd, one_key, argv + skipped)))
			return true;
	}
	return false;
}

/* An error that a client with these rights, or in this state, gets for the command; or NULL. Valid
 * until the next call. */
static const char *dispatch_refusal(struct client *c, const struct command *cmd, uint32_t argc,
				    const struct arg *argv)
{
	const struct permissions may = { .is_authenticated = !auth_is_missing(c),
					 .may_debug = debug_is_allowed(c) };
	const char *error = permission_refusal(&may, cmd);
	if (!error && __builtin_expect(c->flags & CLIENT_RESTRICTED, 0))
		error = users_refusal(c, cmd, argc, argv);
	if (error)
		return error;
	/* Redis takes a MONITOR client for a kind of replica. */
	if ((c->flags & CLIENT_MONITOR) &&
	    (cmd->flags & (CMD_READONLY | CMD_WRITE | CMD_MAY_REPLICATE)))
		return "ERR Replica can't interact with the keyspace";
	return NULL;
}

/* Whatever EXEC is refused for, its transaction has ended. */
static void refuse(struct client *c, const struct command *cmd, const char *error)
{
	if (cmd->id != COMMAND_exec) {
		client_error(c, error);
		return;
	}
	client_errorf(c, "EXECABORT Transaction discarded because of: %s", error);
	transaction_end(c);
	transaction_unwatch(c);
}

static void wrong_arity(struct client *c, const struct command *cmd)
{
	if (cmd->id == COMMAND_exec)
		refuse(c, cmd, "wrong number of arguments for 'exec' command");
	else
		client_errorf(c, "ERR wrong number of arguments for '%s' command", cmd->name);
}

/* What can be refused at once. True if an error was answered. */
static bool refused(struct client *c, const struct command *cmd, bool unknown_sub, uint32_t argc,
		    const struct arg *argv)
{
	bool is_debug = (cmd->id == COMMAND_debug && argc > 1) || cmd->parent == COMMAND_debug;
	if (!is_debug && !command_arity_ok(cmd, argc)) {
		wrong_arity(c, cmd);
		return true;
	}
	if (!is_debug && unknown_sub) {
		unknown_subcommand(c, cmd, argv);
		return true;
	}
	const char *error = dispatch_refusal(c, cmd, argc, argv);
	if (error) {
		refuse(c, cmd, error);
		return true;
	}
	/* To Redis DEBUG is one command, which looks at its arguments when it runs. */
	if (is_debug && (unknown_sub || !command_arity_ok(cmd, argc))) {
		reply_wrong_subcommand(c, "DEBUG", &argv[1]);
		return true;
	}
	if (pubsub_is_on(c) && pubsub_refuses(c, cmd))
		return true;
	if (proxy.quarantine_count && cmd->where != RUN_PROXY && is_quarantined(cmd, argc, argv)) {
		client_error(
			c,
			"QUARANTINED this command has crashed a shard, here or on a peer, and is "
			"refused for a while (bulkheadctl quarantine list)");
		return true;
	}
	return false;
}

/* A web page can make a browser send us an HTTP request, whose body might be commands: its first
 * line or its Host header ends the connection. */
static bool is_http(struct client *c, const struct arg *name)
{
	static uint64_t last_log_ms;
	if (!arg_is(name, "post") && !arg_is(name, "host:"))
		return false;
	if (!last_log_ms || proxy.mono_ms - last_log_ms >= HTTP_LOG_PERIOD_MS) {
		last_log_ms = proxy.mono_ms;
		log_warn("client %llu at %s sent an HTTP request (%.*s) and was disconnected: "
			 "somebody may be trying to send commands through a web browser",
			 (unsigned long long)c->public_id, c->peer, (int)name->len,
			 (const char *)name->ptr);
	}
	client_close(c);
	return true;
}

static void before_command(struct client *c, const struct command *cmd)
{
	if (c->flags & CLIENT_CACHING)
		tracking_next_command(c);
	c->last_command = cmd;
	c->yield.since_ns = 0;
	c->flags &= ~(uint32_t)(CLIENT_REPLY_SKIP_THIS | CLIENT_ONLY_READS);
	if (c->flags & CLIENT_REPLY_SKIP) {
		c->flags &= ~(uint32_t)CLIENT_REPLY_SKIP;
		c->flags |= CLIENT_REPLY_SKIP_THIS;
	}
}

/* ---- running ---- */

uint64_t dispatch_lap_ns;
/* Since when the causal gate has been closed, and the node has been catching up; 0: it is not. */
static uint64_t gated_ms, syncing_ms;

static void note_since(uint64_t *since_ms, bool holds)
{
	if (!holds)
		*since_ms = 0;
	else if (*since_ms == 0)
		*since_ms = proxy.mono_ms;
}

void dispatch_begin(void)
{
	dispatch_lap_ns = 0;
	note_since(&gated_ms, shards_are_gated());
	note_since(&syncing_ms, shards_catch_up() == MESH_SYNCING);
	scripts_look();
	yield_look();
	pause_look();
	if (cluster_mode(&proxy.settings).replies_need_majority)
		strong_look();
}

bool dispatch_awaits_peers(void)
{
	return gated_ms != 0 || syncing_ms != 0;
}

void dispatch_ran_until(const struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv, bool is_error, uint64_t now_ns)
{
	const uint64_t ns = now_ns - dispatch_lap_ns;
	dispatch_lap_ns = now_ns;
	spans_note(c, cmd, ns / 1000, is_error);
	if (c->answering && transaction_keeps_time(c, cmd, ns))
		return;
	const uint64_t usec = stats_count_command(cmd, ns);
	latency_command(cmd, usec);
	slowlog_add(c, usec, cmd, argc, argv);
}

static void ran_here(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv, bool is_error)
{
	dispatch_ran_until(c, cmd, argc, argv, is_error, clock_mono_ns());
}

static const proxy_command_fn handlers[COMMAND__COUNT] = {
#define COMMAND(number, row, name, parent, arity, where, ...) \
	ONLY_PROXY_##where([COMMAND_##row] = proxy_##row, )
#include "bulkhead/command/table.def"
#undef COMMAND
};

static enum dispatch_result run_handler(struct client *c, const struct command *cmd, uint32_t argc,
					const struct arg *argv)
{
	uint64_t errors = proxy_stats()->error_replies;
	handlers[cmd->id](c, argc, argv);
	if (c->wait == WAIT_PARKED)
		return DISPATCH_PARK;
	if (c->wait == WAIT_ANSWER && c->last) {
		c->last->command = cmd->id; /* to a transaction it is EXEC */
		c->last->began_ns = dispatch_lap_ns;
		slowlog_keep(c->last, cmd, argc, argv);
		return DISPATCH_DONE;
	}
	if (proxy_stats()->error_replies > errors)
		proxy.page->commands[cmd->id].failed++;
	ran_here(c, cmd, argc, argv, proxy_stats()->error_replies > errors);
	return DISPATCH_DONE;
}

/* As in Redis, SSUBSCRIBE and MONITOR can be queued but never run. */
static void run_queued(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv, bool is_refused)
{
	if (is_refused) {
		client_error(c, users_refusal_by_exec(c, cmd, argc, argv));
	} else if (cmd->id == COMMAND_ssubscribe) {
		client_error(c, "ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
	} else if (cmd->id == COMMAND_monitor) {
		client_error(c, "ERR MONITOR isn't allowed for DENY BLOCKING client");
	} else {
		dispatch_lap_ns = clock_mono_ns();
		if (cmd->traits & TRAIT_AUDITED)
			audit_begin(c, cmd, argc, argv);
		if (run_handler(c, cmd, argc, argv) == DISPATCH_DONE &&
		    (cmd->traits & TRAIT_AUDITED))
			audit_end(c);
	}
}

void dispatch_continue(struct client *c)
{
	transaction_continue(c, run_queued);
}

static enum dispatch_result load_script(struct client *c, const struct command *cmd, uint32_t argc,
					const struct arg *argv)
{
	uint64_t epoch = scripts_epoch();
	dispatch_lap_ns = clock_mono_ns();
	if (!c->first && loaded_answer(c, &argv[2])) { /* else a SCRIPT FLUSH may be in flight */
		ran_here(c, cmd, argc, argv, false);
		return DISPATCH_DONE;
	}
	dispatch_lap_ns = 0;
	enum dispatch_result result = route(c, cmd, argc, argv);
	if (result == DISPATCH_DONE)
		loaded_expect(c, &argv[2], epoch);
	return result;
}

/* Sends a command without arguments as the internal one that EXEC would run for it. */
static enum dispatch_result route_as(struct client *c, const struct command *cmd, uint16_t id,
				     const struct arg *argv)
{
	dispatch_lap_ns = 0;
	enum dispatch_result result = route(c, &command_table[id], 1, argv);
	proxy.page->commands[cmd->id].calls += result == DISPATCH_DONE;
	return result;
}

static enum dispatch_result run(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	if (dispatch_lap_ns == 0 && (cmd->where == RUN_PROXY || (cmd->flags & CMD_DIRECT)))
		dispatch_lap_ns = clock_mono_ns();
	if (cmd->id == COMMAND_exec && c->transaction)
		return transaction_exec(c, &argv[0], dispatch_refusal, run_queued);
	if (cmd->id == COMMAND_watch && !c->transaction)
		return transaction_watch(c, argc, argv);
	if (cmd->id == COMMAND_script_load)
		return load_script(c, cmd, argc, argv);
	if (cmd->id == COMMAND_dbsize &&
	    (c->grouping >= GROUPING_NEEDED || pipeline_asks_only_shard(c, cmd)))
		return route_as(c, cmd, COMMAND_shard_dbsize, argv);
	if (cmd->id == COMMAND_randomkey &&
	    (c->grouping >= GROUPING_PIPELINED || pipeline_asks_only_shard(c, cmd)))
		return route_as(c, cmd, COMMAND_shard_randomkey, argv);
	if (cmd->where == RUN_PROXY) {
		c->grouping = GROUPING_NONE; /* for what the handler sends */
		return run_handler(c, cmd, argc, argv);
	}
	if ((cmd->flags & CMD_DIRECT) && direct_run(c, cmd, argc, argv)) {
		ran_here(c, cmd, argc, argv, false);
		return DISPATCH_DONE;
	}
	dispatch_lap_ns = 0;
	if (cmd->parent == COMMAND_object)
		direct_flush_samples(); /* IDLETIME and FREQ show earlier reads */
	if ((cmd->flags & CMD_SCRIPT) && !scripts_announce(cmd, &argv[1]))
		return dispatch_park(c, WAIT_FOR_REPLIES);
	const bool awaits_peers = barriers_concern(cmd);
	if (awaits_peers && proxy.may_redirect && drop_index_deletes_keys(cmd, argc, argv))
		return drop_route(c, cmd, argc, argv);
	enum dispatch_result result = route(c, cmd, argc, argv);
	if (cmd->where == RUN_ONE || result != DISPATCH_DONE)
		return result;
	direct_sample_foreign(c, cmd, argc, argv);
	if (awaits_peers)
		barriers_watch_reply(c, cmd, barriers_on_definition);
	if (cmd->id == COMMAND_flushall && settings_has_save_points(&proxy.settings) &&
	    c->user != &loader_user && !cluster_mode(&proxy.settings).is_member)
		barriers_watch_reply(c, cmd, save_after_flush);
	return result;
}

static enum dispatch_result enqueue(struct client *c, const struct command *cmd, uint32_t argc,
				    const struct arg *argv)
{
	if (pipeline_holds_script(c, cmd, argv))
		return DISPATCH_WAIT;
	if (cmd->id == COMMAND_script_flush)
		scripts_expect_flush();
	if ((cmd->flags & CMD_SCRIPT) && !scripts_announce(cmd, &argv[1]))
		return dispatch_park(c, WAIT_FOR_REPLIES);
	hotkeys_note(c->db, cmd, argc, argv);
	direct_sample_foreign(c, cmd, argc, argv);
	transaction_queue(c, cmd, argc, argv);
	return DISPATCH_DONE;
}

struct parsed {
	const struct client *c;
	const struct command *cmd;
	uint32_t argc;
	const struct arg *argv;
};

static void each_command(const void *source, admit_visit_fn visit, void *arg)
{
	const struct parsed *p = source;
	if (p->cmd->id == COMMAND_exec && p->c->transaction && !transaction_is_spoilt(p->c))
		transaction_each(p->c, visit, arg);
	else
		visit(p->cmd, p->argc, p->argv, arg);
}

__attribute__((noinline)) enum admission dispatch_admit(const struct client *c,
							const struct command *cmd, uint32_t argc,
							const struct arg *argv)
{
	const struct parsed parsed = { c, cmd, argc, argv };
	struct admit_request r = { cmd->flags, c->user == &loader_user, each_command, &parsed };
	if (cmd->id == COMMAND_replconf && (c->flags & CLIENT_TAKES_RDB))
		return ADMIT_RUN; /* a pause is how operators let a replica catch up */
	if (!(cmd->flags & CMD_WRITE) && blocked_has_waited(c))
		return ADMIT_RUN; /* it was admitted before the pause, and only goes on waiting */
	if (cmd->id == COMMAND_exec && c->transaction)
		r.flags = transaction_flags(c);
	else if (!(c->flags & CLIENT_ONLY_READS) && scripts_may_write(cmd, argc, argv))
		r.flags |= CMD_MAY_REPLICATE;
	return admit(&r);
}

/* A script that is called by name goes on if a shard knows that it does not write. */
static enum dispatch_result hold(struct client *c, const struct command *cmd, uint32_t argc,
				 const struct arg *argv)
{
	if (cmd->id != COMMAND_eval && !(c->flags & CLIENT_ONLY_READS) &&
	    scripts_may_write(cmd, argc, argv))
		scripts_ask(c, cmd, argv);
	return DISPATCH_HELD;
}

static enum dispatch_result reject(struct client *c, const struct command *cmd)
{
	proxy.page->commands[cmd->id].rejected++;
	transaction_spoil(c);
	return DISPATCH_DONE;
}

static enum dispatch_result reject_with(struct client *c, const struct command *cmd,
					const char *error)
{
	refuse(c, cmd, error);
	return reject(c, cmd);
}

/* While the node is catching up. Plain clients may use a node in cluster mode, so a short wait
 * comes before MOVED too. */
__attribute__((noinline)) static bool needs_peers(const struct client *c, const struct command *cmd,
						  uint32_t argc, const struct arg *argv)
{
	if (c->user == &loader_user)
		return false;
	return !proxy.may_redirect ||
	       redirect_needs_catch_up(cmd, argc, argv,
				       proxy.mono_ms - syncing_ms >= LOADING_PATIENCE_MS);
}

/* Holds the command for its primary, or sends the client to another node. */
__attribute__((noinline)) static enum dispatch_result check_owner(struct client *c,
								  const struct command *cmd,
								  uint32_t argc,
								  const struct arg *argv)
{
	const char *error = NULL;
	if ((proxy.may_redirect && redirect_must_wait(cmd, argc, argv)) ||
	    (primary_may_hold() && primary_holds(c, cmd, argc, argv, &error)))
		return dispatch_park(c, WAIT_FOR_REPLIES);
	if (error) {
		refuse(c, cmd, error);
		primary_note_refusal(c);
	} else if (!proxy.may_redirect || !redirect_command(c, cmd, argc, argv)) {
		return DISPATCH_NEXT;
	}
	return reject(c, cmd);
}

__attribute__((noinline)) static enum dispatch_result run_as_sentinel(struct client *c,
								      const struct command *cmd,
								      bool unknown_sub,
								      uint32_t argc,
								      const struct arg *argv)
{
	if (!sentinel_knows(cmd, &argv[0])) {
		if (!is_http(c, &argv[0]))
			unknown_command(c, argc, argv);
	} else if (unknown_sub) {
		unknown_subcommand(c, cmd, argv);
	} else if (cmd && !command_arity_ok(cmd, argc)) {
		wrong_arity(c, cmd);
	} else {
		sentinel_run(c, cmd, argc, argv);
	}
	return DISPATCH_DONE;
}

/* If the node serves data and is about to have its users too, the command only waits. */
__attribute__((noinline)) static enum dispatch_result await_users(struct client *c)
{
	if (proxy.mono_ms - c->created_ms < LOADING_PATIENCE_MS ||
	    (syncing_ms == 0 && !shards_loading() && auth_wait_ends_soon()))
		return dispatch_park(c, WAIT_FOR_REPLIES);
	client_error(c, ERR_SYNCING);
	return DISPATCH_DONE;
}

/* ---- the stages: each returns DISPATCH_NEXT, or the result of dispatch() ---- */

/* A command, and what the stages so far have found out about it. */
struct call {
	uint32_t argc;
	const struct arg *argv;
	const struct command *cmd;
	enum admission admission;
	int script_shard;        /* of a proven single-shard script; else -1 */
	uint64_t message_shards; /* on which it may publish messages */
	enum grouping grouping;
};

/* Looks the command up, and checks its arity and the client's rights. */
static enum dispatch_result validate(struct client *c, struct call *call)
{
	const uint32_t argc = call->argc;
	const struct arg *argv = call->argv;
	bool unknown_sub = false;
	const struct command *cmd = __builtin_expect(c->user == &loader_user, 0)
					    ? command_find_original(argc, argv, &unknown_sub)
					    : command_find(argc, argv, &unknown_sub);
	call->cmd = cmd;
	if (!c->is_holding) /* one that came back after waiting was prepared the first time */
		before_command(c, cmd);
	if (__builtin_expect(!(c->flags & CLIENT_AUTHENTICATED), 0) && auth_must_wait(c) &&
	    (cmd ? cmd->id != COMMAND_quit : c->is_sentinel && sentinel_knows(cmd, &argv[0])))
		return await_users(c);
	if (__builtin_expect(c->is_sentinel, 0))
		return run_as_sentinel(c, cmd, unknown_sub, argc, argv);
	if (!cmd) {
		if (!is_http(c, &argv[0]))
			unknown_command(c, argc, argv);
		transaction_spoil(c);
		return DISPATCH_DONE;
	}
	return refused(c, cmd, unknown_sub, argc, argv) ? reject(c, cmd) : DISPATCH_NEXT;
}

static enum dispatch_result reject_loading(struct client *c, const struct call *call,
					   const char *error)
{
	const char *redirection =
		proxy.may_redirect ? redirect_while_loading(c, call->cmd, call->argc, call->argv)
				   : NULL;
	return reject_with(c, call->cmd, redirection ? redirection : error);
}

static enum dispatch_result await_data(struct client *c, const struct call *call,
				       const struct shard_link *loading)
{
	if (loading && proxy.mono_ms - loading->down_since_ms < LOADING_PATIENCE_MS)
		return dispatch_park(c, loading->index);
	return reject_loading(c, call, ERR_LOADING);
}

static enum dispatch_result await_peers(struct client *c, const struct call *call,
					uint64_t since_ms, const char *error)
{
	if (proxy.mono_ms - since_ms < LOADING_PATIENCE_MS)
		return dispatch_park(c, WAIT_FOR_CRON);
	return reject_loading(c, call, error);
}

static void add_read(const struct command *cmd, uint32_t argc, const struct arg *argv, void *read)
{
	footprint_add_read(read, cmd, argc, argv);
}

/* On a replica that has closed partitions. */
__attribute__((noinline)) static enum dispatch_result await_parts(struct client *c,
								  const struct call *call,
								  const struct partset *closed)
{
	struct footprint read = { 0 };
	each_command(&(struct parsed){ c, call->cmd, call->argc, call->argv }, add_read, &read);
	if (!footprint_reads_any(&read, closed, redirect_topology()))
		return DISPATCH_NEXT;
	if (gossippage_refuses_reads(proxy.gossip, proxy.mono_ms))
		return reject_with(c, call->cmd, ERR_TORN);
	return dispatch_park(c, WAIT_FOR_CRON);
}

enum { LINK_STATUS_MS = 10 };

/* Returns true if INFO would say master_link_status:down. A member finds that in a copy of gossip's
 * whole status, which is too large to be made for each command. */
static bool is_stale_replica(void)
{
	static uint64_t known_until_ms;
	static bool is_link_down;
	const struct mesh_routes *routes = primary_roles();
	if (routes == NULL)
		return proxy.settings.replicaof[0] != '\0' &&
		       proxy.clock->follower.state != FOLLOWER_CONNECTED;
	if (routes_sole_primary(routes) == routes->node)
		return false;
	if (proxy.mono_ms >= known_until_ms) {
		is_link_down = member_replication(stats_view())->link != MASTER_LINK_UP;
		known_until_ms = proxy.mono_ms + LINK_STATUS_MS;
	}
	return is_link_down;
}

/* For replica-serve-stale-data no. EXEC and scripts have CMD_STALE, unlike most that they run. */
static bool refuses_as_stale(const struct client *c, const struct command *cmd)
{
	const bool runs_queue = cmd->id == COMMAND_exec && c->transaction;
	const bool needs_data =
		runs_queue ? transaction_flags(c) & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT)
			   : !(cmd->flags & CMD_STALE) || (cmd->flags & CMD_SCRIPT);
	return needs_data && c->user != &loader_user && !c->is_sentinel && is_stale_replica();
}

/* Checks that this node has the data and may serve it. Refusals apply in MULTI too, but the waits
 * that admit() asks for are left to schedule(). */
static enum dispatch_result check_node(struct client *c, struct call *call)
{
	const struct command *cmd = call->cmd;
	/* A master's write cannot be refused with BUSY: the replica would lack it for good. */
	if (__builtin_expect(c->user == &loader_user, 0) && scripts_busy(route_all_shards()))
		return dispatch_park(c, WAIT_FOR_CRON);
	call->admission =
		admit_is_open() ? ADMIT_RUN : dispatch_admit(c, cmd, call->argc, call->argv);
	if (call->admission == ADMIT_READ_ONLY)
		return reject_with(c, cmd, ERR_READ_ONLY_REPLICA);
	if (call->admission == ADMIT_UNSAVED)
		return reject_with(c, cmd, ERR_SAVE_FAILED);
	if (cmd->id == COMMAND_exec && c->transaction && loader_excludes(c, cmd) &&
	    (transaction_flags(c) & (CMD_READONLY | CMD_WRITE | CMD_SCRIPT)))
		return reject_with(c, cmd, ERR_LOADING); /* it was queued before the load */
	const struct shard_link *loading = shards_loading();
	if (!(cmd->flags & CMD_LOADING)) {
		if (loading || loader_excludes(c, cmd))
			return await_data(c, call, loading);
		if (gated_ms != 0)
			return await_peers(c, call, gated_ms, ERR_CATCHING_UP);
		if (syncing_ms != 0 && needs_peers(c, cmd, call->argc, call->argv))
			return await_peers(c, call, syncing_ms, ERR_SYNCING);
	}
	const struct partset *closed = proxy.has_primary ? torn_look() : NULL;
	if (closed != NULL) {
		const enum dispatch_result r = await_parts(c, call, closed);
		if (r != DISPATCH_NEXT)
			return r;
	}
	if (proxy.may_redirect || primary_may_hold()) {
		const enum dispatch_result r = check_owner(c, cmd, call->argc, call->argv);
		if (r != DISPATCH_NEXT)
			return r;
	}
	if (!proxy.settings.replica_serve_stale_data && refuses_as_stale(c, cmd))
		return reject_with(c, cmd, ERR_STALE);
	if (__builtin_expect(proxy.clock->import.holders != 0, 0) &&
	    crdt_import_refuses(c, cmd, call->argc, call->argv))
		return reject_with(c, cmd, ERR_IMPORT_RESERVED);
	if (throttle_refuses(c, cmd, call->argc, call->argv) && c->user != &loader_user)
		return reject_with(c, cmd, ERR_OOM_NODE);
	/* Last, because the node that the client is sent to may have enough replicas. */
	if (call->admission == ADMIT_NO_REPLICAS)
		return reject_with(c, cmd, ERR_NO_REPLICAS);
	return DISPATCH_NEXT;
}

static uint64_t message_shards_of(struct client *c, const struct call *call)
{
	if (call->script_shard >= 0)
		return message_order_has_events(CMD_WRITE | CMD_READONLY)
			       ? 1ull << call->script_shard
			       : 0;
	return call->cmd->id == COMMAND_exec ? transaction_message_shards(c)
					     : message_order_shards(call->cmd, call->argv);
}

/* Makes the command wait for whatever must come before it: the end of a pause, blocked clients,
 * the connection's earlier requests, and eviction. */
static enum dispatch_result schedule(struct client *c, struct call *call)
{
	const struct command *cmd = call->cmd;
	const uint32_t argc = call->argc;
	const struct arg *argv = call->argv;
	if (call->admission == ADMIT_PAUSED)
		return hold(c, cmd, argc, argv);
	if (client_skips(c, cmd))
		return DISPATCH_DONE;
	if ((cmd->flags & CMD_BLOCKING) && blocked_time_out(c)) /* before the cron has seen it */
		return DISPATCH_DONE;
	if (__builtin_expect(cmd->flags & CMD_NO_AUTH, 0) && audit_delays(c, cmd))
		return DISPATCH_WAIT;
	if (yield_concerns(cmd)) {
		const enum dispatch_result r = yield_admit(c, cmd, argc, argv);
		if (r != DISPATCH_DONE)
			return r;
	}
	call->script_shard =
		(cmd->flags & CMD_SCRIPT) ? scripts_confined_shard(cmd, argc, argv) : -1;
	call->message_shards = message_shards_of(c, call);
	enum grouping grouping;
	if (!pipeline_admits(c, cmd, argc, argv, call->message_shards, &grouping))
		return DISPATCH_WAIT;
	call->grouping = grouping;
	if (call->admission == ADMIT_INDEXING)
		return dispatch_park(c, WAIT_FOR_INDEXING);
	if (call->admission == ADMIT_EVICTING)
		return dispatch_park(c, WAIT_FOR_EVICTION);
	if (__builtin_expect(proxy.clock->import.holders != 0, 0) &&
	    !crdt_import_admits(c, cmd, argc, argv))
		return dispatch_park(c, WAIT_FOR_CRON);
	return DISPATCH_NEXT;
}

/* Keeps the command behind what other connections have sent before it, and what is in no ring yet:
 * changes of subscriptions, and the open group. */
static void follow_other_clients(const struct client *c, struct call *call)
{
	const struct command *cmd = call->cmd;
	bool meets = false;
	if (call->message_shards != 0 || cmd->parent == COMMAND_pubsub)
		audience_flush();
	if (!queued_has_group() || call->grouping >= GROUPING_NEEDED || group_has(c))
		return;
	each_command(&(struct parsed){ c, cmd, call->argc, call->argv }, queued_check_group,
		     &meets);
	if (meets && call->grouping != GROUPING_NONE)
		call->grouping = GROUPING_NEEDED;
	else if (meets)
		group_publish();
}

static enum dispatch_result run_single_shard_script(struct client *c, const struct call *call)
{
	dispatch_lap_ns = 0;
	used_note(call->cmd, &call->argv[1]);
	return route_confined(c, call->cmd, (unsigned)call->script_shard, call->argc, call->argv);
}

/* Returns the shards of the request that the command has sent, or 0. `before` was c->last. */
static uint64_t shards_sent_to(const struct client *c, const struct command *cmd,
			       const struct pending *before)
{
	if (c->last == before || !c->last || c->last->state == PENDING_DONE)
		return 0;
	const bool is_routed =
		cmd->where != RUN_PROXY || cmd->id == COMMAND_exec || cmd->id == COMMAND_watch;
	return is_routed ? c->last_shards : 0;
}

/* Answers the command or sends it to its shards, and then reports it. */
static enum dispatch_result execute(struct client *c, const struct call *call)
{
	const struct command *cmd = call->cmd;
	const uint32_t argc = call->argc;
	const struct arg *argv = call->argv;
	const struct pending *before = c->last;
	const bool awaits_release = budget_awaits_release(cmd->flags);
	if (__builtin_expect(key_sampler != NULL, 0)) { /* first, because EXEC frees its queue */
		cross_shard_clear_keys();
		each_command(&(struct parsed){ c, cmd, argc, argv }, cross_shard_add_keys, NULL);
	}
	if (__builtin_expect(cmd->traits & TRAIT_AUDITED, 0))
		audit_begin(c, cmd, argc, argv);
	if ((cmd->flags & (CMD_BLOCKING | CMD_WRITE)) == (CMD_BLOCKING | CMD_WRITE))
		consumers_note_pop(c, blocked_is_suspended(c));
	c->grouping = call->grouping;
	const enum dispatch_result r =
		call->script_shard < 0 ? run(c, cmd, argc, argv) : run_single_shard_script(c, call);
	c->grouping = GROUPING_NONE;
	if (awaits_release && c->first)
		c->flags |= CLIENT_FENCED;
	if (r != DISPATCH_DONE)
		return r;
	if (__builtin_expect(cmd->traits & TRAIT_AUDITED, 0))
		audit_end(c);
	cross_shard_count(cmd, shards_sent_to(c, cmd, before));
	c->message_shards |= call->message_shards & c->busy_shards;
	pipeline_note_sent(c, cmd);
	hotkeys_note(c->db, cmd, argc, argv);
	if (proxy.is_monitored && monitor_shows(cmd) &&
	    !(cmd->id == COMMAND_exec && blocked_is_suspended(c)))
		monitor_feed(c, cmd, argc, argv);
	return DISPATCH_DONE;
}

/* A command that has had to wait passes all stages again, since any answer may have changed. */
enum dispatch_result dispatch(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct call call = { .argc = argc, .argv = argv };
	enum dispatch_result r = validate(c, &call);
	if (c->transaction && r == DISPATCH_NEXT && call.cmd->id == COMMAND_exec)
		r = transaction_resume_searches(c, run_queued);
	if (r == DISPATCH_NEXT)
		r = check_node(c, &call);
	if (r == DISPATCH_NEXT && c->transaction && transaction_takes(call.cmd))
		r = enqueue(c, call.cmd, argc, argv);
	if (r == DISPATCH_NEXT)
		r = schedule(c, &call);
	if (r != DISPATCH_NEXT)
		return r;
	follow_other_clients(c, &call);
	return execute(c, &call);
}
