/* A command depends on its connection's earlier requests if
 *
 *   - one of them may be retried (CLIENT_FENCED),
 *   - it is a barrier, because the proxy answers it from what the shards have done,
 *   - both may publish messages, on different shards, or
 *   - it writes or publishes, and with appendfsync always they write to other shards.
 *
 * It then joins the open group if it can, and waits for their replies otherwise. A group does not
 * help against a retry of a request outside it.
 *
 * Every command depends on an earlier blocking one. A pipeline speculates that it finds data: it
 * and the commands after it join the group, which aborts otherwise. The retry then parses them
 * again (routing/again.c), so they stay in the input buffer and must change nothing in the proxy.
 */
#include "pipeline.h"

#include "bulkhead/base/cluster_mode.h"
#include "acl/acl.h"
#include "budget.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "routing/blocked.h"
#include "routing/routing.h"

/* Blocking commands that go alone after a failed speculation. An abort delays other clients too. */
enum { BACKOFF_MIN = 8, BACKOFF_MAX = 4096 };

/* A local subscriber finds the publisher's earlier writes because of the batch's horizon. In causal
 * mode a peer's subscribers must find them too. */
static bool must_wait_to_publish(const struct client *c, const struct command *cmd,
				 const struct arg *argv)
{
	return cmd->where == RUN_CHANNEL && cluster_mode(&proxy.settings).merges_causally &&
	       (c->busy_shards & ~(1ull << route_shard_of(argv[1].ptr, argv[1].len))) != 0;
}

/* A new text reaches some shard ahead of the open group and of any retry, and the others can read
 * it there. An earlier EVALSHA must not find it. Nor must a flush remove the copies that an earlier
 * EVALSHA needs if its own shard starts cold. */
bool pipeline_holds_script(const struct client *c, const struct command *cmd,
			   const struct arg *argv)
{
	if (!(c->flags & CLIENT_NAMES_SCRIPT) || !c->first || proxy.shard_count == 1)
		return false;
	if (cmd->id == COMMAND_script_flush)
		return true;
	return cmd->id == COMMAND_script_load ? !loaded_has(&argv[2]) : scripts_is_new(cmd, argv);
}

static bool must_wait(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	if (strong_is_congested()) /* replicas can hold only so many uncommitted writes */
		return true;
	if (throttle_limits_pipeline(c, cmd))
		return true;
	if ((c->flags & CLIENT_FENCED) && !group_has(c)) /* it could overtake a retry */
		return !changes_may_join(c, cmd, argc, argv);
	if (pipeline_holds_script(c, cmd, argv))
		return true;
	/* As in Redis, commands behind the client's own slow script wait instead of getting
	 * BUSY. */
	if ((c->flags & CLIENT_IN_SCRIPT) && scripts_busy(c->busy_shards))
		return true;
	return must_wait_to_publish(c, cmd, argv);
}

static bool may_be_member(const struct client *c, const struct command *cmd, uint32_t argc)
{
	if (cmd->id == COMMAND_exec)
		return transaction_may_be_grouped(c);
	/* It changes the connection's state, which a failed speculation cannot take back. */
	if (cmd->id == COMMAND_watch)
		return !c->speculation.is_active && transaction_watch_may_be_grouped(c, argc);
	if (cmd->shard_command)
		return !proxy.may_redirect;
	return cmd->where != RUN_PROXY && cmd->where != RUN_ALL &&
	       !(cmd->traits & TRAIT_RUNS_IN_STEPS) && !budget_awaits_release(cmd->flags);
}

bool pipeline_asks_only_shard(const struct client *c, const struct command *cmd)
{
	return cmd->shard_command && c->first && proxy.shard_count == 1 && !proxy.may_redirect;
}

static bool has_more_input(const struct client *c)
{
	return c->in_at + c->parser.consumed < c->in.len;
}

/* Returns the bit of the shard that has all of the command's few keys, or 0. */
static uint64_t sole_shard(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	enum { KEYS_MAX = 32 };
	struct key_ref keys[KEYS_MAX];
	const int n = command_keys(cmd, argc, argv, keys, KEYS_MAX);
	const uint64_t shards = n <= KEYS_MAX ? route_shards_of(argv, keys, n) : 0;
	return __builtin_popcountll(shards) == 1 ? shards : 0;
}

/* Returns true if c's blocking command can be sent now, without a group: any requests before it are
 * in the same ring, so they are answered first. No other client's command then comes between an
 * XADD and the `XREAD BLOCK … $` that follows it. */
static bool may_block_alone(const struct client *c, const struct command *cmd, uint32_t argc,
			    const struct arg *argv)
{
	if (c->speculation.is_active)
		return false;
	return !c->first || (!(c->flags & CLIENT_FENCED) && c->busy_shards != 0 &&
			     c->busy_shards == sole_shard(cmd, argc, argv));
}

/* Returns true if c's running command, a blocking one, may become a speculative member. */
static bool may_speculate(struct client *c, const struct command *cmd, uint32_t argc,
			  const struct arg *argv)
{
	/* Blocked commands that are sent again to a new worker come first. */
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (blocked_must_queue(s))
			return false;
	}
	if (c->speculation.is_active)
		return true;
	/* A last command saves only its wait for earlier replies. On several shards, that wait and
	 * a narrowed pop cost less than a two-phase commit. */
	if (!has_more_input(c) && !(c->first && sole_shard(cmd, argc, argv) != 0))
		return false;
	if (blocked_is_suspended(c)) /* it has blocked before a handover, and keeps its place */
		return false;
	/* After an abort, other connections' later commands would have passed it. */
	if (may_block_alone(c, cmd, argc, argv) &&
	    (!has_more_input(c) || peek_will_block(c, cmd, argc, argv)))
		return false;
	if (c->speculation.skips > 0) {
		c->speculation.skips -= !c->is_holding;
		return false;
	}
	/* A rewind does not restore these, and treats a silent member as dropped. */
	if (c->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP_THIS | CLIENT_CACHING))
		return false;
	/* A big argument is not in the buffer, and parsing changes an inline command. */
	return c->parser.big_count == 0 && c->in.data[c->in_at] == '*';
}

void pipeline_end_speculation(struct client *c)
{
	uint16_t backoff = c->speculation.backoff;
	if (!c->speculation.has_failed)
		backoff /= 2;
	else if (backoff < BACKOFF_MAX)
		backoff = backoff < BACKOFF_MIN ? BACKOFF_MIN : 2 * backoff;
	c->speculation.backoff = backoff;
	c->speculation.skips = c->speculation.has_failed ? backoff : 0;
	c->speculation.is_active = c->speculation.has_failed = false;
}

/* Returns true if the command, or the transaction that it executes, may write or publish. */
static bool has_effect(const struct client *c, const struct command *cmd)
{
	return command_is_logged(cmd->id == COMMAND_exec ? transaction_kind(c) : cmd) ||
	       cmd->where == RUN_CHANNEL;
}

/* Each shard syncs its own WAL. So a message, or a push that serves a blocked client, could leave
 * one shard while a power failure can still undo the connection's earlier write on another. */
static bool may_overtake_sync(const struct client *c, const struct command *cmd, uint32_t argc,
			      const struct arg *argv, uint64_t message_shards)
{
	if (c->syncing_shards == 0 || proxy.shard_count == 1 || !has_effect(c, cmd))
		return false;
	const uint64_t shards = sole_shard(cmd, argc, argv) | message_shards;
	return shards != c->syncing_shards || __builtin_popcountll(shards) > 1;
}

/* Returns true if only a group or a wait keeps the command after c's requests in flight. */
static bool depends_on_earlier(struct client *c, const struct command *cmd, uint32_t argc,
			       const struct arg *argv, uint64_t message_shards)
{
	if (c->speculation.is_active || may_overtake_sync(c, cmd, argc, argv, message_shards))
		return true;
	if ((cmd->flags & CMD_BLOCKING) && blocked_may_wait(cmd, argc, argv))
		return !may_block_alone(c, cmd, argc, argv) ||
		       message_order_must_wait(c, message_shards);
	/* It would overtake the open group, which is in no ring yet. */
	if (group_has(c) && !(cmd->traits & TRAIT_INDEPENDENT))
		return true;
	/* The proxy would answer before the shards have run them. */
	if ((cmd->flags & CMD_BARRIER) && !pubsub_may_join(c, cmd, argc, argv) &&
	    !pipeline_asks_only_shard(c, cmd))
		return true;
	return message_order_must_wait(c, message_shards);
}

bool pipeline_admits(struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv, uint64_t message_shards, enum grouping *ret)
{
	if (c->first && must_wait(c, cmd, argc, argv))
		return false;
	const bool blocks = (cmd->flags & CMD_BLOCKING) && blocked_may_wait(cmd, argc, argv);
	const bool is_speculative = blocks || c->speculation.is_active;
	const bool depends = c->first && depends_on_earlier(c, cmd, argc, argv, message_shards);
	enum grouping wanted = GROUPING_NONE;
	if (is_speculative)
		wanted = !blocks || may_speculate(c, cmd, argc, argv) ? GROUPING_SPECULATIVE
								      : GROUPING_NONE;
	else if (depends && proxy.shard_count > 1) /* a single ring needs no group to keep order */
		wanted = GROUPING_NEEDED;
	else if (cmd->where != RUN_ONE && proxy.shard_count > 1) /* it may be retried */
		wanted = has_more_input(c) ? GROUPING_PIPELINED : GROUPING_SHARED;
	const bool may_join =
		wanted != GROUPING_NONE && may_be_member(c, cmd, argc) && group_accepts(c, cmd);
	if (depends && !may_join)
		return false;
	*ret = may_join ? wanted : GROUPING_NONE;
	return true;
}

void pipeline_note_sent(struct client *c, const struct command *cmd)
{
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	/* In strong mode a commit covers all shards. EXEC has dropped its commands by now. */
	if (mode.holds_replies && !mode.replies_need_majority &&
	    (command_is_logged(cmd) || cmd->id == COMMAND_exec))
		c->syncing_shards |= c->busy_shards & c->written_shards;
	if (c->first && (cmd->traits & TRAIT_FINDS_SCRIPT))
		c->flags |= CLIENT_NAMES_SCRIPT;
	else if (cmd->id == COMMAND_script_flush)
		scripts_expect_flush();
}
