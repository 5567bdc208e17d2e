/* MULTI … EXEC.
 *
 * Commands of keys go to their shard as one request (command/transaction.h). With keys on several,
 * a home gets all of them and has the others do their part. Those that a proxy runs (PING, SELECT,
 * CLIENT …) stay here: transaction_reply.c, transaction_lead.c, transaction_place.c.
 */
#include "multi/transaction-local.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/resp/writer.h"
#include "budget.h"
#include "memory/memory.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "util/util.h"

enum {
	KEYS_ON_STACK = 16,
	QUEUE_ARGS_MAX = REQUEST_ARGC_MAX - TRANSACTION_ARGS,
	SETTINGS_SEND_BYTES = 64 << 10, /* the text of all settings, and its copies */
};

/* ---- the queue ---- */

void transaction_begin(struct client *c)
{
	BH_ASSERT(!c->transaction);
	c->transaction = mem_calloc(1, sizeof(*c->transaction));
	c->transaction->db = c->db;
	c->transaction->only_frees = true;
}

void transaction_free(struct transaction *t)
{
	buf_free(&t->queue);
	buf_free(&t->of_shards);
	buf_free(&t->led);
	buf_free(&t->steps);
	buf_free(&t->views);
	transaction_drop_rules(t, 0);
	buf_free(&t->rules);
	buf_free(&t->invalidations);
	transaction_places_free(t);
	proxy.page->commands[COMMAND_exec].calls += t->is_uncounted;
	if (t->searches.all.len > 0)
		transaction_searches_free(t);
	if (t->answer)
		pending_finish(t->answer); /* nobody waits for it */
	mem_free(t);
}

void transaction_end(struct client *c)
{
	if (c->transaction)
		transaction_free(c->transaction);
	c->transaction = NULL;
}

void transaction_close(struct client *c)
{
	transaction_end(c);
	if (c->answering)
		transaction_free(c->answering);
	c->answering = NULL;
}

void transaction_spoil(struct client *c)
{
	if (c->transaction)
		c->transaction->is_spoilt = true;
}

bool transaction_is_spoilt(const struct client *c)
{
	return c->transaction && c->transaction->is_spoilt;
}

int64_t transaction_length(const struct client *c)
{
	return c->transaction ? (int64_t)c->transaction->count : -1;
}

size_t transaction_bytes(const struct client *c)
{
	const struct transaction *t = c->answering ? c->answering : c->transaction;
	if (!t)
		return c->watch.bytes;
	return c->watch.bytes + sizeof(*t) + t->queue.cap + t->of_shards.cap + t->searches.all.cap +
	       t->searches.answer_bytes + t->searches.needs_bytes + t->searches.overlays.bytes.cap +
	       (t->answer ? t->answer->reply.cap : 0);
}

bool transaction_may_be_grouped(const struct client *c)
{
	return c->transaction && c->transaction->of_proxy == 0;
}

bool transaction_has_write(const struct client *c)
{
	return c->transaction && (c->transaction->flags & CMD_WRITE);
}

const struct command *transaction_kind(const struct client *c)
{
	bool writes = c->transaction && (c->transaction->flags & (CMD_WRITE | CMD_MAY_REPLICATE));
	return &command_table[writes ? COMMAND_shard_exec : COMMAND_exec];
}

uint64_t transaction_message_shards(const struct client *c)
{
	const struct transaction *t = c->transaction;
	if (!t)
		return 0;
	if (t->flags & CMD_SCRIPT)
		return route_all_shards();
	return message_order_has_events(t->flags) ? t->shards : t->channel_shards;
}

bool transaction_takes(const struct command *cmd)
{
	return !(cmd->traits & TRAIT_NOT_QUEUED);
}

/* A write on another shard costs the coordinator a round trip. So if one shard runs most of the
 * writes, it coordinates (Boyer and Moore's majority vote). */
static void vote_for_home(struct transaction *t, unsigned shard)
{
	if (t->home_votes == 0)
		t->home = shard;
	if (t->home == shard)
		t->home_votes++;
	else
		t->home_votes--;
}

/* Of a command's keys. If it writes one, *ret_home is the shard that runs it. */
static uint64_t shards_of(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  unsigned *ret_home)
{
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	if (cmd->where == RUN_ALL || cmd->where == RUN_HOME_ALL || cmd->where == RUN_SCAN)
		return route_all_shards();
	if (cmd->where == RUN_CHANNEL)
		return 1ull << route_shard_of(argv[1].ptr, argv[1].len);
	int n = command_keys(cmd, argc, argv, few, KEYS_ON_STACK);
	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(cmd, argc, argv, keys, (uint32_t)n);
	}
	const uint64_t shards = route_shards_of(argv, keys, n);
	if (n > 0 && (cmd->flags & (CMD_WRITE | CMD_SCRIPT)))
		*ret_home = n == 1 ? (unsigned)__builtin_ctzll(shards)
				   : command_home(argv, keys, n, proxy.shard_count);
	if (keys != few)
		mem_free(keys);
	if (cmd->where == RUN_SCRIPT)
		return undeclared_shards(argc, argv, shards);
	return shards | command_unnamed_shards(cmd, argc, argv, proxy.shard_count);
}

/* Does its shard run it without any other? */
static bool is_of_one(const struct command *cmd, uint64_t shards)
{
	switch ((enum run_where)cmd->where) {
	case RUN_ONE:
	case RUN_SPLIT:
	case RUN_HOME:
	case RUN_CHANNEL:
		return shards != 0 && (shards & (shards - 1)) == 0;
	default:
		return false;
	}
}

/* Adds a command's shards to the transaction's. Returns its queued.shard. */
static unsigned place(struct transaction *t, const struct command *cmd, uint64_t shards,
		      unsigned home)
{
	t->shards |= shards; /* without keys any will do */
	if (cmd->where == RUN_CHANNEL)
		t->channel_shards |= shards;
	if (home != NO_SHARD)
		vote_for_home(t, home);
	return is_of_one(cmd, shards) ? (unsigned)__builtin_ctzll(shards) : NO_SHARD;
}

static uint32_t args_to_send(const struct command *cmd, uint32_t argc)
{
	if (cmd->traits & TRAIT_SEARCHES)
		return SEARCH_PLACE_ARGC;
	if (transaction_can_be_overtaken(cmd))
		return 4; /* two shard_overtaken: at its place, and at the end */
	return cmd->where == RUN_PROXY ? argc + 2 : argc; /* it may be placed */
}

static void append(struct transaction *t, const struct command *cmd, unsigned shard, uint32_t argc,
		   const struct arg *argv, uint64_t bytes)
{
	static const char zeros[8];
	struct queued q = { .command = cmd->id,
			    .db = (uint16_t)t->db,
			    .shard = (uint8_t)shard,
			    .argc = argc,
			    .bytes = bytes };
	size_t begin = t->queue.len;
	buf_reserve(&t->queue, bytes);
	buf_append(&t->queue, &q, sizeof(q));
	for (uint32_t i = 0; i < argc; i++)
		buf_append(&t->queue, &argv[i].len, sizeof(argv[i].len));
	for (uint32_t i = 0; i < argc; i++)
		buf_append(&t->queue, argv[i].ptr, argv[i].len);
	buf_append(&t->queue, zeros, bytes - (t->queue.len - begin));
	t->count++;
	t->args += args_to_send(cmd, argc);
}

static void add_flags(struct transaction *t, uint32_t flags)
{
	t->flags |= flags & ~(uint32_t)CMD_FREES;
	if ((flags & CMD_WRITE) && !(flags & CMD_FREES))
		t->only_frees = false;
}

uint32_t transaction_flags_of(const struct transaction *t)
{
	return t->flags | (t->only_frees ? (uint32_t)CMD_FREES : 0);
}

uint32_t transaction_flags(const struct client *c)
{
	return transaction_flags_of(c->transaction);
}

static void remember_select(struct transaction *t, const struct arg *argv)
{
	int64_t db;
	if (arg_int(&argv[1], 0, proxy.settings.databases - 1, &db))
		t->db = (unsigned)db;
}

/* What sending a command takes: each argument goes into the request or into whole pages of the
 * slab, and the worker copies it before it looks at its memory. */
static uint64_t send_bytes_of(uint32_t argc, const struct arg *argv)
{
	uint64_t bytes = (uint64_t)argc * BUDGET_ARGUMENT_BYTES;
	for (uint32_t i = 0; i < argc; i++) {
		uint64_t len = argv[i].len;
		bytes += len + (len < REQUEST_INLINE_MAX ? len : slab_touched_bytes(len));
	}
	return bytes;
}

static const char *refusal(const struct transaction *t, const struct command *cmd, uint32_t argc)
{
	if (cmd->flags & CMD_NO_MULTI)
		return "ERR Command not allowed inside a transaction";
	/* EXEC could not send it. */
	if (t->queue.len > proxy.settings.slab_bytes ||
	    args_to_send(cmd, argc) > QUEUE_ARGS_MAX - t->args)
		return "ERR transaction too large for this server: it exceeds slab-bytes";
	return budget_allows(POOL_REQUEST, t->send_bytes) ? NULL : ERR_OOM_NODE;
}

/* EXEC will ask again. */
static const char *shards_refuse(const struct command *cmd, uint64_t shards, uint64_t bytes)
{
	const char *text = scripts_busy(shards);
	for (; shards != 0 && !text; shards &= shards - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(shards);
		text = budget_refusal(proxy.shards[shard].page, cmd->flags, bytes);
	}
	return text;
}

void transaction_queue(struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv)
{
	struct transaction *t = c->transaction;
	uint64_t bytes = sizeof(struct queued) + argc * sizeof(uint32_t);
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	bytes = (bytes + 7) & ~7ull;
	t->send_bytes += send_bytes_of(argc, argv);
	t->send_bytes += cmd->id == COMMAND_config_set ? SETTINGS_SEND_BYTES : 0;
	const char *text = refusal(t, cmd, argc);
	unsigned home = NO_SHARD;
	uint64_t shards = cmd->where == RUN_PROXY ? 0 : shards_of(cmd, argc, argv, &home);
	if (!text && cmd->where != RUN_PROXY)
		text = shards_refuse(cmd, shards, bytes);
	if (text) {
		t->is_spoilt = true;
		client_error(c, text);
		return;
	}
	unsigned shard = NO_SHARD;
	/* What they answer is as of their turn. */
	if (cmd->shard_command) {
		t->has_substitutes = true;
		cmd = &command_table[cmd->shard_command];
		shards = shards_of(cmd, argc, argv, &home);
	}
	if (cmd->where == RUN_PROXY)
		t->of_proxy++;
	else
		shard = place(t, cmd, shards, home);
	if (cmd->where != RUN_PROXY)
		add_flags(t, cmd->flags);
	if (scripts_may_write(cmd, argc, argv))
		t->flags |= CMD_MAY_REPLICATE;
	transaction_searches_note(t, cmd);
	append(t, cmd, shard, argc, argv, bytes);
	if (cmd->id == COMMAND_select)
		remember_select(t, argv);
	resp_write_simple(client_reply(c), "QUEUED");
	client_reply_end(c);
}

/* ---- walking through it ---- */

bool transaction_next(const struct transaction *t, size_t *at, struct transaction_item *ret)
{
	static struct scratch table;
	if (*at == t->queue.len)
		return false;
	const char *p = t->queue.data + *at;
	memcpy(&ret->q, p, sizeof(ret->q));
	struct arg *argv = scratch_take(&table, ret->q.argc * sizeof(*argv));
	const char *lengths = p + sizeof(ret->q), *bytes = lengths + ret->q.argc * sizeof(uint32_t);
	for (uint32_t i = 0; i < ret->q.argc; i++) {
		memcpy(&argv[i].len, lengths + i * sizeof(uint32_t), sizeof(uint32_t));
		argv[i].ptr = (const uint8_t *)bytes;
		bytes += argv[i].len;
	}
	ret->cmd = &command_table[ret->q.command];
	ret->argv = argv;
	*at += ret->q.bytes;
	return true;
}

void transaction_judge(struct client *c, struct transaction *t, struct transaction_item *it,
		       size_t at, refusal_fn refuse)
{
	if (it->q.shard == REFUSED || !refuse(c, it->cmd, it->q.argc, it->argv))
		return;
	t->of_proxy += !transaction_is_ours(it);
	it->q.shard = REFUSED;
	memcpy(t->queue.data + at, &it->q, sizeof(it->q));
}

uint8_t transaction_mode(int resp, uint32_t flags)
{
	enum { IS_SET = 0x80 };
	return (uint8_t)(IS_SET | (resp == 3 ? TRANSACTION_PROTOCOL : 0) |
			 (flags & CLIENT_NO_TOUCH ? TRANSACTION_TOUCH : 0) |
			 (flags & CLIENT_TRACKS ? TRANSACTION_TRACKING : 0));
}

void transaction_keep_mode(const struct client *c, struct transaction *t,
			   struct transaction_item *it, size_t at)
{
	it->q.mode = transaction_mode(c->resp, c->flags);
	memcpy(t->queue.data + at, &it->q, sizeof(it->q));
}

void transaction_reroute(struct client *c)
{
	struct transaction *t = c->transaction;
	struct transaction_item it;
	if (c->watch.shards != 0) {
		c->watch.shards = 1;
		c->watch.has_failed = true;
	}
	if (!t)
		return;
	t->shards = t->channel_shards = t->home_votes = 0;
	for (size_t begin = 0, at = 0; transaction_next(t, &at, &it); begin = at) {
		unsigned home = NO_SHARD;
		if (transaction_is_ours(&it))
			continue;
		const uint64_t shards = shards_of(it.cmd, it.q.argc, it.argv, &home);
		it.q.shard = (uint8_t)place(t, it.cmd, shards, home);
		memcpy(t->queue.data + begin, &it.q, sizeof(it.q));
	}
}

void transaction_each(const struct client *c, transaction_visit_fn visit, void *arg)
{
	struct transaction_item it;
	for (size_t at = 0; transaction_next(c->transaction, &at, &it);)
		visit(it.cmd, it.q.argc, it.argv, arg);
}

void transaction_write_queue(const struct client *c, struct buf *out)
{
	struct transaction_item it;
	for (size_t at = 0; c->transaction && transaction_next(c->transaction, &at, &it);)
		request_text_write(out, it.q.argc, it.argv);
}

/* ---- EXEC ---- */

static void feed_monitors(struct client *c, const struct transaction *t)
{
	struct transaction_item it;
	size_t at = 0;
	while (transaction_next(t, &at, &it)) {
		if (monitor_shows(it.cmd))
			monitor_feed(c, it.cmd, it.q.argc, it.argv);
	}
}

void transaction_count_substitute(const struct command *cmd)
{
	proxy.page->commands[COMMAND_dbsize].calls += cmd->id == COMMAND_shard_dbsize;
	proxy.page->commands[COMMAND_randomkey].calls += cmd->id == COMMAND_shard_randomkey;
}

static void count_substitutes(const struct transaction *t)
{
	struct transaction_item it;
	for (size_t at = 0; transaction_next(t, &at, &it);)
		transaction_count_substitute(it.cmd);
}

static bool is_of_elements(const struct buf *reply)
{
	struct resp_head head;
	return resp_read_head(reply->data, reply->len, &head) == RESP_READ_DONE &&
	       head.type == '*' && !head.is_nil;
}

static void on_reply(struct pending *p, void *arg)
{
	struct transaction *t = arg;
	struct buf told = { 0 };
	if (p->client && transaction_searches_retry(p->client, t, &p->reply))
		return;
	/* Not before: until now it might have been sent again. */
	if (p->client)
		transaction_unwatch(p->client);
	if (p->client && p->reply.len > 0 && p->reply.data[0] == '-')
		transaction_log_logins(p->client, t);
	if (!p->client || !is_of_elements(&p->reply)) {
		transaction_free(t);
		return;
	}
	/* What clients are told meanwhile stands behind the reply, which is yet to be made. */
	pending_take_behind(p, &told);
	if (told.len > 0)
		pubsub_hold(p->client, told.data, told.len);
	buf_free(&told);
	transaction_answer(p->client, t, &p->reply);
	t->answer->is_silent = p->is_silent; /* CLIENT REPLY SKIP was for this one */
}

struct transaction *transaction_of_request(const struct pending *p)
{
	if (!p->client)
		return NULL;
	if (p->on_done == on_reply)
		return p->on_done_arg;
	struct transaction *t = p->client->answering;
	return t && t->is_leading && !t->is_unsent ? t : NULL;
}

static enum dispatch_result send(struct client *c)
{
	struct transaction *t = c->transaction;
	const struct pending *before = c->last;
	enum dispatch_result result = transaction_send(c, t);
	if (result != DISPATCH_DONE)
		return result;
	if (c->last == before || c->last->state == PENDING_DONE) {
		transaction_unwatch(c); /* it was refused */
		return result;
	}
	if (t->of_proxy > 0) {
		/* These may change the connection's state; see transaction_answer(). */
		c->flags |= CLIENT_FENCED | CLIENT_BARRIER;
		c->last->on_done = on_reply;
		c->last->on_done_arg = t;
		t->sent_us = clock_real_us();
		c->transaction = NULL;
		return result;
	}
	if (c->last->again && c->watch.shards != 0)
		transaction_hold_watcher(c);
	transaction_unwatch(c); /* without a hold, it follows EXEC in the ring */
	return result;
}

/* Rights may have changed since the commands were queued. */
static void judge_again(struct client *c, refusal_fn refuse)
{
	struct transaction *t = c->transaction;
	struct transaction_item it;
	size_t at = 0;
	for (size_t begin = 0; transaction_next(t, &at, &it); begin = at)
		transaction_judge(c, t, &it, begin, refuse);
}

static enum dispatch_result discard(struct client *c)
{
	transaction_end(c);
	transaction_unwatch(c);
	return DISPATCH_DONE;
}

enum dispatch_result transaction_resume_searches(struct client *c, transaction_run_fn run)
{
	if (c->transaction->searches.answered == 0)
		return DISPATCH_NEXT;
	const enum dispatch_result r = transaction_searches_run(c, run);
	return r == DISPATCH_DONE ? discard(c) : r;
}

enum dispatch_result transaction_exec(struct client *c, const struct arg *name, refusal_fn refuse,
				      transaction_run_fn run)
{
	struct transaction *t = c->transaction;
	/* Other clients may have taken the room since. A resumed EXEC has its blocks already. */
	if (t->is_spoilt || (!c->move && !budget_allows(POOL_REQUEST, t->send_bytes))) {
		client_errorf(c, "EXECABORT Transaction discarded because of%s",
			      t->is_spoilt ? " previous errors." : ": " ERR_OOM_NODE);
		return discard(c);
	}
	transaction_searches_place(t, c->watch.shards != 0);
	judge_again(c, refuse);
	if (c->first && t->of_proxy > 0)
		return DISPATCH_WAIT;
	if (t->searches.place_count > 0) {
		const enum dispatch_result r = transaction_searches_run(c, run);
		if (r != DISPATCH_NEXT)
			return r == DISPATCH_DONE ? discard(c) : r;
		buf_clear(&t->searches.exec);
		request_text_write(&t->searches.exec, 1, name);
	}
	const bool is_first_attempt = !blocked_is_suspended(c);
	if (t->of_proxy > 0 && !transaction_lead_plan(c, t, refuse))
		return discard(c);
	const bool needs_shards =
		t->count > t->of_proxy || c->watch.shards != 0 || t->searches.place_count > 0;
	bool is_ours = t->is_unsent || !needs_shards;
	enum dispatch_result result = is_ours ? DISPATCH_DONE : send(c);
	if (result != DISPATCH_DONE)
		return result;
	if (proxy.is_monitored && is_first_attempt)
		feed_monitors(c, t);
	if (t->has_substitutes && t->of_proxy == 0 && is_first_attempt)
		count_substitutes(t); /* otherwise the reply does, at their places */
	t->is_uncounted |= is_first_attempt;
	if (is_ours) {
		c->transaction = NULL;
		transaction_answer(c, t, NULL);
	}
	transaction_end(c);
	return result;
}
