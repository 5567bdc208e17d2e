/* A command depends on its connection's earlier requests if
 *
 *   - one of them may be retried (CLIENT_FENCED),
 *   - it is a barrier, because the proxy answers it from what the shards have done, or
 *   - both may publish messages, on different shards.
 *
 * It then joins the open group if it can, and waits for their replies otherwise. A group does not
 * help against a retry of a request outside it.
 *
 * Every command depends on an earlier blocking one. If more input follows a blocking command, it
 * opens a trial (session/trial.h), in which the same rule applies.
 */
#include "pipeline.h"

#include "acl/changes.h"
#include "budget.h"
#include "multi/transaction.h"
#include "pubsub/message_order.h"
#include "pubsub/pubsub.h"
#include "redirect/strong.h"
#include "routing/blocked.h"
#include "routing/group.h"
#include "routing/loaded.h"
#include "routing/route.h"
#include "routing/scripts.h"
#include "session/trial.h"

/* A local subscriber finds the publisher's earlier writes because of the batch's horizon. In causal
 * mode a peer's subscribers must find them too. */
static bool must_wait_to_publish(const struct client *c, const struct command *cmd,
				 const struct arg *argv)
{
	return cmd->where == RUN_CHANNEL && proxy.settings.consistency == CONSISTENCY_CAUSAL &&
	       (c->busy_shards & ~(1ull << route_shard_of(argv[1].ptr, argv[1].len))) != 0;
}

/* A new text reaches some shard ahead of the open group and of any retry, and the others can read
 * it there. An earlier EVALSHA must not find it. */
bool pipeline_holds_script(const struct client *c, const struct command *cmd,
			   const struct arg *argv)
{
	if (!(c->flags & CLIENT_NAMES_SCRIPT) || !c->first || proxy.shard_count == 1)
		return false;
	return cmd->id == COMMAND_script_load ? !loaded_has(&argv[2]) : scripts_is_new(cmd, argv);
}

static bool must_wait(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv)
{
	if (strong_is_congested())
		return true;
	if ((c->flags & CLIENT_FENCED) && !group_has(c))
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
	/* It changes the connection's state, which a trial cannot take back. */
	if (cmd->id == COMMAND_watch)
		return !c->trial.is_open && transaction_watch_may_be_grouped(c, argc);
	if (cmd->shard_command)
		return !proxy.may_redirect;
	return cmd->where != RUN_PROXY && cmd->where != RUN_ALL &&
	       !budget_awaits_release(cmd->flags);
}

bool pipeline_asks_only_shard(const struct client *c, const struct command *cmd)
{
	return cmd->shard_command && c->first && proxy.shard_count == 1 && !proxy.may_redirect;
}

static bool has_more_input(const struct client *c)
{
	return c->in_at + c->parser.consumed < c->in.len;
}

/* For a blocking command. */
static bool may_try(struct client *c)
{
	/* Blocked commands that are sent again to a new worker come first. */
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (blocked_must_queue(s))
			return false;
	}
	return c->trial.is_open ||
	       (has_more_input(c) && !blocked_is_suspended(c) && trial_may_open(c));
}

bool pipeline_admits(struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv, uint64_t message_shards, enum grouping *ret)
{
	const bool blocks = (cmd->flags & CMD_BLOCKING) && blocked_may_wait(cmd, argc, argv);
	bool depends = false;
	if (c->first) {
		if (must_wait(c, cmd, argc, argv))
			return false;
		depends = blocks || c->trial.is_open ||
			  (group_has(c) && !(cmd->traits & TRAIT_INDEPENDENT)) ||
			  ((cmd->flags & CMD_BARRIER) && !pubsub_may_join(c, cmd, argc, argv) &&
			   !pipeline_asks_only_shard(c, cmd)) ||
			  message_order_must_wait(c, message_shards);
	}
	c->trial.is_wanted = blocks;
	/* Most commands stop here: one of a single shard is never retried. */
	const bool may_join = (depends || blocks || cmd->where != RUN_ONE) &&
			      (!blocks || may_try(c)) && may_be_member(c, cmd, argc) &&
			      group_accepts(c, cmd);
	if (depends && !may_join)
		return false;
	if (!may_join)
		*ret = GROUPING_NONE;
	else if (depends || blocks)
		*ret = GROUPING_NEEDED;
	else
		*ret = has_more_input(c) ? GROUPING_PIPELINED : GROUPING_SHARED;
	return true;
}

void pipeline_note_sent(struct client *c, const struct command *cmd)
{
	if (c->first && (cmd->traits & TRAIT_FINDS_SCRIPT))
		c->flags |= CLIENT_NAMES_SCRIPT;
	else if (cmd->id == COMMAND_script_flush)
		scripts_expect_flush();
}
