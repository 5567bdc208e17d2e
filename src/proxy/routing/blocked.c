/* Clients that wait. An errand is a request that stays with a shard until there is something to
 * tell: the command itself, if one shard has all of its keys, or else a shard_await request.
 *
 *   UNSENT → SENT → REGISTERED → (answered)
 *      ↑________________|  the worker that had it is replaced
 *
 * Errands of a shard are kept in the order of their arrival, and sent again in it. A shard that
 * comes back still has the replies that its predecessor had written: errands that were answered, or
 * taken over, by then are known as such when its replies have been taken out up to there. Those
 * that the new worker has found in its ring bear its generation. So nothing is ever sent twice.
 */
#include "routing/blocked.h"

#include <ev.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/resp/writer.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/blocked-local.h"
#include "session/session.h"
#include "stats/stats.h"
#include "util/util.h"

/* A connection that has blocked so many times is a consumer. */
enum { CONSUMER_BLOCKS = 3 };
/* Of a shard's oldest blocked commands, so many are searched for an early attempt. */
enum { EARLY_SEARCH_MAX = 128 };

enum errand_state {
	ERRAND_IDLE, /* the shard knows nothing of it, or has told that there may be something */
	ERRAND_UNSENT,
	ERRAND_SENT,
	ERRAND_REGISTERED,
};

struct errand {
	struct list link; /* in its shard's list */
	struct blocked *blocked;
	struct pending *pending; /* that its answer comes to; NULL when idle */
	unsigned shard;
	uint32_t generation; /* of the worker that has registered it */
	enum errand_state state;
	bool is_known; /* by the shard, which keeps a place for it */
};

/* An order to a shard to forget a client; and the request that will not be answered any more. */
struct cancel {
	struct list link; /* in its shard's `cancels`, until it could be sent */
	unsigned shard;
	uint64_t client, token;
	bool is_quiet;
};

static struct {
	struct list errands; /* of one shard */
	struct list cancels;
	unsigned unsent;
	uint64_t up_tail; /* of its reply ring when the worker came up */
	uint64_t swept;   /* the generation whose predecessors' registrations were forgotten */
} shards[BH_SHARDS_MAX];
static uint64_t due; /* shards for which blocked_step() may have work */

static void try(struct blocked *b);

void blocked_start(void)
{
	for (unsigned s = 0; s < BH_SHARDS_MAX; s++) {
		list_init(&shards[s].errands);
		list_init(&shards[s].cancels);
		shards[s].up_tail = shards[s].swept = 0;
	}
	due = route_all_shards();
}

/* ---- which commands ---- */

bool blocked_may_wait(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	if (!(cmd->flags & CMD_BLOCKING) || cmd->where == RUN_PROXY)
		return false;
	if (cmd->pop != POP_SYNTAX_STREAMS)
		return true;
	/* Wherever it is: a key of this name costs a little, a missed option the reply. */
	for (uint32_t i = 1; i < argc; i++) {
		if (arg_is(&argv[i], "block"))
			return true;
	}
	return false;
}

bool blocked_is_idle(const struct client *c)
{
	const struct blocked *b = c->first ? c->first->blocked : NULL;
	return b && b->is_counted && !b->is_trying;
}

bool blocked_awaits_disk(const struct pending *p)
{
	const struct saving *s = p->blocked->saving;
	return s && s->wants_local && !saving_is_done(s);
}

bool blocked_is_consumer(const struct client *c)
{
	return c->times_blocked >= CONSUMER_BLOCKS;
}

bool blocked_must_queue(unsigned shard)
{
	bool is_up = proxy.shards[shard].state == SHARD_UP;
	return shards[shard].unsent > 0 || !list_empty(&shards[shard].cancels) ||
	       (!is_up && !list_empty(&shards[shard].errands));
}

/* ---- errands ---- */

static void set_state(struct errand *e, enum errand_state state)
{
	BH_ASSERT(e->state != ERRAND_UNSENT || shards[e->shard].unsent > 0);
	BH_ASSERT(state == ERRAND_IDLE || e->pending);
	/* A worker that got it twice would pop twice. */
	BH_ASSERT(state != ERRAND_SENT || e->state == ERRAND_IDLE || e->state == ERRAND_UNSENT);
	shards[e->shard].unsent -= e->state == ERRAND_UNSENT;
	shards[e->shard].unsent += state == ERRAND_UNSENT;
	due |= (uint64_t)(state == ERRAND_UNSENT) << e->shard;
	e->state = state;
}

static bool send_command(struct errand *e, const struct request_head *head)
{
	uint32_t argc;
	struct arg *argv = again_args(e->pending, &argc);
	bool is_sent = route_head(e->pending, e->shard, head, argc, argv);
	mem_free(argv);
	return is_sent;
}

/* Is its shard there, and has everything that its predecessor left been seen? */
static bool is_caught_up(unsigned shard)
{
	const struct shard_link *l = &proxy.shards[shard];
	return l->state == SHARD_UP && shards_has_read_to(l, shards[shard].up_tail);
}

/* A cancellation names only the client, so it must not follow that client's next command. */
static bool may_send(unsigned shard)
{
	return is_caught_up(shard) && list_empty(&shards[shard].cancels);
}

static bool send(struct errand *e)
{
	const struct blocked *b = e->blocked;
	struct request_head head = *again_head(b->pending);
	head.arrival_us = request_pack_arrival(b->arrival, clock_mono_ns());
	bool is_sent = b->is_of_one ? send_command(e, &head)
				    : sources_watch(b->pending, e->shard, head, e->pending);
	if (is_sent) {
		e->pending->is_waiting = false;
		e->is_known = true;
		set_state(e, ERRAND_SENT);
	}
	return is_sent;
}

/* Sends what is to be sent to the shard, in order. */
static void send_unsent(unsigned shard)
{
	if (!may_send(shard))
		return;
	quiet_wake(shard);
	list_each_safe (it, &shards[shard].errands) {
		struct errand *e = list_container(it, struct errand, link);
		if (e->state == ERRAND_UNSENT && !send(e))
			return;
		if (shards[shard].unsent == 0)
			return;
	}
}

/* ---- cancelling ---- */

/* The shard has forgotten the client. If it had served it, its reply came before. */
static void on_cancelled(struct pending *q, void *arg)
{
	struct pending *p = pending_find((uint64_t)(uintptr_t)arg);
	(void)q;
	if (!p)
		return;
	if (p->blocked && pending_wants_reply(p)) {
		blocked_finish(p->blocked);
		return;
	}
	p->on_done = NULL;
	pending_finish(p);
}

static bool send_cancel(const struct cancel *x)
{
	_Static_assert(sizeof(void *) == sizeof(uint64_t), "a token is handed on as a pointer");
	const struct arg name = { (const uint8_t *)"shard_cancel", 12 };
	struct request_head head = { .command = COMMAND_shard_cancel,
				     .client_id = x->client,
				     .resp = 2 };
	head.flags = x->is_quiet ? REQUEST_QUIET : 0;
	struct pending *q = route_to_shard(x->shard, &head, 1, &name);
	if (!q)
		return false;
	q->on_done = on_cancelled;
	q->on_done_arg = (void *)(uintptr_t)x->token;
	return true;
}

static void cancel(unsigned shard, uint64_t client, uint64_t token, bool is_quiet)
{
	struct cancel x = {
		.shard = shard, .client = client, .token = token, .is_quiet = is_quiet
	};
	if (list_empty(&shards[shard].cancels) && send_cancel(&x))
		return;
	struct cancel *later = mem_memdup(&x, sizeof(x));
	later->is_quiet = false;
	list_append(&shards[shard].cancels, &later->link);
	due |= 1ull << shard;
}

static void send_cancels(unsigned shard)
{
	list_each_safe (it, &shards[shard].cancels) {
		struct cancel *x = list_container(it, struct cancel, link);
		if (!send_cancel(x))
			return;
		list_remove(&x->link);
		mem_free(x);
	}
}

/* ---- beginning ---- */

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events);

/* p's client is gone. */
static void blocked_abandon(struct pending *p);
/* p is answered: releases p->blocked. */
static void blocked_end(struct pending *p);

static void release(struct pending *p)
{
	blocked_end(p);
	again_end(p);
}

static bool outlasts_outage(const struct pending *p)
{
	const struct blocked *b = p->blocked;
	if (!b || b->ending != NOT_ENDING)
		return false;
	if (p->again && shards_await_handover(again_head(p)->shards))
		return true;
	if (!(b->is_of_one || b->is_early) || !b->is_counted)
		return false;
	for (uint64_t s = again_head(p)->shards; s != 0; s &= s - 1) {
		if (proxy.shards[__builtin_ctzll(s)].state == SHARD_HELD)
			return false;
	}
	return true;
}

static const struct pending_ops ops = {
	.release = release,
	.abandon = blocked_abandon,
	.memory = again_bytes,
	.outlasts_outage = outlasts_outage,
};

static struct blocked *create(struct pending *p)
{
	BH_ASSERT(!p->blocked);
	struct blocked *b = mem_calloc(1, sizeof(*b));
	b->pending = p;
	b->client = p->client->id;
	b->arrival = clock_mono_ns();
	if (blocked_is_suspended(p->client)) {
		b->arrival = p->client->suspended->arrival;
		b->deadline_ms = p->client->suspended->deadline_ms;
	}
	mem_free(p->client->suspended);
	p->client->suspended = NULL;
	ev_timer_init(&b->timer, on_timer, 0, 0);
	b->timer.data = b;
	p->blocked = b;
	p->ops = &ops;
	client_begin_wait(p->client, WAIT_DATA);
	return b;
}

uint32_t blocked_arrival(const struct client *c)
{
	const uint64_t now_ns = clock_mono_ns();
	return request_pack_arrival(blocked_is_suspended(c) ? c->suspended->arrival : now_ns,
				    now_ns);
}

static void add_errand(struct blocked *b, unsigned shard)
{
	b->errands = mem_realloc(b->errands, (b->count + 1) * sizeof(*b->errands));
	b->errands[b->count++] = (struct errand){ .blocked = b, .shard = shard };
}

/* They do not move any more. */
static void link_errands(struct blocked *b)
{
	for (unsigned i = 0; i < b->count; i++)
		list_append(&shards[b->errands[i].shard].errands, &b->errands[i].link);
}

void blocked_begin(struct pending *p)
{
	struct blocked *b = create(p);
	b->is_of_one = __builtin_popcountll(again_head(p)->shards) == 1;
	b->is_trying = !b->is_of_one;
	if (!b->is_of_one)
		return;
	add_errand(b, (unsigned)__builtin_ctzll(p->shard_mask));
	link_errands(b);
	b->errands[0].pending = p;
	b->errands[0].is_known = true;
	set_state(&b->errands[0], ERRAND_SENT);
}

static void count(struct blocked *b, uint64_t timeout_ms)
{
	if (b->is_counted)
		return;
	b->is_counted = true;
	proxy_stats()->blocked_clients++;
	struct client *c = b->pending->client;
	if (b->pending->again && !blocked_is_consumer(c)) /* WAIT does not count */
		c->times_blocked++;
	consumers_note_waiting(c);
	client_waits(c);
	uint64_t now_ms = clock_mono_ms();
	if (b->deadline_ms != 0)
		timeout_ms = b->deadline_ms > now_ms ? b->deadline_ms - now_ms : 1;
	else if (timeout_ms != 0)
		b->deadline_ms = now_ms + timeout_ms + 1; /* never early */
	else
		return;
	b->has_timeout = true;
	proxy_stats()->clients_with_timeout++;
	ev_now_update(proxy.loop);
	ev_timer_set(&b->timer, (double)timeout_ms / 1000, 0);
	ev_timer_start(proxy.loop, &b->timer);
}

static void uncount(struct blocked *b)
{
	ev_timer_stop(proxy.loop, &b->timer);
	if (!b->is_counted)
		return;
	b->is_counted = false;
	proxy_stats()->blocked_clients--;
	proxy_stats()->clients_with_timeout -= b->has_timeout;
	b->has_timeout = false;
}

void blocked_begin_timer(struct pending *p, uint64_t timeout_ms)
{
	p->parts_left = 0;
	count(create(p), timeout_ms);
}

/* ---- ending ---- */

/* The deadline replaces the timeout of WAIT and WAITAOF. */
static void write_command(const struct blocked *b, struct buf *out)
{
	if (b->saving) {
		buf_printf(out, "WAITAOF %d %lld 0\r\n", b->saving->wants_local,
			   (long long)peer_wait_wanted(b->saving->peers));
	} else if (b->peers) {
		buf_printf(out, "WAIT %lld 0\r\n", (long long)peer_wait_wanted(b->peers));
	} else {
		uint32_t argc;
		struct arg *argv = again_args(b->pending, &argc);
		request_text_write(out, argc, argv);
		mem_free(argv);
	}
}

/* The command has had no effect, and counts as not run. */
static void suspend(const struct blocked *b, struct client *c)
{
	struct buf command = { 0 };
	write_command(b, &command);
	blocked_take_back(c, command.data, command.len, b->deadline_ms, b->arrival);
	buf_free(&command);
}

static const char *error_of(const struct blocked *b)
{
	struct peer_wait *wait = b->saving ? b->saving->peers : b->peers;
	if (b->ending == ENDS_BY_ERROR || b->ending == ENDS_BY_DENIAL)
		return b->ending == ENDS_BY_ERROR ? UNBLOCKED : b->denial;
	return wait ? peer_wait_error(wait) : NULL;
}

static void write_ending(const struct blocked *b)
{
	struct pending *p = b->pending;
	const char *text = error_of(b);
	if (text) {
		resp_write_error(&p->reply, text);
		stats_count_error(text, strlen(text));
	} else if (b->saving) {
		saving_write(b->saving, p->client, &p->reply);
	} else if (b->peers) {
		resp_write_int(&p->reply, peer_wait_count(b->peers));
	} else {
		resp_write_nil_array(&p->reply, p->resp);
	}
}

/* Nothing was found, and nothing will be. */
void blocked_finish(struct blocked *b)
{
	struct pending *p = b->pending;
	buf_clear(&p->reply);
	if (b->ending != ENDS_BY_HANDOVER && b->ending != ENDS_BY_CLOSE)
		write_ending(b);
	else if (p->client && b->ending == ENDS_BY_HANDOVER)
		suspend(b, p->client);
	else if (p->client)
		client_end(p->client);
	pending_finish(p);
}

static void finish_with(struct blocked *b, const char *text, size_t len)
{
	struct pending *p = b->pending;
	buf_clear(&p->reply);
	resp_write_error_n(&p->reply, text, len);
	stats_count_error(text, len);
	pending_finish(p);
}

static bool has_timed_out(uint64_t mask)
{
	while (mask != 0 && !proxy.shards[__builtin_ctzll(mask)].has_timed_out)
		mask &= mask - 1;
	return mask != 0;
}

/* Returns the shard that has the whole command in its ring or its table, or -1. */
static int sole_shard(const struct blocked *b)
{
	const struct pending *p = b->pending;
	if (b->is_of_one)
		return b->errands[0].state != ERRAND_UNSENT ? (int)b->errands[0].shard : -1;
	return p->parts_total == 1 && p->shard_mask != 0 ? __builtin_ctzll(p->shard_mask) : -1;
}

/* Returns true if the command has had no effect, and its crashed shard will not run it. A successor
 * clears is_recovering before it reads the ring. */
static bool take_back(struct pending *p)
{
	const int shard = sole_shard(p->blocked);
	if (command_table[p->command].flags & CMD_READONLY)
		return true;
	if (shard < 0)
		return false;
	const struct shard_link *l = &proxy.shards[shard];
	again_withdraw(p, l->index);
	atomic_thread_fence(memory_order_seq_cst);
	return l->page->is_recovering && l->reply_position >= shards_written_tail(l);
}

/* The outcome of a pipelined blocking command is its group's, which is unknown. So the connection
 * ends before its reply, and the client repeats the rest of the pipeline on the next primary. */
static void end_speculation(struct pending *p)
{
	if (!again_is_speculative(p) || !(command_table[p->command].flags & CMD_BLOCKING))
		return;
	client_end(p->client);
	for (; p; p = p->next)
		p->is_silent = true;
}

/* Ends a command whose shard has timed out. In a handover its client gets the usual reply. If the
 * outcome is unknown, it loses the connection instead, which clients take as that. */
static void end_without_shard(struct pending *p, void *unused)
{
	const struct blocked *b = p->blocked;
	struct client *c = p->client;
	(void)unused;
	if (!b) {
		end_speculation(p);
		return;
	}
	if (!shards_await_handover(again_head(p)->shards)) {
		pending_fail(p, SHARD_TIMED_OUT_IN_FLIGHT);
		return;
	}
	const bool closes =
		b->ending == ENDS_BY_CLOSE || b->ending == ENDS_BY_HANDOVER || !take_back(p);
	buf_clear(&p->reply);
	if (!closes)
		write_ending(b);
	p->is_silent |= closes;
	pending_answer_early(p);
	if (closes)
		client_end(c);
}

void blocked_shard_abandoned(unsigned shard)
{
	pending_each_of_shard(shard, end_without_shard, NULL);
}

/* Ends the waiting as soon as it is known that the command was not served. */
static void end_waiting(struct blocked *b, enum ending ending)
{
	struct errand *e = b->errands;
	if (b->ending != NOT_ENDING)
		return;
	b->ending = ending;
	ev_timer_stop(proxy.loop, &b->timer);
	if (!b->is_of_one) {
		if (!b->is_trying)
			blocked_finish(b);
		else if (pending_may_fail(b->pending) && b->pending->parts_left > 0 &&
			 has_timed_out(b->pending->shard_mask))
			end_without_shard(b->pending, NULL);
	} else if (e->state == ERRAND_UNSENT || FAULT_BREAKS("blocked.cancel")) {
		blocked_finish(b);
	} else {
		b->is_cancelled = true;
		cancel(e->shard, b->client, pending_token(b->pending), false);
		if (proxy.shards[e->shard].has_timed_out)
			end_without_shard(b->pending, NULL);
	}
}

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)events;
	end_waiting(timer->data, ENDS_BY_TIMEOUT);
}

static struct pending *blocked_pending(const struct client *c)
{
	struct pending *p = c->first;
	while (p && !p->blocked)
		p = p->next;
	return p;
}

void blocked_suspend(struct client *c)
{
	struct pending *p = blocked_pending(c);
	if (p)
		end_waiting(p->blocked, ENDS_BY_HANDOVER);
}

void blocked_recall(struct client *c)
{
	struct pending *p = c->wait == WAIT_DATA ? blocked_pending(c) : NULL;
	if (!p || p->blocked->ending != NOT_ENDING)
		return;
	struct blocked *b = p->blocked;
	const int shard = sole_shard(b);
	const bool is_shard_down = shard >= 0 && proxy.shards[shard].state != SHARD_UP;
	/* A client that has only half-closed may wait for the next worker's first attempt. */
	if (is_shard_down &&
	    (b->is_counted || c->is_unreachable || (c->flags & CLIENT_CLOSE_AFTER_REPLY))) {
		p->is_silent = true;
		pending_fail(p, SHARD_TIMED_OUT_IN_FLIGHT);
		client_end(c);
		return;
	}
	uncount(b);
	end_waiting(b, ENDS_BY_CLOSE);
}

void blocked_deny(struct pending *p, const char *error)
{
	if (!p->blocked || p->blocked->ending != NOT_ENDING)
		return;
	p->blocked->denial = mem_strdup(error);
	end_waiting(p->blocked, ENDS_BY_DENIAL);
}

void blocked_judge(struct client *c, refusal_fn refuse)
{
	struct pending *p = blocked_pending(c);
	if (!p || !p->again)
		return; /* WAIT has no keys */
	uint32_t argc;
	struct arg *argv = again_args(p, &argc);
	const char *refusal = refuse(c, &command_table[p->command], argc, argv);
	if (refusal)
		blocked_deny(p, refusal);
	mem_free(argv);
}

uint64_t blocked_unblock(const struct unblock_order *order)
{
	const struct client *c = client_find_public(order->client);
	struct pending *p = c ? blocked_pending(c) : NULL;
	if (c && blocked_has_waited(c)) {
		c->suspended->deadline_ms = proxy.mono_ms;
		c->suspended->ends_with_error = order->with_error;
		return 1;
	}
	if (!p || p->blocked->ending != NOT_ENDING)
		return 0;
	end_waiting(p->blocked, order->with_error ? ENDS_BY_ERROR : ENDS_BY_TIMEOUT);
	return 1;
}

void blocked_unblock_answer(const struct relay_question *q)
{
	struct unblock_order order;
	if (q->len != sizeof(order)) {
		log_warn("proxy %u sent a malformed CLIENT UNBLOCK", q->from);
		return;
	}
	memcpy(&order, q->bytes, sizeof(order));
	uint64_t n = blocked_unblock(&order);
	buf_append(q->answer, &n, sizeof(n));
}

/* The command of one shard stays until the shard has said what became of it. */
static void blocked_abandon(struct pending *p)
{
	struct blocked *b = p->blocked;
	struct errand *e = b->errands;
	uncount(b);
	/* The next worker would run it before it sees the cancellation, and pop for nobody. */
	if (sole_shard(b) >= 0 && !p->is_waiting)
		again_withdraw(p, (unsigned)sole_shard(b));
	if (!b->is_of_one || b->is_cancelled)
		return;
	b->ending = ENDS_BY_TIMEOUT;
	if (e->state == ERRAND_UNSENT) {
		p->parts_left = 0; /* its owner releases it */
		return;
	}
	b->is_cancelled = true;
	cancel(e->shard, b->client, pending_token(p), false);
}

/* The worker must hear of it at once only if the client's turn holds up others. Either the
 * worker finds the cancellation before it sleeps, or this finds its told_ns. One that has served
 * the client by itself has ended the turn. */
static void cancel_watch(const struct errand *e)
{
	const struct pending *p = e->blocked->pending;
	cancel(e->shard, e->blocked->client, e->pending ? pending_token(e->pending) : 0, true);
	if (again_narrowing(p)->home == 1ull << e->shard && !p->wants_again)
		return;
	atomic_thread_fence(memory_order_seq_cst);
	if (atomic_load(&proxy.shards[e->shard].page->told_ns) != 0)
		quiet_wake(e->shard);
}

/* The shard is not asked any more. */
static void drop_errand(struct errand *e)
{
	struct pending *q = e->blocked->is_of_one ? NULL : e->pending;
	enum errand_state state = e->state;
	set_state(e, ERRAND_IDLE);
	list_remove(&e->link);
	if (e->blocked->is_of_one)
		return;
	if (q)
		q->on_done = NULL;
	if (e->is_known)
		cancel_watch(e);
	else if (q && state == ERRAND_UNSENT)
		pending_finish(q);
}

static void blocked_end(struct pending *p)
{
	struct blocked *b = p->blocked;
	if (!b)
		return;
	p->blocked = NULL;
	uncount(b);
	for (unsigned i = 0; i < b->count; i++)
		drop_errand(&b->errands[i]);
	if (b->awaited)
		awaited_destroy(b->awaited);
	blocked_acks_end(b);
	mem_free(b->denial);
	mem_free(b->errands);
	mem_free(b);
}

/* ---- several shards ---- */

/* The shard tells that one of the keys may be worth a try, or that it cannot watch them. */
static void on_told(struct pending *q, void *arg)
{
	struct errand *e = arg;
	struct blocked *b = e->blocked;
	BH_ASSERT(e->pending == q && !b->is_of_one);
	e->pending = NULL;
	set_state(e, ERRAND_IDLE);
	if (q->reply.len > 3 && q->reply.data[0] == '-') {
		e->is_known = false;
		finish_with(b, q->reply.data + 1, q->reply.len - 3);
		return;
	}
	try(b);
}

/* Runs the command again, unless it is under way: then what it misses will be told when the shard
 * is asked again. */
static void try(struct blocked *b)
{
	if (b->is_trying || b->ending != NOT_ENDING)
		return;
	b->is_trying = true;
	proxy.page->extra_parts[b->pending->command]++; /* its call has been counted */
	again_now(b->pending);
}

/* `epochs` is NULL unless direct reads have just found the keys empty. */
static void watch(struct errand *e, const uint32_t *epochs)
{
	BH_ASSERT(e->state == ERRAND_IDLE && !e->pending);
	struct pending *q = pending_create(NULL, &command_table[COMMAND_shard_await], 1);
	q->on_done = on_told;
	q->on_done_arg = e;
	e->pending = q;
	set_state(e, ERRAND_UNSENT);
	const bool was_told = e->is_known;
	if (shards[e->shard].unsent > 1 || !may_send(e->shard) || !send(e))
		return;
	if (epochs && !was_told)
		quiet_confirm(e->shard, epochs[e->shard]);
	else
		quiet_wake(e->shard);
}

static void make_errands(struct blocked *b)
{
	uint64_t mask;
	b->awaited = sources_publish(b->pending, &mask);
	for (; mask != 0; mask &= mask - 1)
		add_errand(b, (unsigned)__builtin_ctzll(mask));
	link_errands(b);
}

static bool keep_waiting(struct pending *p, const uint32_t *epochs)
{
	struct blocked *b = p->blocked;
	b->is_trying = b->is_early = false;
	if (!p->client)
		return false;
	if (b->ending != NOT_ENDING) {
		blocked_finish(b);
		return true;
	}
	if (b->count == 0)
		make_errands(b);
	for (unsigned i = 0; i < b->count; i++) {
		if (b->errands[i].state == ERRAND_IDLE)
			watch(&b->errands[i], epochs);
	}
	client_waits(p->client);
	return true;
}

bool blocked_found_nothing(struct pending *p)
{
	return keep_waiting(p, NULL);
}

void blocked_found_empty(struct pending *p, uint64_t timeout_ms, const uint32_t *epochs)
{
	const struct blocked *b = p->blocked;
	const bool is_ending = b->ending != NOT_ENDING;
	if (b->is_of_one)
		quiet_confirm(b->errands[0].shard, epochs[b->errands[0].shard]);
	else
		(void)keep_waiting(p, epochs);
	if (!is_ending)
		count(p->blocked,
		      timeout_ms); /* last: who sees it blocked pushes after its watches */
}

void blocked_try_early(unsigned shard, unsigned db, uint64_t hash)
{
	unsigned searched = 0;
	if (scripts_may_become_busy(shard))
		return; /* the client could not time out while its attempt is queued */
	list_each (it, &shards[shard].errands) {
		struct blocked *b = list_container(it, struct errand, link)->blocked;
		struct pending *p = b->pending;
		if (++searched > EARLY_SEARCH_MAX)
			return;
		if (b->is_of_one || b->is_trying || !b->is_counted || again_head(p)->db != db)
			continue;
		const int key = awaited_index(b->awaited, hash);
		if (key < 0)
			continue;
		if (blocked_is_consumer(p->client) && narrow_send_early(p, shard, (uint32_t)key)) {
			b->is_trying = b->is_early = true;
			proxy.page->extra_parts[p->command]++; /* as in try() */
		}
		return;
	}
}

/* A notice precedes the attempt's reply in the same ring, and leaves its errand idle. */
bool blocked_was_too_early(struct pending *p)
{
	struct blocked *b = p->blocked;
	if (!b || !b->is_early)
		return false;
	b->is_early = false;
	for (unsigned i = 0; i < b->count; i++) {
		if (b->errands[i].state == ERRAND_IDLE)
			return false;
	}
	proxy.page->commands[p->command].calls++; /* no worker has counted one */
	narrow_reset(p);
	return keep_waiting(p, NULL);
}

bool blocked_gives_up(struct pending *p)
{
	struct blocked *b = p->blocked;
	if (!b || b->ending == NOT_ENDING)
		return false;
	if (!b->awaited && !shards_await_handover(again_head(p)->shards))
		return false;
	proxy.page->commands[p->command].calls++; /* try() has expected a worker to count one */
	blocked_finish(b);
	return true;
}

bool blocked_awaits_primary(const struct pending *p)
{
	return p->blocked && p->blocked->awaited && (command_table[p->command].flags & CMD_WRITE) &&
	       cluster_mode(&proxy.settings).replies_need_majority && !proxy.is_open;
}

/* ---- what shards say ---- */

static bool take_changes(struct pending *p, const uint8_t *bytes, size_t len,
			 struct reply_waiting *ret)
{
	if (len < sizeof(*ret))
		return false;
	memcpy(ret, bytes, sizeof(*ret));
	size_t at = sizeof(*ret);
	for (uint32_t i = 0; i < ret->changes; i++) {
		struct exec_change c;
		if (len - at < sizeof(c))
			return false;
		memcpy(&c, bytes + at, sizeof(c));
		at += sizeof(c);
		if (c.len > len - at || !again_change(p, c.arg, bytes + at, c.len))
			return false;
		at += c.len;
	}
	return true;
}

static void note_registered(struct errand *e, uint32_t generation)
{
	e->generation = generation;
	e->pending->is_waiting = true;
	set_state(e, ERRAND_REGISTERED);
	/* A new worker has returned a quiet pop that was sent to its predecessor. */
	if ((int32_t)(generation - (uint32_t)shards[e->shard].swept) < 0) {
		shards[e->shard].swept = generation;
		due |= 1ull << e->shard;
	}
}

bool blocked_waiting(struct pending *p, const uint8_t *bytes, size_t len)
{
	struct reply_waiting w = { 0 };
	struct blocked *b = p->blocked;
	if (p->command == COMMAND_shard_await) {
		/* Without its errand it is being cancelled. */
		if (len >= sizeof(w))
			memcpy(&w, bytes, sizeof(w));
		if (p->on_done)
			note_registered(p->on_done_arg, w.generation);
		else
			p->is_waiting = true;
		return true;
	}
	if (!b || !take_changes(p, bytes, len, &w))
		return false;
	if (b->is_of_one) {
		note_registered(&b->errands[0], w.generation);
		again_leave_slab(p);
	} else {
		p->found_nothing = true;
	}
	if (pending_wants_reply(p))
		count(b, w.timeout_ms);
	else if (b->is_of_one && !b->is_cancelled)
		blocked_abandon(p);
	return true;
}

void blocked_shard_up(unsigned shard)
{
	shards[shard].up_tail = shards_written_tail(&proxy.shards[shard]);
	due |= 1ull << shard;
}

void blocked_shard_held(unsigned shard, const char *text)
{
	struct list mark;
	list_append(&shards[shard].errands, &mark);
	while (shards[shard].errands.next != &mark) {
		struct list *first = shards[shard].errands.next;
		struct errand *e = list_container(first, struct errand, link);
		bool is_lost = e->state == ERRAND_REGISTERED || e->state == ERRAND_UNSENT;
		list_remove(first);
		list_append(&shards[shard].errands, first);
		if (e->blocked->is_of_one ? is_lost : !e->blocked->is_trying)
			finish_with(e->blocked, text, strlen(text));
	}
	list_remove(&mark);
}

/* The predecessor's: the worker of this generation has never heard of them. */
static void forget_registrations(unsigned shard)
{
	uint32_t generation = (uint32_t)proxy.shards[shard].generation;
	list_each (it, &shards[shard].errands) {
		struct errand *e = list_container(it, struct errand, link);
		bool is_older = (int32_t)(e->generation - generation) < 0;
		if (e->state == ERRAND_REGISTERED && is_older && !e->blocked->is_cancelled)
			set_state(e, ERRAND_UNSENT);
	}
}

uint64_t blocked_step(void)
{
	uint64_t caught_up = 0;
	for (uint64_t left = due; left != 0; left &= left - 1) {
		unsigned s = (unsigned)__builtin_ctzll(left);
		if (shards[s].swept != proxy.shards[s].generation && is_caught_up(s)) {
			shards[s].swept = proxy.shards[s].generation;
			forget_registrations(s);
		}
		send_cancels(s);
		if (shards[s].unsent == 0)
			continue;
		send_unsent(s);
		if (shards[s].unsent == 0)
			caught_up |= 1ull << s;
	}
	for (uint64_t left = due; left != 0; left &= left - 1) {
		unsigned s = (unsigned)__builtin_ctzll(left);
		if (shards[s].swept == proxy.shards[s].generation && shards[s].unsent == 0 &&
		    list_empty(&shards[s].cancels))
			due &= ~(1ull << s);
	}
	blocked_acks_step();
	return caught_up;
}
