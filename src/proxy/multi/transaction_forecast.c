/* Gives each key command the rights, protocol, tracking and NO-TOUCH of its place, although the
 * proxy commands that change them run after the request (ADR 166).
 *
 * Invariant: a forecast changes only the transaction. So EXEC can still fail or be repeated.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "multi/forecast.h"
#include "session/session.h"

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

static struct placed_rules *last_rules(const struct transaction *t)
{
	return t->rules.len > 0 ? (struct placed_rules *)(void *)(t->rules.data + t->rules.len) - 1
				: NULL;
}

void transaction_drop_rules(struct transaction *t, size_t from)
{
	for (struct placed_rules *last; (last = last_rules(t)) && last->at >= from;) {
		buf_free(&last->text);
		t->rules.len -= sizeof(*last);
	}
}

void transaction_keep_rules(struct transaction *t, const struct transaction_item *it, size_t at,
			    const struct user *u)
{
	if (!t->refuse || transaction_is_ours(it) ||
	    !(it->cmd->flags & (CMD_SCRIPT | CMD_NEEDS_RULES)))
		return;
	const struct placed_rules *last = last_rules(t);
	const size_t len = u->is_unlimited ? 0 : u->selectors.len;
	if (last && last->text.len == len &&
	    (len == 0 || memcmp(last->text.data, u->selectors.data, len) == 0))
		return;
	struct placed_rules rules = { .at = at };
	if (len > 0)
		buf_append(&rules.text, u->selectors.data, len);
	buf_append(&t->rules, &rules, sizeof(rules));
}

const struct buf *transaction_rules_at(const struct transaction *t, size_t at, size_t *used)
{
	if (*used == t->rules.len)
		return NULL;
	const struct placed_rules *next = (const void *)(t->rules.data + *used);
	if (next->at != at)
		return NULL;
	*used += sizeof(*next);
	return &next->text;
}

void transaction_log_logins(const struct client *c, const struct transaction *t)
{
	struct forecast f = present_state(c);
	struct transaction_item it;
	f.logs_failed_logins = true;
	for (size_t at = 0; t->refuse && t->needs_forecast && transaction_next(t, &at, &it);) {
		if (it.q.shard != REFUSED)
			(void)proxy.client_hooks->foresee(&f, it.cmd, it.q.argc, it.argv);
	}
	proxy.client_hooks->free_forecast(&f);
}

void transaction_forecast(const struct client *c, struct transaction *t, size_t from)
{
	struct forecast f = present_state(c);
	struct transaction_item it;
	transaction_drop_rules(t, from);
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
		transaction_keep_rules(t, &it, begin, f.user);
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
