/* Taking part in an operation that another shard runs: holding still, running what its home asks
 * for, and ending as the home decides. */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/tx.h"
#include "blocking/blocking.h"
#include "crossshard/fence-local.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum {
	OUTSIDE_EVERY_MS = 1000,
	PROMISE_BYTES_MAX = 16 << 10, /* of undo and of the log: more is not prepared twice */
	EAGER_PREPARES_MAX = 4,
};

struct part {
	struct fence_op op;
	struct link *link;
	const struct request_head *head;
	uint64_t position;
	uint64_t look_ns;      /* when to look outside again */
	uint64_t outbox_bytes; /* of the longest answer */
	unsigned prepares;     /* how often the transaction was prepared */
	bool is_open;          /* the transaction */
	bool is_over_limit;    /* see FENCE_ERROR_LIMIT */
	struct buf orders;     /* for the next answer: struct fence_order and message, … */
	/* Where the transaction was when it was prepared. */
	struct tx_savepoint unprepared;
	struct tx_scope scope;
};

static const struct fence_words *home_words(const struct part *p)
{
	return fence_of(p->op.w, p->op.home);
}

static enum fence_state own_state(const struct part *p)
{
	return fence_state_in(&p->op.w->page->fence, p->op.key);
}

/* ---- what the home asks for ---- */

static bool has_request(const struct part *p)
{
	const struct worker *w = p->op.w;
	enum fence_state state = own_state(p);
	return (state == FENCE_READY || state == FENCE_PREPARED) &&
	       fence_is_asked(home_words(p), &w->page->fence, w->index, p->op.key);
}

static void tell_answer(struct part *p)
{
	struct worker *w = p->op.w;
	struct fence_words *own = &w->page->fence;
	uint64_t before = atomic_load_explicit(&own->answered, memory_order_relaxed);
	FAULT_POINT("fence.answer");
	atomic_store_explicit(&own->answered, before + 1, memory_order_release);
	fence_ring(w, 1ull << p->op.home);
}

/* The reply, and what others are to run for it. */
static void write_answer(struct part *p, const struct buf *reply, enum fence_error error)
{
	static const char too_long[] = "-ERR a cross-shard reply is too long\r\n";
	struct worker *w = p->op.w;
	struct fence_words *own = &w->page->fence;
	const struct buf refusal = { .data = (char *)(uintptr_t)too_long,
				     .len = sizeof(too_long) - 1 };
	if (error != FENCE_NO_ERROR || reply->len + p->orders.len > SHARDPAGE_OUTBOX_BYTES)
		buf_clear(&p->orders);
	if (reply->len > SHARDPAGE_OUTBOX_BYTES) {
		reply = &refusal;
		error = FENCE_ERROR;
	}
	uint8_t *at = fence_outbox(w->page);
	if (reply->len > 0)
		memcpy(at, reply->data, reply->len);
	if (p->orders.len > 0)
		memcpy(at + reply->len, p->orders.data, p->orders.len);
	own->reply_bytes = reply->len;
	own->answer_bytes = reply->len + p->orders.len;
	own->answer_is_error = p->is_over_limit ? FENCE_ERROR_LIMIT : error;
	if (own->answer_bytes > p->outbox_bytes)
		p->outbox_bytes = own->answer_bytes;
}

/* As a home by order of another: what is to be changed elsewhere is told, not asked for. */
static enum exec_shipping order(struct exec *x, unsigned shard, const struct command *cmd,
				uint32_t argc, const struct arg *argv, struct buf *reply,
				bool as_home)
{
	struct part *p = x->home->arg;
	struct fence_order o = { shard, fence_message_bytes(argc, argv) };
	(void)as_home;
	if (p->orders.len + sizeof(o) + o.bytes > SHARDPAGE_OUTBOX_BYTES / 2)
		return EXEC_SHIP_NO_ROOM;
	buf_append(&p->orders, &o, sizeof(o));
	fence_write_message(p->op.w, &p->orders, x, cmd, argc, argv, false);
	x->home->shipped++;
	resp_write_ok(reply); /* of what nobody looks at */
	return EXEC_SHIPPED;
}

/* The end of this transaction must find room, for the home's decision comes before it. */
static void handle(void *arg)
{
	struct exec *x = arg;
	command_handler(x->cmd->id)(x);
	post_deliver(x->sh);
	if (!tx_can_end(x->sh))
		tx_out_of_room(x->sh, TX_SHORT_OF_UNDO, "no undo space for the commit");
}

static bool is_group(const struct part *p)
{
	return (p->head->flags & REQUEST_GROUP) != 0;
}

/* One message; its reply is in w->reply. False: that is an error. */
static bool run_message(struct part *p, const uint8_t *at, uint64_t bytes)
{
	static struct fence_args args;
	struct worker *w = p->op.w;
	struct fence_message msg;
	buf_clear(&w->reply);
	if (!fence_read_message(&args, at, bytes, &msg)) {
		log_error("shard %u sent an invalid command", p->op.home);
		return false;
	}
	/* The request on whose behalf the command runs. */
	const struct request_head *head = p->head;
	uint64_t position = p->position;
	if (is_group(p) && !group_prepare_for(w, &msg, &args.place, &head, &position))
		return false;
	if (msg.argc == 0)
		return is_group(p);
	struct exec x = fence_exec(w, &args, &msg, &w->reply);
	struct exec_home home = {
		.shards = p->op.shards & head->shards, .peers = w->peers, .ship = order, .arg = p
	};
	if (msg.is_home)
		x.home = &home;
	if (is_group(p))
		group_notice_waiting(w, head, &x);
	x.client_id = head->client_id;
	w->shard.now_ms = msg.now_ms;
	w->shard.keeps_expired = msg.keeps_expired != 0;
	if (w->shard.keeps_expired && (p->head->flags & REQUEST_READ_ONLY))
		w->shard.is_importing = false; /* as in serve(); serve_request() restores it */
	serve_mark_open(w, p->link, position, &x);
	serve_set_origin(w, head);
	tx_scope_step(&w->shard, &p->scope);
	struct tx_savepoint before = tx_save(&w->shard);
	const size_t orders_before = p->orders.len;
	const uint64_t begin_ns = msg.is_reply_direct ? clock_mono_ns() : 0;
	FAULT_POINT("fence.run");
	enum tx_shortage shortage = tx_try(&w->shard, handle, &x);
	if (shortage != TX_SHORT_OF_NOTHING)
		exec_abort_short(&x, shortage);
	/* EXEC and scripts recognize a lack of node-memory by its error. */
	p->is_over_limit |= shortage != TX_SHORT_OF_NOTHING && shortage != TX_SHORT_OF_MEMORY;
	if (x.is_aborted)
		tx_rollback_to(&w->shard, &before);
	if (x.is_error)
		p->orders.len = orders_before;
	/* In EXEC, a command's error is a reply like any other. */
	const bool is_good = msg.is_reply_direct && !p->is_over_limit
				     ? part_reply_add(w, p->link, head, &x, begin_ns)
				     : !x.is_error;
	w->running = NULL;
	if (is_group(p) && !group_goes_on(w, head))
		return false;
	return is_good && !x.is_foreign;
}

/* Whatever goes wrong is the home's to judge: it may have everything undone. */
static void run(struct part *p)
{
	struct worker *w = p->op.w;
	uint64_t bytes = home_words(p)->lane[w->index].bytes;
	bool is_good = run_message(p, fence_outbox(w->peers[p->op.home].page), bytes);
	write_answer(p, &w->reply, is_good ? FENCE_NO_ERROR : FENCE_ERROR);
}

static void run_all(struct part *p)
{
	struct worker *w = p->op.w;
	const uint8_t *at = fence_outbox(w->peers[p->op.home].page);
	uint64_t left = home_words(p)->lane[w->index].bytes;
	struct fence_order o;
	bool is_good = left <= SHARDPAGE_OUTBOX_BYTES;
	for (; is_good && left >= sizeof(o); left -= o.bytes) {
		memcpy(&o, at, sizeof(o));
		at += sizeof(o);
		left -= sizeof(o);
		is_good = o.bytes <= left && run_message(p, at, o.bytes);
		at += o.bytes;
	}
	const enum fence_error error = left == 0 ? FENCE_ERROR_OF_LAST : FENCE_ERROR;
	write_answer(p, &w->reply, is_good ? FENCE_NO_ERROR : error);
}

/* ---- the end ---- */

/* In the open transaction. */
static void write_record(struct part *p)
{
	struct worker *w = p->op.w;
	struct exec x = { .reply = &w->reply };
	if (is_group(p)) {
		group_settle(w, p->link, p->head, p->position);
		return;
	}
	w->last_ns = clock_mono_ns(); /* only the home's time counts */
	if (!w->is_lost) {
		part_reply_record(w, p->link, p->head, p->position);
		return;
	}
	buf_clear(&w->reply);
	fence_answer_lost(w, &x);
	(void)serve_record(w, p->link, p->head, p->position, &x, 0);
}

/* Everything is done but the last store of the commit, which a successor can do as well. */
static void prepare(struct part *p)
{
	struct worker *w = p->op.w;
	p->prepares++;
	tx_scope_end(&w->shard, &p->scope);
	p->unprepared = tx_save(&w->shard);
	write_record(p);
	log_note_part(w, p->head);
	tx_prepare(&w->shard);
	FAULT_POINT("fence.prepared");
	fence_set(&w->page->fence, p->op.key, FENCE_PREPARED);
	FAULT_POINT("fence.promised");
}

static void reopen(struct part *p)
{
	struct worker *w = p->op.w;
	if (own_state(p) != FENCE_PREPARED)
		return;
	fence_set(&w->page->fence, p->op.key, FENCE_READY);
	FAULT_POINT("fence.reopened");
	tx_unprepare(&w->shard, &p->unprepared);
	blob_count(w);
}

/* Preparing processes the whole transaction, so doing it after every command takes quadratic time.
 * The size limit alone does not prevent that: PUBLISH adds neither undo data nor WAL. */
static bool may_prepare_eagerly(const struct part *p)
{
	const struct shard *sh = &p->op.w->shard;
	if (p->op.w->notes.len > 0)
		return false; /* reopening would lose these slow commands and errors */
	return p->prepares < EAGER_PREPARES_MAX &&
	       sh->tx.undo_len + sh->journal.frame.len + part_reply_bytes() <= PROMISE_BYTES_MAX;
}

/* False: the home has started, or may have. */
static bool withdraw(struct part *p)
{
	struct worker *w = p->op.w;
	fence_set(&w->page->fence, p->op.key, FENCE_WITHDRAWN);
	bool may_leave = fence_may_leave(home_words(p), p->op.key);
	fence_ring(w, 1ull << p->op.home);
	return may_leave;
}

static void serve_request_of_home(struct part *p)
{
	struct worker *w = p->op.w;
	uint64_t kind = home_words(p)->lane[w->index].kind;
	reopen(p);
	/* A predecessor that died after its answer has changed nothing, for what changes something
	 * is rolled back and the part withdrawn: so this one can promise in its place. */
	if (!p->is_open) {
		ownership_refresh(); /* the coordinator's view of the lease must not be newer */
		tx_begin(&w->shard);
		tx_scope_begin(&w->shard, &p->scope);
	}
	p->is_open = true;
	buf_clear(&p->orders);
	if (kind == FENCE_RUN)
		run(p);
	else if (kind == FENCE_RUN_ALL)
		run_all(p);
	if (w->group.has_failed) {
		(void)withdraw(p);
		return;
	}
	/* It may have been the last command: then the home need not ask for this. */
	bool may_be_last =
		is_group(p) ? w->group.member == GROUP_MEMBERS_MAX : may_prepare_eagerly(p);
	if (kind == FENCE_PREPARE || (kind != FENCE_REOPEN && may_be_last && !p->is_over_limit))
		prepare(p);
	tell_answer(p);
}

static void end(struct part *p, enum fence_verdict verdict)
{
	struct worker *w = p->op.w;
	struct shard *sh = &w->shard;
	FAULT_POINT("fence.verdict");
	part_reply_clear(w);
	if (p->is_open && verdict == FENCE_COMMIT && own_state(p) == FENCE_PREPARED) {
		tx_commit(sh);
		group_end(w, true);
	} else {
		group_end(w, false);
		if (p->is_open) {
			tx_rollback(sh);
			blob_count(w); /* of messages that were not sent */
		}
		tx_begin(sh);
		write_record(p);
		if (verdict == FENCE_COMMIT)
			log_note_part(w, p->head);
		tx_commit(sh);
	}
	FAULT_POINT("fence.ended");
	fence_leave(w, p->op.key);
	fence_trim_outbox(w, p->outbox_bytes);
	serve_forget(w);
}

/* ---- waiting ---- */

static bool has_news(const void *arg)
{
	const struct part *p = arg;
	return has_request(p) || fence_verdict(home_words(p), p->op.key) != FENCE_UNDECIDED;
}

/* The home may run a script that never ends. Who is to stop does not wait for it, but ends like one
 * that is killed; and who has just taken over, and is not up before this is over, withdraws. */
static void look_outside(struct part *p)
{
	struct worker *w = p->op.w;
	uint64_t now = clock_mono_ns();
	/* Bound by its promise it can do nothing: this stays due until the home takes that back. */
	if (now < p->look_ns || own_state(p) == FENCE_PREPARED)
		return;
	p->look_ns = fence_deadline(now, OUTSIDE_EVERY_MS);
	/* `state` may be the predecessor's. */
	bool is_up =
		atomic_load_explicit(&w->page->generation, memory_order_relaxed) == w->generation;
	if (own_state(p) != FENCE_READY)
		return;
	if (w->hooks.glance_at_control(w))
		w->hooks.stop(w);
	if (!is_up)
		(void)withdraw(p);
}

/* Until when there is nothing to do if there is no news. */
static uint64_t idle_until_ns(const struct part *p)
{
	bool looks = own_state(p) != FENCE_PREPARED && p->look_ns < p->op.deadline_ns;
	return looks ? p->look_ns : p->op.deadline_ns;
}

/* A large request takes its coordinator longer than FENCE_WAIT_MS to read, on every attempt. */
static bool is_coordinator_reading(const struct part *p)
{
	const struct fence_words *f = home_words(p);
	return atomic_load_explicit(&f->reading, memory_order_relaxed) == (uint32_t)p->op.key &&
	       fence_state_in(f, p->op.key) == FENCE_NONE;
}

static enum fence_verdict take_part(struct part *p)
{
	unsigned extensions = 0;
	p->look_ns = fence_deadline(clock_mono_ns(), OUTSIDE_EVERY_MS);
	for (;;) {
		enum fence_verdict verdict = fence_verdict(home_words(p), p->op.key);
		if (verdict != FENCE_UNDECIDED)
			return verdict;
		if (has_request(p)) {
			p->op.deadline_ns = FENCE_FOR_EVER;
			serve_request_of_home(p);
			look_outside(p);
			continue;
		}
		if (own_state(p) == FENCE_WITHDRAWN && fence_may_leave(home_words(p), p->op.key))
			return FENCE_ABORT;
		if (fence_wait(p->op.w, p->op.shards, has_news, p, idle_until_ns(p)))
			continue;
		if (clock_mono_ns() < p->op.deadline_ns) {
			look_outside(p);
			continue;
		}
		if (is_coordinator_reading(p) && ++extensions <= FENCE_ANSWER_MS / FENCE_WAIT_MS) {
			p->op.deadline_ns = fence_deadline(clock_mono_ns(), FENCE_WAIT_MS);
			continue;
		}
		p->op.deadline_ns = FENCE_FOR_EVER;
		fence_note_missing(&p->op);
		/* A home that has started may take its time. */
		bool has_started = !fence_may_leave(home_words(p), p->op.key);
		if (own_state(p) == FENCE_READY && !has_started && withdraw(p))
			return FENCE_ABORT;
	}
}

void fence_take_part(struct worker *w, struct link *l, const struct request_head *head,
		     uint64_t position)
{
	struct part p = { .link = l, .head = head, .position = position };
	struct fence_words *own = &w->page->fence;
	if (!fence_op_init(&p.op, w, head)) {
		link_broken(w, l, "cross-shard transaction names nonexistent shards");
		return;
	}
	if (fence_state_in(own, p.op.key) == FENCE_NONE) {
		/* Only before it arrives: from then on the coordinator reads the arena. */
		w->room = upkeep_make_room(w);
		if (waiters_is_too_early(w, l, head))
			fence_decline(own, p.op.key, p.op.home);
		else
			fence_arrive(own, p.op.key, w->index, p.op.home);
		fence_ring(w, 1ull << p.op.home);
	}
	if (is_group(&p))
		group_begin(w, l, head, position);
	/* A key of the past comes from a proxy that lies. */
	enum fence_verdict verdict = FENCE_ABORT;
	if (own_state(&p) != FENCE_LEFT)
		verdict = take_part(&p);
	end(&p, verdict);
	buf_free(&p.orders);
	serve_look_around(w); /* the home's time counts no more */
}
