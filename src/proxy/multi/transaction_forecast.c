/* Gives each key command the rights, protocol, tracking and NO-TOUCH of its place, although the
 * proxy commands that change them run after the request (ADR 166).
 *
 * Invariant: a forecast changes only the transaction. So EXEC can still fail or be repeated.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "multi/forecast.h"
#include "session/hooks.h"

static struct forecast present_state(const struct client *c)
{
	return (struct forecast){
		.c = c,
		.user = c->user,
		.resp = c->resp,
		.flags = c->flags,
		.tracking = c->tracking.options,
		.opens_channels = proxy.settings.acl_pubsub_default == ACL_PUBSUB_ALLCHANNELS,
	};
}

static bool needs_rules(const struct transaction_item *it)
{
	return !transaction_is_ours(it) && (it->cmd->flags & (CMD_SCRIPT | CMD_NEEDS_RULES));
}

static bool has_rules_of(const struct transaction *t, const struct user *u)
{
	if (u->is_unlimited)
		return t->rules.len == 0;
	return t->rules.len == u->selectors.len &&
	       memcmp(t->rules.data, u->selectors.data, t->rules.len) == 0;
}

static void take_rules(struct transaction *t, const struct user *u)
{
	t->has_rules = true;
	buf_clear(&t->rules);
	if (!u->is_unlimited)
		buf_append(&t->rules, u->selectors.data, u->selectors.len);
}

const struct command *transaction_forecast_rules(const struct client *c, struct transaction *t)
{
	struct forecast f = present_state(c);
	struct transaction_item it;
	const struct command *change = NULL;
	bool has_script = false, has_conflict = false;
	t->has_rules = false;
	for (size_t at = 0; !has_conflict && transaction_next(t, &at, &it);) {
		const bool runs = it.q.shard != REFUSED &&
				  proxy.client_hooks->foresee(&f, it.cmd, it.q.argc, it.argv);
		if (has_script && transaction_may_change_rights(&it))
			change = it.cmd;
		if (!needs_rules(&it))
			continue;
		has_script = true;
		/* A refusal logs no login, so it must not tell whether a password is right. */
		has_conflict = change && ((f.has_named_other && !c->user->is_unlimited) ||
					  (runs && t->has_rules && !has_rules_of(t, f.user)));
		if (runs)
			take_rules(t, f.user);
	}
	proxy.client_hooks->free_forecast(&f);
	return has_conflict ? change : NULL;
}

void transaction_forecast(const struct client *c, struct transaction *t, size_t from)
{
	struct forecast f = present_state(c);
	struct transaction_item it;
	for (size_t begin = from, at = from; transaction_next(t, &at, &it); begin = at) {
		if (it.q.shard == REFUSED)
			continue;
		const bool runs = proxy.client_hooks->foresee(&f, it.cmd, it.q.argc, it.argv);
		if (transaction_is_ours(&it) && !it.q.is_placed)
			continue; /* it is judged when it runs */
		if (!runs) {
			t->of_proxy += !transaction_is_ours(&it);
			it.q.shard = REFUSED;
			it.q.is_unlogged = true;
		}
		if (needs_rules(&it))
			take_rules(t, f.user);
		t->tracks_early |= (f.flags & CLIENT_TRACKS) != 0;
		it.q.mode = transaction_mode(f.resp, f.flags);
		memcpy(t->queue.data + begin, &it.q, sizeof(it.q));
	}
	proxy.client_hooks->free_forecast(&f);
}

struct buf *transaction_early_invalidations(const struct client *c)
{
	struct transaction *t = c->answering;
	if (!t && c->first)
		t = transaction_of_request(c->first);
	return t && t->tracks_early ? &t->invalidations : NULL;
}

struct arg transaction_rules_user(const struct pending *p)
{
	const struct transaction *t = transaction_of_request(p);
	const char *blank = t && t->rules.len > 0 ? memchr(t->rules.data, ' ', t->rules.len) : NULL;
	if (!blank)
		return (struct arg){ 0 };
	return (struct arg){ (const uint8_t *)t->rules.data, (uint32_t)(blank - t->rules.data) };
}
