/* Clients that subscribe.
 *
 * The commands are barriers of their connection, so a client has at most one of them under way. Its
 * reply, a confirmation for each name, leaves when all shards concerned have answered: from then on
 * every message that counts the client reaches it. Messages for a subscription that some of its
 * shards know already are held back until then. Those for a subscription that ends precede the
 * reply: a RESP2 client would take them for the replies to its next commands.
 *
 * Pipelined commands join the one under way, unless they would reverse a change that a shard has
 * been told of.
 */
#include "pubsub/pubsub.h"

#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "routing/routing.h"
#include "session/session.h"
#include "stats/stats.h"

enum { NAME_BYTES_MAX = 1 << 20, NAME_SLAB_SHARE = 8 };
enum { JOINED_BYTES_MAX = 64 << 10 }; /* of confirmations that wait for each other */
enum { FEW_BYTES = 8 << 10 };         /* of subscriptions that a client may have on a full node */

struct pubsub {
	struct list subscriptions[CHANNEL_KINDS];
	uint32_t count[CHANNEL_KINDS]; /* without those that leave */
	size_t bytes;
	/* the command under way */
	struct pending *reply; /* NULL: there is none */
	uint32_t changing;     /* subscriptions that it waits for */
	uint32_t number;       /* counts the commands that have ended */
	bool is_joined;        /* by later commands */
	struct buf confirmations, held;
};

/* ---- what is known ---- */

bool pubsub_is_on(const struct client *c)
{
	const struct pubsub *ps = c->pubsub;
	if (c->is_sentinel)
		return c->sentinel_channels != NULL;
	return ps &&
	       ps->count[CHANNEL_EXACT] + ps->count[CHANNEL_PATTERN] + ps->count[CHANNEL_SHARD] > 0;
}

unsigned pubsub_count(const struct client *c, enum channel_kind kind)
{
	return c->pubsub ? c->pubsub->count[kind] : 0;
}

struct arg *pubsub_names(const struct client *c, enum channel_kind kind)
{
	uint32_t n = 0;
	struct arg *names = mem_calloc(pubsub_count(c, kind) + 1, sizeof(*names));
	if (!c->pubsub)
		return names;
	list_each (it, &c->pubsub->subscriptions[kind]) {
		const struct subscription *s = list_container(it, struct subscription, of_client);
		const struct audience *a = s->audience;
		if (s->state != SUBSCRIPTION_LEAVES)
			names[n++] = (struct arg){ (const uint8_t *)a->name, a->len };
	}
	return names;
}

size_t pubsub_bytes(const struct client *c)
{
	return c->pubsub ? sizeof(*c->pubsub) + c->pubsub->bytes : 0;
}

static bool forbids(const struct client *c, const struct command *cmd)
{
	return c->resp == 2 && pubsub_is_on(c) && !(cmd->traits & TRAIT_WHILE_SUBSCRIBED);
}

bool pubsub_refuses(struct client *c, const struct command *cmd)
{
	if (!forbids(c, cmd))
		return false;
	client_errorf(c,
		      "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
		      "QUIT / RESET are allowed in this context",
		      cmd->name);
	return true;
}

static bool is_unconfirmed(const struct subscription *s)
{
	const struct pubsub *ps = s->client->pubsub;
	return ps->reply && s->confirmed_at == ps->number + 1;
}

bool pubsub_goes_first(const struct subscription *s)
{
	const struct client *c = s->client;
	const struct pubsub *ps = c->pubsub;
	if (!ps->reply || c->first != ps->reply || c->answering || is_unconfirmed(s))
		return false;
	/* Unless it has to, a message does not overtake one that waits behind the reply. */
	return s->state == SUBSCRIPTION_LEAVES || (ps->held.len == 0 && c->last == ps->reply);
}

/* A change can be reversed without a reply in between only if no shard has been told of it. */
static bool conflicts(const struct subscription *s, enum subscription_state change)
{
	if (change == SUBSCRIPTION_JOINS)
		return s->state == SUBSCRIPTION_LEAVES;
	return is_unconfirmed(s) && s->untold != s->audience->shards;
}

/* Returns false if the command neither subscribes nor unsubscribes. */
static bool read_command(const struct command *cmd, enum channel_kind *ret_kind,
			 enum subscription_state *ret_change)
{
	static const uint16_t ids[][2] = {
		[CHANNEL_EXACT] = { COMMAND_subscribe, COMMAND_unsubscribe },
		[CHANNEL_PATTERN] = { COMMAND_psubscribe, COMMAND_punsubscribe },
		[CHANNEL_SHARD] = { COMMAND_ssubscribe, COMMAND_sunsubscribe },
	};
	for (unsigned kind = 0; kind < sizeof(ids) / sizeof(ids[0]); kind++) {
		if (cmd->id != ids[kind][0] && cmd->id != ids[kind][1])
			continue;
		*ret_kind = (enum channel_kind)kind;
		*ret_change = cmd->id == ids[kind][0] ? SUBSCRIPTION_JOINS : SUBSCRIPTION_LEAVES;
		return true;
	}
	return false;
}

bool pubsub_may_join(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv)
{
	const struct pubsub *ps = c->pubsub;
	enum channel_kind kind;
	enum subscription_state change;
	if (!ps || !ps->reply || c->first != ps->reply || c->last != ps->reply ||
	    !(command_table[ps->reply->command].flags & CMD_PUBSUB) || argc < 2 ||
	    ps->confirmations.len >= JOINED_BYTES_MAX || !read_command(cmd, &kind, &change))
		return false;
	for (uint32_t i = 1; i < argc; i++) {
		const struct subscription *s =
			subscription_find_any(c, kind, argv[i].ptr, argv[i].len);
		if (s && conflicts(s, change))
			return false;
	}
	return true;
}

static struct pubsub *state_of(struct client *c)
{
	if (!c->pubsub) {
		c->pubsub = mem_calloc(1, sizeof(*c->pubsub));
		for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++)
			list_init(&c->pubsub->subscriptions[kind]);
	}
	return c->pubsub;
}

static bool has_subscriptions(const struct pubsub *ps)
{
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		if (!list_empty(&ps->subscriptions[kind]))
			return true;
	}
	return false;
}

static void drop_if_unused(struct client *c)
{
	struct pubsub *ps = c->pubsub;
	if (ps->reply || has_subscriptions(ps) || ps->held.len > 0)
		return;
	buf_free(&ps->confirmations);
	buf_free(&ps->held);
	mem_free(ps);
	c->pubsub = NULL;
}

static void count(struct client *c, enum channel_kind kind, int change)
{
	bool was_on = pubsub_is_on(c);
	c->pubsub->count[kind] += (uint32_t)change;
	proxy_stats()->pubsub_clients += (uint64_t)((int)pubsub_is_on(c) - (int)was_on);
}

/* ---- the reply ---- */

static void confirm(struct client *c, enum channel_kind kind, bool is_joining, const void *name,
		    uint32_t len)
{
	static const char *const words[CHANNEL_KINDS][2] = {
		[CHANNEL_EXACT] = { "unsubscribe", "subscribe" },
		[CHANNEL_PATTERN] = { "punsubscribe", "psubscribe" },
		[CHANNEL_SHARD] = { "sunsubscribe", "ssubscribe" },
	};
	const struct pubsub *ps = c->pubsub;
	struct buf *out = &c->pubsub->confirmations;
	if (kind == CHANNEL_PREFIX)
		return;
	uint32_t n = kind == CHANNEL_SHARD ? ps->count[CHANNEL_SHARD]
					   : ps->count[CHANNEL_EXACT] + ps->count[CHANNEL_PATTERN];
	resp_write_push_head(out, c->resp, 3);
	resp_write_bulk_str(out, words[kind][is_joining]);
	if (name)
		resp_write_bulk(out, name, len);
	else
		resp_write_nil(out, c->resp);
	resp_write_int(out, n);
}

static void write_direct(struct client *c, const struct buf *b)
{
	buf_append(output_tail(&c->out), b->data, b->len);
	client_wrote(c);
}

/* What came meanwhile. */
static void give_held(struct client *c, struct buf *out)
{
	struct buf *held = &c->pubsub->held;
	if (!(c->flags & CLIENT_CLOSING)) /* or it has been forgotten */
		c->pending_bytes -= held->len;
	buf_append(out, held->data, held->len);
	buf_free(held);
	client_wrote(c);
}

/* All that was waited for has happened. */
static void finish(struct client *c)
{
	struct pubsub *ps = c->pubsub;
	struct pending *p = ps->reply;
	ps->reply = NULL;
	ps->number++;
	ps->changing = 0;
	ps->is_joined = false;
	if (pending_wants_reply(p))
		buf_append(&p->reply, ps->confirmations.data, ps->confirmations.len);
	buf_free(&ps->confirmations);
	if (!c->answering)
		give_held(c, p->client ? &p->reply : output_tail(&c->out));
	drop_if_unused(c);
	pending_finish(p);
}

/* Ends the subscriptions that the command changes, also those that their shards know already.
 * Returns true if any was being added. */
static bool end_changing(struct client *c, enum channel_kind kind)
{
	bool were_joining = false;
	list_each_safe (it, &c->pubsub->subscriptions[kind]) {
		struct subscription *s = list_container(it, struct subscription, of_client);
		if (s->state == SUBSCRIPTION_STAYS && !is_unconfirmed(s))
			continue;
		if (s->state != SUBSCRIPTION_LEAVES) {
			were_joining = true;
			count(c, kind, -1);
		}
		pubsub_forget(s);
		subscription_end(s);
	}
	return were_joining;
}

/* Replaces the confirmations, and drops the messages of the subscriptions that were undone. */
static void report_undone(struct client *c, const char *error)
{
	struct pubsub *ps = c->pubsub;
	buf_clear(&ps->confirmations);
	resp_write_error(&ps->confirmations, error);
	stats_count_error(error, strlen(error));
	/* During EXEC all messages are held, and one error cannot answer several commands.
	 * A message that is queued behind the reply may belong to an undone subscription. */
	if ((c->answering && ps->held.len > 0) || ps->is_joined ||
	    (ps->reply->next && ps->reply->next->is_message))
		client_end(c);
	c->pending_bytes -= ps->held.len;
	buf_free(&ps->held);
	if ((c->tracking.options & TRACKING_BCAST) && ps->count[CHANNEL_PREFIX] == 0)
		tracking_set(c, 0, 0);
}

/* Unsubscribing succeeds without the absent shard. Subscribing is undone. */
static void give_up(struct pending *p, const char *not_executed)
{
	struct client *c = p->client;
	bool is_undone = false;
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++)
		is_undone |= end_changing(c, (enum channel_kind)kind);
	if (is_undone)
		report_undone(c, not_executed);
	finish(c);
}

static void await_shards(struct client *c, uint64_t shards)
{
	static const struct pending_ops ops = { .give_up = give_up };
	struct pending *p = pending_create(c, c->last_command, 1);
	p->shard_mask = shards;
	p->ops = &ops;
	c->pubsub->reply = p;
}

/* CLIENT TRACKING is answered as other commands are, and what follows it may read keys: so that
 * waits until all shards tell of their changes. */
static void reply_ok_when_known(struct client *c, uint64_t shards)
{
	struct pubsub *ps = c->pubsub;
	if (ps->changing == 0) {
		drop_if_unused(c);
		reply_ok(c);
		return;
	}
	resp_write_ok(&ps->confirmations);
	await_shards(c, shards);
	c->flags |= CLIENT_FENCED;
	audience_tell_now();
}

/* CLIENT REPLY OFF is not for what a subscriber is told. */
static void reply(struct client *c, enum channel_kind kind, uint64_t shards)
{
	struct pubsub *ps = c->pubsub;
	if (kind == CHANNEL_PREFIX) {
		reply_ok_when_known(c, shards);
		return;
	}
	if (ps->reply) {
		ps->reply->shard_mask |= shards;
		ps->is_joined = true;
		if (ps->changing == 0)
			finish(c);
		return;
	}
	if (ps->changing == 0) {
		if (c->capture)
			buf_append(c->capture, ps->confirmations.data, ps->confirmations.len);
		else
			write_direct(c, &ps->confirmations);
		buf_free(&ps->confirmations);
		drop_if_unused(c);
		return;
	}
	await_shards(c, shards);
	ps->reply->is_silent = false;
	audience_tell_now();
}

void pubsub_changed(struct client *c)
{
	struct pubsub *ps = c->pubsub;
	if (!ps->reply || --ps->changing > 0)
		return;
	finish(c);
}

void pubsub_release(struct client *c)
{
	if (!c->pubsub)
		return;
	give_held(c, output_tail(&c->out));
	drop_if_unused(c);
}

void pubsub_hold(struct client *c, const char *bytes, size_t len)
{
	buf_append(&state_of(c)->held, bytes, len);
	c->pending_bytes += len;
	client_wrote(c); /* the end of the turn looks at its limits */
}

/* ---- SUBSCRIBE ---- */

/* Shards keep subscriptions in their arenas, where they would displace a cache's keys. */
static bool has_room(uint64_t bytes)
{
	return budget_allows(POOL_NEW_SUBSCRIPTIONS, bytes) &&
	       (proxy.settings.maxmemory_policy == POLICY_NOEVICTION ||
		budget_allows(POOL_SUBSCRIPTIONS, budget_subscription_bytes() + bytes));
}

static const char *refusal(const struct client *c, enum channel_kind kind, uint32_t added,
			   const struct arg *names)
{
	uint64_t n = added, shards = 0, bytes = 0;
	uint64_t longest = proxy.settings.slab_bytes / NAME_SLAB_SHARE;
	if (longest > NAME_BYTES_MAX)
		longest = NAME_BYTES_MAX;
	for (unsigned k = 0; k < CHANNEL_KINDS; k++)
		n += pubsub_count(c, (enum channel_kind)k);
	if (n > (uint64_t)proxy.settings.subscriptions_per_client)
		return "ERR too many subscriptions of this client (see subscriptions-per-client)";
	for (uint32_t i = 0; i < added; i++) {
		if (names[i].len > longest)
			return "ERR the name of a channel is too long for this server";
		if (kind == CHANNEL_PATTERN &&
		    glob_is_too_costly((const char *)names[i].ptr, names[i].len, false))
			return ERR_GLOB_TOO_COSTLY;
		uint64_t of_name = audience_shards(kind, names[i].ptr, names[i].len);
		shards |= of_name;
		bytes += subscription_bytes_for(names[i].len, of_name);
	}
	if (pubsub_bytes(c) + bytes > FEW_BYTES && !has_room(bytes))
		return ERR_OOM_NODE;
	return shards_first_refusal(shards);
}

static void add(struct subscription *s)
{
	struct pubsub *ps = state_of(s->client);
	list_append(&ps->subscriptions[s->audience->kind], &s->of_client);
	ps->bytes += subscription_bytes(s);
	budget_count_subscriptions((int64_t)subscription_bytes(s));
	count(s->client, s->audience->kind, 1);
}

bool pubsub_restore(struct client *c, enum channel_kind kind, uint32_t n, const struct arg *names)
{
	for (uint32_t i = 0; i < n; i++) {
		if (names[i].len > NAME_BYTES_MAX ||
		    subscription_find(c, kind, names[i].ptr, names[i].len))
			return false;
		add(subscription_restore(c, kind, names[i].ptr, names[i].len));
	}
	return true;
}

bool pubsub_subscribe(struct client *c, enum channel_kind kind, uint32_t n, const struct arg *names)
{
	const char *text = refusal(c, kind, n, names);
	uint64_t shards = 0;
	if (text) {
		client_error(c, text);
		return false;
	}
	struct pubsub *ps = state_of(c);
	for (uint32_t i = 0; i < n; i++) {
		const struct arg *a = &names[i];
		if (!subscription_find(c, kind, a->ptr, a->len)) {
			struct subscription *s = subscription_join(c, kind, a->ptr, a->len);
			s->confirmed_at = ps->number + 1;
			add(s);
			ps->changing++;
			shards |= s->audience->shards;
		}
		confirm(c, kind, true, a->ptr, a->len);
	}
	reply(c, kind, shards);
	return true;
}

/* ---- UNSUBSCRIBE ---- */

void pubsub_forget(struct subscription *s)
{
	s->client->pubsub->bytes -= subscription_bytes(s);
	budget_count_subscriptions(-(int64_t)subscription_bytes(s));
	list_remove(&s->of_client);
}

static uint64_t leave(struct client *c, struct subscription *s)
{
	struct pubsub *ps = c->pubsub;
	struct audience *a = s->audience;
	uint64_t shards = a->shards;
	count(c, a->kind, -1);
	confirm(c, a->kind, false, a->name, a->len);
	if (s->state == SUBSCRIPTION_STAYS && !shards_first_refusal(shards)) {
		ps->changing++;
		subscription_leave(s);
		return shards;
	}
	ps->changing -= s->state == SUBSCRIPTION_JOINS && ps->changing > 0;
	pubsub_forget(s);
	subscription_end(s);
	return 0;
}

static uint64_t leave_all(struct client *c, enum channel_kind kind)
{
	uint64_t shards = 0;
	if (pubsub_count(c, kind) == 0)
		confirm(c, kind, false, NULL, 0);
	list_each_safe (it, &c->pubsub->subscriptions[kind])
		shards |= leave(c, list_container(it, struct subscription, of_client));
	return shards;
}

void pubsub_unsubscribe(struct client *c, enum channel_kind kind, uint32_t n,
			const struct arg *names)
{
	uint64_t shards = 0;
	(void)state_of(c);
	if (n == 0)
		shards = leave_all(c, kind);
	for (uint32_t i = 0; i < n; i++) {
		const struct arg *a = &names[i];
		struct subscription *s = subscription_find(c, kind, a->ptr, a->len);
		if (s)
			shards |= leave(c, s);
		else
			confirm(c, kind, false, a->ptr, a->len);
	}
	reply(c, kind, shards);
}

bool pubsub_evict(struct client *c, enum channel_kind kind,
		  bool (*is_evicted)(const void *name, size_t len))
{
	struct pubsub *ps = c->pubsub;
	if (!ps)
		return true;
	if (ps->reply)
		return false;
	list_each_safe (it, &ps->subscriptions[kind]) {
		struct subscription *s = list_container(it, struct subscription, of_client);
		if (!is_evicted(s->audience->name, s->audience->len))
			continue;
		count(c, kind, -1);
		confirm(c, kind, false, s->audience->name, s->audience->len);
		pubsub_forget(s);
		subscription_end(s);
	}
	if (ps->confirmations.len > 0)
		push_give(c, &ps->confirmations, 0, PUSH_LAST);
	buf_free(&ps->confirmations);
	drop_if_unused(c);
	return true;
}

void pubsub_close(struct client *c)
{
	struct pubsub *ps = c->pubsub;
	if (!ps)
		return;
	for (unsigned kind = 0; kind < CHANNEL_KINDS; kind++) {
		if (ps->count[kind] > 0)
			count(c, (enum channel_kind)kind, -(int)ps->count[kind]);
		list_each_safe (it, &ps->subscriptions[kind]) {
			struct subscription *s = list_container(it, struct subscription, of_client);
			pubsub_forget(s);
			subscription_end(s);
		}
	}
	if (ps->reply) {
		finish(c);
		return;
	}
	buf_free(&ps->held);
	drop_if_unused(c);
}
