/* Where the request of a transaction's key commands stands among its proxy commands (ADR 166).
 *
 *   EXEC ──> the proxy commands before the cut ──> one request ──> the other proxy commands
 *
 * The key commands stay one request, so they remain atomic, and the proxy commands keep their
 * order. A proxy command and a key command that share a *topic*, such as a key or a channel, bound
 * the cut from one side. If no cut is left, the key commands run first, and the shards undo them if
 * that changes a result (transaction_order.c). The connection's own state is no topic, because of
 * transaction_forecast.c.
 *
 * Invariant: an EXEC that fails as a whole has had no effect. So under WATCH no command with an
 * effect runs first. If the shards refuse their request after such a command, each key command gets
 * that error in its place.
 */
#include "multi/transaction-local.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/command/overtaken.h"
#include "reply/reply.h"
#include "session/session.h"

/* Other topics are the hashes of keys, and the inverted hashes of channels. */
enum { TOPIC_ANY_KEY, TOPIC_ANY_CHANNEL, TOPIC_SUBSCRIBERS, TOPIC_EVENTS };

/* A cut, and the proxy command that asks for it. */
struct bound {
	size_t at;
	const struct command *cmd;
};

struct use {
	uint64_t topic;
	struct bound by;
};

struct plan {
	const struct client *c;
	size_t least;
	struct bound most;
	size_t wanted;              /* the least cut that is also right for figures and encodings */
	size_t first_effect;        /* of a proxy command */
	size_t last_key, last_read; /* where those key commands end */
	size_t first_key, first_write;
	bool changes_rights, changes_state, loads_users;
	const struct command *blind_login; /* after ACL LOAD, whose users no forecast knows */
	bool has_events;                   /* a write may publish some */
	struct buf uses;
};

static bool has_word(const struct transaction_item *it, const char *word)
{
	for (uint32_t i = 2; i < it->q.argc; i++) {
		if (arg_is(&it->argv[i], word))
			return true;
	}
	return false;
}

static bool sets(const struct transaction_item *it, const char *setting)
{
	return it->cmd->id == COMMAND_config_set && has_word(it, setting);
}

static bool changes_rights(const struct plan *p, const struct transaction_item *it)
{
	if (it->cmd->id != COMMAND_acl_setuser)
		return it->cmd->id == COMMAND_auth ||
		       (it->cmd->id == COMMAND_hello && has_word(it, "auth"));
	const struct arg *name = &it->argv[2], *own = &p->c->user->name;
	return p->changes_rights || /* an earlier AUTH may have named that user */
	       (name->len == own->len && memcmp(name->ptr, own->ptr, own->len) == 0);
}

static bool changes_mode(const struct command *cmd)
{
	return cmd->id == COMMAND_hello || cmd->id == COMMAND_client_tracking ||
	       cmd->id == COMMAND_client_caching || cmd->id == COMMAND_client_no_touch;
}

/* Returns true if the command could keep the key commands from running, as CLIENT PAUSE and
 * REPLICAOF can, or has rules of its own. Redis checks maxmemory only before a transaction. */
static bool must_follow(const struct transaction_item *it)
{
	if (it->cmd->traits & (TRAIT_SHOWS_EFFECTS | TRAIT_SETS_UP))
		return sets(it, "maxmemory");
	return ((it->cmd->flags & CMD_ADMIN) && it->cmd->id != COMMAND_acl_setuser) ||
	       (it->cmd->traits & TRAIT_SEARCHES);
}

static bool has_effect(const struct command *cmd)
{
	return !(cmd->traits & TRAIT_SHOWS_EFFECTS) && cmd->id != COMMAND_ping &&
	       cmd->id != COMMAND_echo && cmd->id != COMMAND_time;
}

/* ---- topics ---- */

static void use(struct plan *p, uint64_t topic, struct bound by)
{
	buf_append(&p->uses, &(struct use){ topic, by }, sizeof(struct use));
}

/* Returns false if the command names no key. */
static bool use_keys(struct plan *p, const struct transaction_item *it, struct bound by)
{
	static struct scratch room;
	struct key_ref *keys = scratch_take(&room, it->q.argc * sizeof(*keys));
	const int n = command_keys(it->cmd, it->q.argc, it->argv, keys, it->q.argc);
	for (int i = 0; i < n && (uint32_t)i < it->q.argc; i++)
		use(p, hash_xxh3(it->argv[keys[i].index].ptr, it->argv[keys[i].index].len), by);
	return n > 0;
}

static void use_channels(struct plan *p, const struct transaction_item *it, struct bound by)
{
	const bool is_any = it->q.argc == 1 || it->cmd->id == COMMAND_psubscribe ||
			    it->cmd->id == COMMAND_punsubscribe;
	bool may_be_events = it->q.argc == 1;
	/* The channels of events begin with "_", which a pattern can match in four more ways. */
	for (const struct arg *name = it->argv + 1; name < it->argv + it->q.argc; name++) {
		use(p, ~hash_xxh3(name->ptr, name->len), by);
		may_be_events |= name->len > 0 && memchr("_*?[\\", name->ptr[0], is_any ? 5 : 1);
	}
	if (is_any)
		use(p, TOPIC_ANY_CHANNEL, by);
	if (may_be_events && p->has_events)
		use(p, TOPIC_EVENTS, by);
	use(p, TOPIC_SUBSCRIBERS, by);
}

static void note_key_command(struct plan *p, const struct transaction_item *it, struct bound by)
{
	const uint32_t flags = it->cmd->flags;
	if (it->cmd->where == RUN_CHANNEL) {
		use(p, ~hash_xxh3(it->argv[1].ptr, it->argv[1].len), by);
		use(p, TOPIC_ANY_CHANNEL, by);
	} else if (!use_keys(p, it, by) || (flags & CMD_SCRIPT) ||
		   command_unnamed_shards(it->cmd, it->q.argc, it->argv, proxy.shard_count) != 0) {
		use(p, TOPIC_ANY_KEY, by);
	}
	if ((flags & CMD_SCRIPT) || it->cmd->parent == COMMAND_pubsub)
		use(p, TOPIC_SUBSCRIBERS, by);
	if (flags & (CMD_WRITE | CMD_SCRIPT))
		use(p, TOPIC_EVENTS, by);
}

static void precede(struct plan *p, struct bound by)
{
	p->least = MAX(p->least, by.at + 1);
}

static void follow(struct plan *p, struct bound by)
{
	if (by.at < p->most.at)
		p->most = by;
}

static void note_proxy_command(struct plan *p, const struct transaction_item *it, struct bound by)
{
	const struct command *cmd = it->cmd;
	const bool is_of_rights = changes_rights(p, it);
	if (must_follow(it))
		follow(p, by);
	if (has_effect(cmd) && by.at < p->first_effect)
		p->first_effect = by.at;
	p->changes_rights |= is_of_rights;
	p->changes_state |= by.at < p->last_key && (is_of_rights || changes_mode(cmd));
	p->loads_users |= cmd->id == COMMAND_acl_load && proxy.settings.aclfile[0] != '\0';
	if (is_of_rights && p->loads_users && by.at < p->last_key)
		p->blind_login = cmd;
	if (cmd->id == COMMAND_migrate && use_keys(p, it, by))
		use(p, TOPIC_ANY_KEY, by);
	else if (cmd->id != COMMAND_migrate && transaction_can_be_overtaken(cmd))
		use_channels(p, it, by);
}

/* Returns true if the command is better run first, where nothing requires either side. A subscriber
 * must not miss the answer to the transaction's writes, nor a change after its reads. A
 * command that has run needs no forecast, which cannot know every reason for a failure. */
static bool prefers_to_lead(const struct plan *p, const struct transaction_item *it, size_t at)
{
	const struct command *cmd = it->cmd;
	if ((cmd->traits & TRAIT_SUBSCRIBES) || cmd->id == COMMAND_client_unblock)
		return true;
	if (cmd->id == COMMAND_client_tracking || cmd->id == COMMAND_client_caching) {
		if (at < p->last_read && !arg_is(&it->argv[2], "off"))
			return true;
	} else if (changes_mode(cmd) || changes_rights(p, it)) {
		return at < p->last_key;
	}
	return (cmd->traits & (TRAIT_SHOWS_EFFECTS | TRAIT_SETS_UP)) && at < p->last_key &&
	       at < p->first_write;
}

static int compare_uses(const void *a, const void *b)
{
	const struct use *x = a, *y = b;
	if (x->topic != y->topic)
		return x->topic < y->topic ? -1 : 1;
	return (x->by.at > y->by.at) - (x->by.at < y->by.at);
}

/* The pairs that bound the cut most tightly are neighbours in their topic. */
static void bound_by_topics(struct plan *p, const struct transaction *t)
{
	struct transaction_item it;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		if (!transaction_is_ours(&it))
			note_key_command(p, &it, (struct bound){ begin, NULL });
	}
	struct use *uses = (struct use *)(void *)p->uses.data;
	const size_t count = p->uses.len / sizeof(*uses);
	qsort(uses, count, sizeof(*uses), compare_uses);
	for (const struct use *u = uses; u + 1 < uses + count; u++) {
		if (u[0].topic != u[1].topic || !u[0].by.cmd == !u[1].by.cmd)
			continue;
		if (u[0].by.cmd)
			precede(p, u[0].by);
		else
			follow(p, u[1].by);
	}
}

static void find_bounds(struct plan *p, struct transaction *t)
{
	struct transaction_item it;
	bool are_events_on = proxy.settings.notify_keyspace_events != 0;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		are_events_on |= sets(&it, "notify-keyspace-events");
		if (transaction_is_ours(&it))
			continue;
		if (p->last_key == 0)
			p->first_key = begin;
		p->last_key = at;
		if (it.cmd->flags & (CMD_READONLY | CMD_SCRIPT))
			p->last_read = at;
		if (!(it.cmd->flags & (CMD_WRITE | CMD_SCRIPT)))
			continue;
		p->has_events = are_events_on;
		if (begin < p->first_write)
			p->first_write = begin;
	}
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		if (it.cmd->where == RUN_PROXY && it.q.shard != REFUSED)
			note_proxy_command(p, &it, (struct bound){ begin, it.cmd });
	}
	if (p->uses.len > 0)
		bound_by_topics(p, t);
	buf_free(&p->uses);
	if (p->c->watch.shards != 0)
		follow(p, (struct bound){ p->first_effect, &command_table[COMMAND_watch] });
	/* An early search repeats the whole EXEC, so no command may have run by then. */
	if (t->searches.has_write_after_search &&
	    (p->least == 0 || p->least > p->most.at || !transaction_searches_postpone(t)))
		follow(p, (struct bound){ 0, &command_table[COMMAND_ft_search] });
	for (size_t begin = 0, at = 0; begin < p->most.at && transaction_next(t, &at, &it);
	     begin = at) {
		if (p->last_key > 0 && it.cmd->where == RUN_PROXY && prefers_to_lead(p, &it, begin))
			p->wanted = begin + 1;
	}
}

bool transaction_lead_plan(struct client *c, struct transaction *t, refusal_fn refuse)
{
	struct plan p = { .c = c,
			  .most.at = SIZE_MAX,
			  .first_effect = SIZE_MAX,
			  .first_key = SIZE_MAX,
			  .first_write = SIZE_MAX };
	find_bounds(&p, t);
	const bool has_cut = p.least <= p.most.at;
	if (p.blind_login) {
		client_errorf(c, ERR_NO_PLACE, p.blind_login->name, " because of ",
			      command_table[COMMAND_acl_load].name);
		return false;
	}
	transaction_drop_rules(t, 0);
	t->obstacle = has_cut ? NULL : p.most.cmd;
	t->cut = has_cut ? MAX(p.least, p.wanted) : 0;
	t->needs_forecast = p.changes_state;
	t->is_unsent = t->is_leading = t->cut > 0;
	t->has_set_up = p.first_effect < t->cut;
	t->refuse = p.changes_rights ? refuse : NULL;
	transaction_places_plan(t, p.first_key, p.last_key);
	if (t->needs_forecast && t->cut == 0)
		transaction_forecast(c, t, 0);
	return true;
}

/* ---- sending ---- */

bool transaction_is_about_to_send(const struct client *c)
{
	return c->answering && c->answering->is_unsent && !pause_holds(c->answering->flags);
}

static void on_reply(struct pending *p, void *unused)
{
	(void)unused;
	if (!p->client)
		return;
	struct transaction *t = p->client->answering;
	const struct arg bytes = { (const uint8_t *)p->reply.data, (uint32_t)p->reply.len };
	t->is_unsent = t->searches.place_count > 0 && transaction_searches_take_plans(t, bytes);
	if (t->is_unsent) {
		buf_free(&p->reply); /* a search needs a copy of its index */
		return;
	}
	t->of_shards = p->reply;
	p->reply = (struct buf){ 0 };
	transaction_unwatch(p->client);
}

void transaction_lead_send(struct client *c)
{
	struct transaction *t = c->answering;
	if (t->needs_forecast)
		transaction_forecast(c, t, t->at);
	c->waits_for = WAIT_FOR_CRON;
	c->capture = &t->of_shards;
	const enum dispatch_result r =
		pause_holds(t->flags) ? DISPATCH_PARK : transaction_send(c, t);
	c->capture = NULL;
	if (r != DISPATCH_DONE) {
		client_park(c);
		return;
	}
	t->is_unsent = false;
	t->sent_us = clock_real_us();
	if (t->of_shards.len > 0)
		transaction_unwatch(c); /* it was refused */
	else
		c->last->on_done = on_reply;
}
