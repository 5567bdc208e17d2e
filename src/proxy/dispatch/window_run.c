/* Runs a window of commands (ADR 261). For most commands nearly all stages of dispatch() have
 * nothing to do, which is found out here once for the whole window. Nothing here waits or answers
 * an error: such a command is left to dispatch(). */
#include "dispatch/dispatch-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "acl/acl.h"
#include "budget.h"
#include "direct.h"
#include "direct/direct.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "report/report.h"
#include "session/session.h"
#include "stats/stats.h"
#include "yield.h"

/* Returns true if the stages of dispatch() would do nothing for this connection, but for the checks
 * in passes_alone(). Whoever adds a condition to a stage must add it here or there. */
static bool is_client_plain(const struct client *c)
{
	const uint32_t harmless = CLIENT_DIRTY | CLIENT_HOLDS_OUTPUT | CLIENT_NO_EVICT |
				  CLIENT_NO_TOUCH | CLIENT_RESTRICTED | CLIENT_TRACKS |
				  CLIENT_IS_TARGET | CLIENT_READS_REPLICAS | CLIENT_CAPA_REDIRECT |
				  CLIENT_IN_SCRIPT | CLIENT_NAMES_SCRIPT;
	return (c->flags & ~harmless) == CLIENT_AUTHENTICATED && !c->transaction && !c->answering &&
	       !c->move && !c->suspended && !c->is_sentinel && !c->is_unreachable &&
	       !c->speculation.is_active && c->user != &loader_user && !group_has(c) &&
	       !pubsub_is_on(c) && !((c->flags & CLIENT_IN_SCRIPT) && scripts_busy(c->busy_shards));
}

/* The same for the node. */
static bool is_node_plain(void)
{
	const struct settings *s = &proxy.settings;
	const struct cluster_mode mode = cluster_mode(s);
	const bool watches_commands = proxy.is_monitored || proxy.quarantine_count > 0 || hotkeys ||
				      key_sampler || s->otlp_endpoint[0] != '\0' ||
				      !command_may_share_time(s->slowlog_log_slower_than);
	const bool lacks_data = shards_loading() || loader_is_active() || dispatch_awaits_peers() ||
				(proxy.has_primary && torn_look() != NULL);
	const bool may_refuse = proxy.may_redirect || primary_may_hold() ||
				!s->replica_serve_stale_data || proxy.clock->import.holders != 0;
	const bool orders_commands = (mode.holds_replies && !mode.replies_need_majority) ||
				     strong_is_congested() || queued_has_group() ||
				     message_order_has_events(CMD_WRITE | CMD_READONLY);
	return !watches_commands && !lacks_data && !may_refuse && !orders_commands;
}

/* The checks that depend on the command. They answer nothing: dispatch() repeats them. */
static inline bool passes_alone(struct client *c, const struct keyed_call *call, bool is_open)
{
	const struct command *cmd = call->cmd;
	const uint32_t argc = call->argc;
	const struct arg *argv = call->argv;
	if (((c->flags & CLIENT_RESTRICTED) && !users_allow(c, cmd, argc, argv)) ||
	    (!is_open && dispatch_admit(c, cmd, argc, argv) != ADMIT_RUN))
		return false;
	if ((cmd->flags & (CMD_WRITE | CMD_SCRIPT)) &&
	    (throttle_refuses(c, cmd, argc, argv) || throttle_limits_pipeline(c, cmd) ||
	     budget_awaits_release(cmd->flags)))
		return false;
	if (!yield_concerns(cmd))
		return true;
	c->yield.since_ns = 0;
	return yield_admit(c, cmd, argc, argv) == DISPATCH_DONE;
}

/* The last read takes what is left of the time, since a long reply ends direct_read(). */
static void count_answered(const struct client *c, const struct keyed_call *calls, unsigned n)
{
	BH_ASSERT(n > 0);
	const uint64_t now_ns = clock_mono_ns(),
		       share_ns = command_time_share(now_ns - dispatch_lap_ns, n);
	const struct keyed_call *last = &calls[n - 1];
	for (const struct keyed_call *call = calls, *end = calls; call < last; call = end) {
		while (end < last && end->cmd == call->cmd)
			end++;
		stats_count_calls(call->cmd, share_ns, (unsigned)(end - call));
	}
	dispatch_lap_ns += share_ns * (n - 1);
	dispatch_ran_until(c, last->cmd, last->argc, last->argv, false, now_ns);
}

static bool is_message(const struct keyed_call *call)
{
	return call->cmd->where == RUN_CHANNEL;
}

/* Returns how many of the calls are of the first one's sort, direct reads or messages. */
static unsigned count_direct(struct client *c, const struct keyed_call *calls, unsigned most,
			     bool is_open)
{
	const bool are_messages = is_message(calls);
	unsigned n = 0;
	while (n < most &&
	       (are_messages ? is_message(&calls[n]) : !!answer_kind_of(calls[n].cmd)) &&
	       passes_alone(c, &calls[n], is_open))
		n++;
	return n;
}

/* Answers the reads and messages with which the window begins, and returns how many. Sets
 * *ret_has_missed if the next one has to go to its worker. */
static unsigned answer_window(struct client *c, const struct window *w, bool is_open,
			      bool *ret_has_missed)
{
	unsigned n = 0, done = 0, wanted = 0;
	while (n < w->count && done == wanted && direct_may_read(c) &&
	       (n == 0 || c->last_reply_bytes < LONG_REPLY_BYTES)) {
		const struct keyed_call *calls = &w->calls[n];
		wanted = count_direct(c, calls, w->count - n, is_open);
		if (wanted == 0)
			break;
		if (dispatch_lap_ns == 0)
			dispatch_lap_ns = clock_mono_ns();
		done = is_message(calls) ? direct_publish(c, calls, wanted)
					 : direct_read(c, calls, wanted);
		if (done > 0)
			count_answered(c, calls, done);
		*ret_has_missed = done == 0;
		n += done;
	}
	return n;
}

/* A message must not overtake another shard's. */
static bool may_send_message(const struct client *c, const struct keyed_call *call)
{
	return !(c->first && message_order_must_wait(c, 1ull << call->keys->shard)) &&
	       !cluster_mode(&proxy.settings).merges_causally;
}

static inline bool send_call(struct route_sender *s, struct client *c, const struct window *w,
			     unsigned n)
{
	const struct keyed_call *call = &w->calls[n];
	if (call->cmd->where == RUN_SCRIPT)
		return route_plain_script(s, c, call);
	if (call->cmd->id == COMMAND_watch)
		return transaction_send_watch(s, c, call, w->ends[n] == c->in.len);
	if ((is_message(call) && !may_send_message(c, call)) || !route_plain(s, c, call))
		return false;
	c->message_shards |= (uint64_t)is_message(call) << call->keys->shard;
	return true;
}

/* Sends the commands from `n` on, and returns the first that it has not. With a request in flight,
 * the connection's reads go to the workers too. */
static unsigned send_window(struct client *c, const struct window *w, unsigned n, bool is_open)
{
	/* Long replies and short memory are checked between windows. */
	const bool is_costly = proxy.is_crowded || c->reply_bytes >= LONG_REPLY_BYTES ||
			       c->last_reply_bytes >= LONG_REPLY_BYTES;
	const unsigned end = is_costly ? MIN(n + 1, w->count) : w->count;
	struct route_sender sender;
	dispatch_lap_ns = 0;
	route_begin(&sender, c);
	while (n < end && !w->calls[n].is_spread && passes_alone(c, &w->calls[n], is_open) &&
	       send_call(&sender, c, w, n))
		n++;
	return n;
}

static bool may_run(const struct client *c, enum command_id id)
{
	const struct arg name = arg_of_text(command_table[id].name);
	return users_allow(c, &command_table[id], 1, &name);
}

/* Only a worker knows whether a watched key has changed. */
static bool read_transaction(struct client *c, const struct window *w)
{
	if (!w->only_reads || c->watch.shards != 0 || !direct_may_read(c))
		return false;
	if (dispatch_lap_ns == 0)
		dispatch_lap_ns = clock_mono_ns();
	if (!direct_read_transaction(c, w->calls, w->count))
		return false;
	const uint64_t began_ns = dispatch_lap_ns;
	count_answered(c, w->calls, w->count);
	stats_count_calls(&command_table[COMMAND_multi], 0, 1);
	stats_count_calls(&command_table[COMMAND_exec], dispatch_lap_ns - began_ns, 1);
	return true;
}

static bool send_transaction(struct client *c, struct window *w)
{
	if (!w->has_one_shard || !transaction_send_whole(c, w->calls, w->count, w->args))
		return false;
	c->yield.has_pushed = true; /* as for any EXEC */
	dispatch_lap_ns = 0;
	proxy.page->commands[COMMAND_exec].calls++;
	return true;
}

/* Returns how many commands it has run, with MULTI and EXEC. */
static unsigned run_transaction(struct client *c, struct window *w)
{
	_Static_assert((int)WINDOW_CALLS <= (int)TRANSACTION_WHOLE_MAX, "the table has room");
	if ((c->flags & CLIENT_RESTRICTED) &&
	    !(may_run(c, COMMAND_multi) && may_run(c, COMMAND_exec)))
		return 0;
	for (unsigned i = 0; i < w->count; i++) {
		if (!passes_alone(c, &w->calls[i], true))
			return 0;
	}
	if (!read_transaction(c, w) && !send_transaction(c, w))
		return 0;
	proxy_stats()->requests++;
	c->last_command = &command_table[COMMAND_exec];
	c->total_commands += w->count + 2;
	c->in_at = w->ends[w->count];
	return w->count + 2;
}

unsigned dispatch_window(struct client *c, unsigned most)
{
	static struct window w;
	bool has_missed = false;
	if (!is_client_plain(c) || !is_node_plain())
		return 0;
	window_fill(&w, c, MIN(most, (unsigned)WINDOW_CALLS));
	if (w.count == 0)
		return 0;
	const bool is_open = admit_is_open();
	if (w.is_transaction)
		return is_open ? run_transaction(c, &w) : 0;
	if (w.has_message)
		audience_flush();
	const unsigned answered = answer_window(c, &w, is_open, &has_missed);
	unsigned n = answered;
	if (n < w.count && (n == 0 || has_missed || !(w.calls[n].cmd->flags & CMD_DIRECT)))
		n = send_window(c, &w, n, is_open);
	if (n == 0)
		return 0;
	proxy_stats()->direct_read_misses +=
		has_missed && n > answered && !is_message(&w.calls[answered]);
	proxy_stats()->requests += n;
	c->last_command = w.calls[n - 1].cmd;
	c->total_commands += n;
	c->in_at = w.ends[n - 1];
	return n;
}
