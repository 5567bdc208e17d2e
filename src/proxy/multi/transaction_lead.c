/* Proxy commands at the start of a transaction, such as CONFIG SET before SET (ADR 166).
 *
 *   EXEC ──> the leading commands ──> one request with all key commands ──> the other commands
 *
 * The key commands stay one request, so they remain atomic. The reply of EXEC is open from the
 * start, and holds back the connection's later commands.
 *
 * Invariant: an EXEC that fails as a whole has had no effect. So under WATCH no command with an
 * effect runs first. If the shards refuse their request after such a command, each key command gets
 * that error in its place.
 */
#include "multi/transaction-local.h"

#include "bulkhead/command/arg.h"
#include "reply/pending.h"
#include "session/pause.h"
#include "session/session.h"

/* Redis checks this limit before a transaction starts, and the shards when their request does. */
static bool sets_maxmemory(const struct transaction_item *it)
{
	for (uint32_t i = 2; it->cmd->id == COMMAND_config_set && i < it->q.argc; i += 2) {
		if (arg_is(&it->argv[i], "maxmemory"))
			return true;
	}
	return false;
}

/* Returns true if the command could keep the key commands from running, as CLIENT PAUSE and
 * REPLICAOF can, or has rules of its own. */
static bool must_follow(const struct transaction_item *it)
{
	if (it->cmd->traits & (TRAIT_SHOWS_EFFECTS | TRAIT_SETS_UP))
		return sets_maxmemory(it);
	return (it->cmd->flags & (CMD_ADMIN | CMD_WRITE | CMD_NO_AUTH | CMD_PUBSUB)) ||
	       (it->cmd->traits & TRAIT_SEARCHES);
}

void transaction_lead_plan(const struct client *c, struct transaction *t)
{
	struct transaction_item it;
	bool is_needed = false, has_effect = false;
	for (size_t at = 0; t->searches.place_count == 0 && transaction_next(t, &at, &it);) {
		if (!transaction_is_ours(&it)) {
			t->is_unsent = is_needed && !(has_effect && c->watch.shards != 0);
			t->has_set_up = t->is_unsent && has_effect;
			return;
		}
		if (must_follow(&it))
			return;
		is_needed |= (it.cmd->traits & (TRAIT_SHOWS_EFFECTS | TRAIT_SETS_UP)) != 0;
		has_effect |= !(it.cmd->traits & TRAIT_SHOWS_EFFECTS) &&
			      it.cmd->id != COMMAND_ping && it.cmd->id != COMMAND_echo;
	}
}

bool transaction_is_about_to_send(const struct client *c)
{
	return c->answering && c->answering->is_unsent && !pause_holds(c->answering->flags);
}

static void on_reply(struct pending *p, void *unused)
{
	(void)unused;
	if (!p->client)
		return;
	p->client->answering->of_shards = p->reply;
	p->reply = (struct buf){ 0 };
	transaction_unwatch(p->client);
}

void transaction_lead_send(struct client *c)
{
	struct transaction *t = c->answering;
	c->waits_for = 0; /* any shard's list is tried by the cron */
	c->capture = &t->of_shards;
	const enum dispatch_result r =
		pause_holds(t->flags) ? DISPATCH_PARK : transaction_send(c, t);
	c->capture = NULL;
	if (r != DISPATCH_DONE) {
		client_park(c);
		return;
	}
	t->is_unsent = false;
	if (t->of_shards.len > 0)
		transaction_unwatch(c); /* it was refused */
	else
		c->last->on_done = on_reply;
}
