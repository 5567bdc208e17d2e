/* Running a command whose keys lie on several shards: the home's side.
 *
 *   everybody READY → started → everybody still READY → the handler, which may ship commands
 *     → those who ran one are PREPARED → decision → commit
 *
 * Whatever goes wrong before the decision leaves no trace: the proxy hears REPLY_IS_RETRY and sends
 * the command again, or, if it was the command's own mistake, its error is the reply.
 */
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/coordinator.h"
#include "bulkhead/command/run.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/ipc/member_hints.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "crossshard/fence-local.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum { KEYS_ON_STACK = 16, PUT_OFF_BYTES_MAX = 64 << 10, PENDING_PLACES = 1 << 16 };

/* After a transaction with a guess has aborted, `skips` others make none. Their number doubles with
 * each such abort, and falls by one with each commit. */
enum { BACKOFF_MIN = 4, BACKOFF_MAX = 1024 };
static struct {
	unsigned skips, backoff;
} guesses;

/* By shard: commands that are put off, each behind a struct fence_order. */
static struct buf put_off[BH_SHARDS_MAX];

/* The keys of the deferred commands, by hash: a key may be pending if its place holds the current
 * round. A stale match only costs a round trip. */
static struct {
	uint8_t places[PENDING_PLACES];
	uint8_t round;
	bool has_keys, has_unknown_keys;
} pending;

struct lead {
	struct fence_op op;
	struct coordinator coordinator;
	struct buf returned;           /* by delegated commands, each behind a struct fence_order */
	uint64_t late;                 /* shards for which something is put off */
	uint64_t behind;               /* those of them that may have members to run first */
	uint64_t asked[BH_SHARDS_MAX]; /* requests, by shard */
	uint64_t changed;              /* shards that ran one */
	uint64_t outbox_bytes;
	bool is_optimistic; /* see struct exec_home */
	bool is_committed;
	bool is_lost; /* a participant is gone, or optimism has failed: the request is retried */
	/* With is_lost: a participant has exceeded a limit, and this reply replaces the retry. */
	struct buf limit_error;
};

/* ---- gathering ---- */

enum presence { SOMEBODY_IS_MISSING, ALL_ARE_READY, SOMEBODY_IS_GONE };

static enum presence look(const struct fence_op *op)
{
	enum presence result = ALL_ARE_READY;
	uint64_t others = op->shards & ~(1ull << op->home);
	for (; others != 0; others &= others - 1) {
		const struct fence_words *f = fence_of(op->w, (unsigned)__builtin_ctzll(others));
		if (fence_is_ready(f, op->key, op->home))
			continue;
		if (fence_state_in(f, op->key) != FENCE_NONE)
			return SOMEBODY_IS_GONE;
		result = SOMEBODY_IS_MISSING;
	}
	return result;
}

static bool has_looked(const void *arg)
{
	return look(arg) != SOMEBODY_IS_MISSING;
}

static const struct fence_words *words_of(unsigned shard, void *arg)
{
	return fence_of(arg, shard);
}

/* Everybody is here and stays until the decision. NULL: not so. */
static struct fence_commit *start(struct fence_op *op)
{
	struct worker *w = op->w;
	struct fence_words *own = &w->page->fence;
	if (fence_state_in(own, op->key) != FENCE_NONE)
		return NULL; /* a predecessor died in it, and it was aborted */
	fence_arrive(own, op->key, w->index, op->home);
	fence_ring(w, op->shards);
	if (!fence_wait(w, op->shards, has_looked, op, op->deadline_ns)) {
		fence_note_missing(op);
		return NULL;
	}
	if (look(op) != ALL_ARE_READY)
		return NULL;
	fence_start(own, op->key);
	FAULT_POINT("fence.started");
	if (look(op) != ALL_ARE_READY)
		return NULL;
	/* The transaction's one time. A participant may have expired keys until it arrived, so an
	 * earlier time would show only some of the keys that share a deadline. */
	serve_look_around(w);
	w->last_ns = clock_mono_ns();
	return fence_commit_slot(own, op->home, words_of, w);
}

/* ---- asking ---- */

struct expected {
	const struct fence_words *words;
	uint64_t key, number;
};

static bool is_there(const struct expected *e)
{
	enum fence_state state = fence_state_in(e->words, e->key);
	return state == FENCE_READY || state == FENCE_PREPARED;
}

static bool has_answered(const void *arg)
{
	const struct expected *e = arg;
	return !is_there(e) ||
	       atomic_load_explicit(&e->words->answered, memory_order_acquire) == e->number;
}

static void ask(struct lead *ld, unsigned shard, enum fence_request kind, uint64_t bytes)
{
	struct worker *w = ld->op.w;
	struct fence_lane *lane = &w->page->fence.lane[shard];
	w->page->stats.round_trips++;
	lane->kind = kind;
	lane->bytes = bytes;
	atomic_store_explicit(&lane->number, ++ld->asked[shard], memory_order_release);
	fence_ring(w, 1ull << shard);
}

/* Until the participant has answered the last request. False: it is gone. */
static bool await(struct lead *ld, unsigned shard)
{
	struct worker *w = ld->op.w;
	struct expected e = { fence_of(w, shard), ld->op.key, ld->asked[shard] };
	const unsigned timeout_ms = (unsigned)FENCE_ANSWER_MS << ld->op.doublings;
	uint64_t deadline = fence_deadline(clock_mono_ns(), timeout_ms);
	if (!fence_wait(w, ld->op.shards, has_answered, &e, deadline)) {
		log_warn("shard %u has not answered for %u ms; retrying the cross-shard "
			 "transaction",
			 shard, timeout_ms);
		return false;
	}
	return is_there(&e);
}

/* Appends the reply to the last request that the shard has answered. */
static void append_reply_of(const struct worker *w, unsigned shard, struct buf *out)
{
	buf_append(out, fence_outbox(w->peers[shard].page), fence_of(w, shard)->reply_bytes);
}

/* Appends the commands that the shard has returned with that reply. */
static void append_orders_of(const struct worker *w, unsigned shard, struct buf *out)
{
	const struct fence_words *f = fence_of(w, shard);
	buf_append(out, fence_outbox(w->peers[shard].page) + f->reply_bytes,
		   f->answer_bytes - f->reply_bytes);
}

/* The shard runs what lies in this one's outbox. */
static enum exec_shipping have_run(struct lead *ld, unsigned shard, enum fence_request kind,
				   uint64_t bytes)
{
	ld->changed |= 1ull << shard;
	if (bytes > ld->outbox_bytes)
		ld->outbox_bytes = bytes;
	FAULT_POINT("fence.ship");
	ask(ld, shard, kind, bytes);
	const struct fence_words *f = fence_of(ld->op.w, shard);
	if (!await(ld, shard) || f->answer_bytes > SHARDPAGE_OUTBOX_BYTES ||
	    f->reply_bytes > f->answer_bytes) {
		ld->is_lost = true;
		return EXEC_SHIP_LOST;
	}
	if (f->answer_is_error == FENCE_ERROR_LIMIT) {
		if (!ld->is_lost)
			append_reply_of(ld->op.w, shard, &ld->limit_error);
		ld->is_lost = true;
		return EXEC_SHIP_LOST;
	}
	return f->answer_is_error ? EXEC_SHIP_ERROR : EXEC_SHIPPED;
}

/* A message that another shard has left: for this one, or to be passed on. If its command fails,
 * the error reply is appended to `error`. */
static enum exec_shipping follow(struct lead *ld, struct exec *x, uint64_t shard,
				 const uint8_t *message, uint64_t bytes, struct buf *error)
{
	static struct fence_args args;
	struct worker *w = ld->op.w;
	struct fence_message msg;
	struct buf dropped = { 0 };
	if (shard >= w->shards || !(ld->op.shards >> shard & 1) ||
	    !fence_read_message(&args, message, bytes, &msg) || msg.argc == 0)
		return EXEC_SHIP_ERROR;
	if (shard != w->index) {
		memcpy(fence_outbox(w->page), message, bytes);
		enum exec_shipping r = have_run(ld, (unsigned)shard, FENCE_RUN, bytes);
		if (r == EXEC_SHIP_ERROR)
			append_reply_of(w, (unsigned)shard, error);
		return r;
	}
	struct exec y = fence_exec(w, &args, &msg, &dropped);
	y.client_id = x->client_id;
	command_handler(y.cmd->id)(&y);
	if (y.is_error)
		buf_append(error, dropped.data, dropped.len);
	buf_free(&dropped);
	return y.is_error || y.is_foreign ? EXEC_SHIP_ERROR : EXEC_SHIPPED;
}

/* All of them. A failure aborts the transaction: the command that left them has already run. */
static enum exec_shipping follow_all(struct lead *ld, struct exec *x, const struct buf *orders,
				     struct buf *error)
{
	size_t at = 0;
	while (at < orders->len) {
		struct fence_order o;
		if (orders->len - at < sizeof(o))
			return EXEC_SHIP_LOST;
		memcpy(&o, orders->data + at, sizeof(o));
		at += sizeof(o);
		if (o.bytes > orders->len - at)
			return EXEC_SHIP_LOST;
		enum exec_shipping r =
			follow(ld, x, o.shard, (const uint8_t *)orders->data + at, o.bytes, error);
		if (r != EXEC_SHIPPED)
			return EXEC_SHIP_LOST;
		at += o.bytes;
	}
	return EXEC_SHIPPED;
}

/* ---- deferred commands ---- */

/* By the high bits, because neighbours in a set share the low ones. */
static uint8_t *pending_place(uint64_t hash)
{
	return &pending.places[hash / (UINT64_MAX / PENDING_PLACES + 1)];
}

static bool is_pending(const struct key *k)
{
	return pending.has_unknown_keys ||
	       (pending.has_keys && (!k || *pending_place(k->hash) == pending.round));
}

static void note_pending(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	struct key_ref keys[KEYS_ON_STACK];
	if (cmd->id == COMMAND_shard_watch || cmd->id == COMMAND_shard_watched)
		return; /* they leave the arena alone */
	const bool names_keys = !(cmd->flags & CMD_INTERNAL) || cmd->id == COMMAND_shard_renamed;
	int n = names_keys ? command_keys(cmd, argc, argv, keys, KEYS_ON_STACK) : 0;
	pending.has_keys = true;
	pending.has_unknown_keys |= n <= 0 || n > KEYS_ON_STACK;
	for (int i = 0; i < n && !pending.has_unknown_keys; i++) {
		const struct arg *name = &argv[keys[i].index];
		*pending_place(hash_bytes(name->ptr, name->len)) = pending.round;
	}
}

static void forget_pending(void)
{
	pending.has_keys = pending.has_unknown_keys = false;
	if (++pending.round != 0)
		return;
	memset(pending.places, 0, sizeof(pending.places));
	pending.round = 1;
}

/* Has a participant run its members of the group that precede w->group.member. */
static struct fence_head members_message(const struct worker *w)
{
	return (struct fence_head){ { .now_ms = w->shard.now_ms }, group_place(&w->group) };
}

/* Sends the shard its deferred commands, and waits for the answer. */
static enum exec_shipping send_late(struct lead *ld, unsigned shard)
{
	struct worker *w = ld->op.w;
	struct buf *b = &put_off[shard];
	if (ld->behind >> shard & 1) {
		const struct fence_head msg = members_message(w);
		buf_append(b, &(struct fence_order){ shard, sizeof(msg) },
			   sizeof(struct fence_order));
		buf_append(b, &msg, sizeof(msg));
	}
	size_t bytes = b->len;
	ld->late &= ~(1ull << shard);
	ld->behind &= ~(1ull << shard);
	memcpy(fence_outbox(w->page), b->data, bytes);
	buf_reset(b, 2 * PUT_OFF_BYTES_MAX);
	enum exec_shipping r = have_run(ld, shard, FENCE_RUN_ALL, bytes);
	if (ld->late == 0)
		forget_pending();
	return r;
}

/* Runs the shard's deferred commands. If one fails, its error is appended to `reply`. */
static enum exec_shipping run_late(struct lead *ld, unsigned shard, struct buf *reply)
{
	const enum exec_shipping r = send_late(ld, shard);
	if (r == EXEC_SHIPPED) /* they must wait, because a handler may be running */
		append_orders_of(ld->op.w, shard, &ld->returned);
	if (r != EXEC_SHIP_ERROR)
		return r;
	if (ld->is_optimistic) {
		ld->is_lost = true;
		return EXEC_SHIP_LOST;
	}
	append_reply_of(ld->op.w, shard, reply);
	return r;
}

/* An error is that of a command that has been answered: as another command is told, all of the
 * operation must be undone, and `shipped` says that it cannot be undone alone. */
static enum exec_shipping catch_up(struct exec *x, struct buf *reply)
{
	struct lead *ld = x->home->arg;
	enum exec_shipping r = EXEC_SHIPPED;
	while (ld->late != 0 && r == EXEC_SHIPPED)
		r = run_late(ld, (unsigned)__builtin_ctzll(ld->late), reply);
	x->home->is_behind = ld->late != 0;
	x->home->shipped += r != EXEC_SHIPPED;
	return r;
}

static bool defer(struct exec *x, unsigned shard, const struct command *cmd, uint32_t argc,
		  const struct arg *argv, bool as_home)
{
	struct lead *ld = x->home->arg;
	struct buf *b = &put_off[shard];
	struct fence_order o = { shard, fence_message_bytes(argc, argv) };
	if (o.bytes > PUT_OFF_BYTES_MAX)
		return false;
	/* A slow log of all commands shows them in order, so one shard must report them. */
	if (x->is_reply_direct && placed_settings(ld->op.w)->slowlog_log_slower_than == 0)
		return false;
	if (b->len + o.bytes > PUT_OFF_BYTES_MAX) {
		exec_catch_up(x);
		if (x->is_aborted)
			return true;
	}
	buf_append(b, &o, sizeof(o));
	fence_write_message(ld->op.w, b, x, cmd, argc, argv, as_home);
	ld->behind &= ~(1ull << shard); /* every message names its member */
	note_pending(cmd, argc, argv);
	ld->late |= 1ull << shard;
	x->home->is_behind = true;
	x->home->shipped++;
	return true;
}

static bool put_off_command(struct exec *x, unsigned shard, const struct command *cmd,
			    uint32_t argc, const struct arg *argv)
{
	return defer(x, shard, cmd, argc, argv, false);
}

static bool delegate(struct exec *y, unsigned shard)
{
	return defer(y, shard, y->cmd, y->argc, y->argv, true);
}

static bool run_returned(struct exec *x)
{
	struct lead *ld = x->home->arg;
	struct buf error = { 0 };
	if (ld->returned.len == 0)
		return true;
	x->home->shipped++; /* the running request can no longer be undone alone */
	ld->is_lost |= follow_all(ld, x, &ld->returned, &error) != EXEC_SHIPPED;
	buf_clear(&ld->returned);
	buf_free(&error);
	return !ld->is_lost;
}

/* ---- single commands ---- */

/* Runs the message in one round trip with the shard's deferred commands, if it is short enough.
 * Deferred commands on the shards `read` run first. Only an optimistic transaction has any here. */
static enum exec_shipping send_message(struct lead *ld, unsigned shard, const struct buf *message,
				       uint64_t read)
{
	struct worker *w = ld->op.w;
	struct buf *b = &put_off[shard];
	const uint64_t own = 1ull << shard;
	const uint64_t first =
		b->len + message->len <= PUT_OFF_BYTES_MAX ? read & ~own : read | own;
	BH_ASSERT(ld->is_optimistic || ld->late == 0);
	while ((ld->late & first) != 0) {
		if (run_late(ld, (unsigned)__builtin_ctzll(ld->late & first), NULL) != EXEC_SHIPPED)
			return EXEC_SHIP_LOST;
	}
	if (!(ld->late & own)) {
		memcpy(fence_outbox(w->page), message->data, message->len);
		return have_run(ld, shard, FENCE_RUN, message->len);
	}
	buf_append(b, &(struct fence_order){ shard, message->len }, sizeof(struct fence_order));
	buf_append(b, message->data, message->len);
	ld->behind &= ~own; /* every message names its member */
	const enum exec_shipping r = send_late(ld, shard);
	if (r != EXEC_SHIP_ERROR)
		return r;
	/* An answer with an error lacks what delegated commands have returned. */
	if (fence_of(w, shard)->answer_is_error == FENCE_ERROR_OF_LAST &&
	    !ld->coordinator.has_delegated)
		return r;
	ld->is_lost = true;
	return EXEC_SHIP_LOST;
}

static enum exec_shipping ship(struct exec *x, unsigned shard, const struct command *cmd,
			       uint32_t argc, const struct arg *argv, struct buf *reply,
			       bool as_home)
{
	struct lead *ld = x->home->arg;
	struct worker *w = ld->op.w;
	uint64_t bytes = fence_message_bytes(argc, argv);
	struct buf message = { 0 }, orders = { 0 }, error = { 0 };
	bool has_room = (cmd->flags & CMD_FREES) || memory_allows(&w->shard, 2 * bytes);
	if (bytes > SHARDPAGE_OUTBOX_BYTES || !has_room)
		return EXEC_SHIP_NO_ROOM;
	x->home->shipped++;
	buf_reserve(&message, bytes);
	fence_write_message(w, &message, x, cmd, argc, argv, as_home);
	enum exec_shipping result = send_message(ld, shard, &message, as_home ? ld->op.shards : 0);
	x->home->is_behind = ld->late != 0;
	buf_free(&message);
	if (result == EXEC_SHIP_LOST)
		return result;
	size_t reply_at = reply->len;
	append_reply_of(w, shard, reply);
	append_orders_of(w, shard, &orders);
	if (result == EXEC_SHIPPED)
		result = follow_all(ld, x, &orders, &error);
	if (result == EXEC_SHIP_LOST) {
		reply->len = reply_at; /* it reported success */
		buf_append(reply, error.data, error.len);
	}
	buf_free(&error);
	buf_free(&orders);
	return result;
}

static bool is_prepared(const struct lead *ld, unsigned shard)
{
	return fence_state_in(fence_of(ld->op.w, shard), ld->op.key) == FENCE_PREPARED;
}

/* Asks all that have run something, and are PREPARED or not, as given. False: one is gone. */
static bool ask_those(struct lead *ld, bool are_prepared, enum fence_request kind)
{
	uint64_t asked = 0;
	for (uint64_t s = ld->changed; s != 0; s &= s - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(s);
		if (is_prepared(ld, shard) != are_prepared)
			continue;
		ask(ld, shard, kind, 0);
		asked |= 1ull << shard;
	}
	for (uint64_t s = asked; s != 0; s &= s - 1) {
		unsigned shard = (unsigned)__builtin_ctzll(s);
		if (!await(ld, shard) || is_prepared(ld, shard) == are_prepared)
			return false;
	}
	return true;
}

/* Those who have changed something can now do no more than commit or roll back. */
static bool prepare_others(struct lead *ld)
{
	return ask_those(ld, false, FENCE_PREPARE);
}

/* ---- the command ---- */

/* No transaction is open: the record is settled with what stands in w->reply. */
static void settle_alone(struct worker *w, struct link *l, const struct request_head *head,
			 uint64_t position, const struct exec *x, uint16_t flags)
{
	tx_begin(&w->shard);
	uint32_t usec = serve_record(w, l, head, position, x, flags);
	tx_commit(&w->shard);
	serve_close(w, head, x, flags == 0, usec);
}

static void retry(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, struct exec *x)
{
	uint16_t flags = REPLY_IS_RETRY;
	if (!x->needs_all || !(exec_flags(x) & CMD_SCRIPT) || w->is_lost)
		buf_clear(&w->reply); /* else it is the key that the script needs */
	x->is_error = false;
	if (x->needs_all)
		flags |= REPLY_NEEDS_ALL;
	if (w->is_lost) {
		fence_answer_lost(w, x);
		flags = 0;
	}
	settle_alone(w, l, head, position, x, flags);
}

/* The command on its way to the decision, up to which all of it can be undone. */
struct attempt {
	struct lead *ld;
	struct link *l;
	const struct request_head *head;
	uint64_t position;
	struct exec *x;
	uint32_t usec;
	bool is_prepared;
};

static void execute(struct exec *x)
{
	if (x->cmd->where == RUN_ALL)
		command_run(x, x, RUN_BY_KEYS);
	else
		command_handler(x->cmd->id)(x);
}

/* Aborts a write, and returns true, if another node may have become the primary while it ran. */
static bool has_lost_lease(const struct worker *w, struct exec *x)
{
	const bool needs_lease = w->shard.fence.has_primary && (exec_flags(x) & CMD_WRITE);
	const char *refusal = needs_lease ? ownership_late_refusal() : NULL;
	if (refusal)
		exec_abort(x, refusal);
	return refusal != NULL;
}

static void attempt(void *arg)
{
	struct attempt *a = arg;
	struct exec *x = a->x;
	struct worker *w = a->ld->op.w;
	if (serve_admits(w, x, a->head))
		execute(x);
	exec_track(x);
	if (!x->is_aborted)
		delegation_finish(x);
	if (x->is_foreign || x->is_aborted || x->needs_all || a->ld->is_lost ||
	    !prepare_others(a->ld) || has_lost_lease(w, x))
		return;
	x->home = NULL;
	uint16_t flags = serve_note_waiting(w, x, false);
	a->usec = serve_record(w, a->l, a->head, a->position, x, flags);
	log_note_part(w, a->head);
	tx_prepare(&w->shard);
	a->is_prepared = true;
}

static void commit(struct lead *ld, struct fence_commit *slot)
{
	FAULT_POINT("fence.before_decision");
	fence_decide(slot, ld->op.key, ld->op.shards);
	FAULT_POINT("fence.decided");
	tx_commit(&ld->op.w->shard);
	FAULT_POINT("fence.committed");
	ld->is_committed = true;
}

bool fence_has_lost_one(const struct exec *x)
{
	struct lead *ld = x->home->arg;
	/* The script may be looping only because it has not seen a deferred command's error. */
	while (ld->is_optimistic && ld->late != 0 && !ld->is_lost)
		(void)run_late(ld, (unsigned)__builtin_ctzll(ld->late), NULL);
	/* This lasts: who is bound by a promise could neither stop nor be replaced. */
	if (ld->is_lost || !ask_those(ld, true, FENCE_REOPEN) || look(&ld->op) != ALL_ARE_READY)
		ld->is_lost = true;
	return ld->is_lost;
}

/* Starts with nothing deferred. */
static struct exec_home *home_for(struct lead *ld, bool is_optimistic)
{
	struct worker *w = ld->op.w;
	for (unsigned shard = 0; shard < w->shards; shard++)
		buf_clear(&put_off[shard]); /* of an operation that was undone */
	forget_pending();
	ld->is_optimistic = is_optimistic;
	ld->coordinator.may_delegate = is_optimistic;
	ld->coordinator.may_guess = ld->coordinator.may_delegate && guesses.skips == 0;
	ld->coordinator.delegate = delegate;
	ld->coordinator.run_returned = run_returned;
	ld->coordinator.home = (struct exec_home){
		.shards = ld->op.shards,
		.peers = w->peers,
		.ship = ship,
		.put_off = put_off_command,
		.catch_up = catch_up,
		.is_pending = is_pending,
		.arg = ld,
		.is_optimistic = is_optimistic,
	};
	return &ld->coordinator.home;
}

/* Returns true for a request of several commands, unless their notes must stay in order. */
static bool gains_by_optimism(const struct exec *x)
{
	struct transaction_head h;
	if (exec_flags(x) & CMD_SCRIPT)
		return true;
	return x->cmd->id == COMMAND_shard_exec && transaction_read_head(x, &h) && h.count > 0 &&
	       !(transaction_entry_at(x, 0).differs & TRANSACTION_IN_ORDER);
}

static void run(struct lead *ld, struct fence_commit *slot, struct link *l,
		const struct request_head *head, uint64_t position, struct exec *x)
{
	struct worker *w = ld->op.w;
	struct attempt a = { ld, l, head, position, x, 0, false };
	x->home = home_for(ld, gains_by_optimism(x) && !(head->flags & REQUEST_IS_RETRY));
	serve_set_origin(w, head);
	tx_begin(&w->shard);
	enum tx_shortage shortage = tx_try(&w->shard, attempt, &a);
	x->home = NULL;
	if (shortage != TX_SHORT_OF_NOTHING)
		exec_abort_short(x, shortage);
	if (x->is_foreign) {
		serve_reject(w, l, head, position, "key of a non-participating shard");
		return;
	}
	if (a.is_prepared) {
		commit(ld, slot);
		serve_close(w, head, x, true, a.usec);
		return;
	}
	tx_rollback(&w->shard);
	blob_count(w); /* a reply that was put there first is gone */
	if (ld->limit_error.len > 0) {
		buf_clear(x->reply);
		buf_append(x->reply, ld->limit_error.data, ld->limit_error.len);
		x->is_aborted = x->is_error = true;
		settle_alone(w, l, head, position, x, 0);
	} else if (x->is_aborted && !x->needs_all && !ld->is_lost && !ld->coordinator.has_guessed) {
		settle_alone(w, l, head, position, x, 0);
	} else {
		retry(w, l, head, position, x);
	}
}

/* A proxy that lies about the home would have it write where it cannot. */
static bool is_home(struct worker *w, const struct exec *x)
{
	/* These write elsewhere by other shards only. */
	if (x->cmd->id == COMMAND_shard_exec || x->cmd->where == RUN_SCRIPT ||
	    x->cmd->where == RUN_HOME_ALL || x->cmd->where == RUN_SCAN || x->cmd->where == RUN_ALL)
		return true;
	if (x->cmd->where == RUN_SPLIT && (x->cmd->flags & CMD_READONLY))
		return true;
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	int n = command_keys(x->cmd, x->argc, x->argv, few, KEYS_ON_STACK);
	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(x->cmd, x->argc, x->argv, keys, (uint32_t)n);
	}
	bool is_split_write = x->cmd->where == RUN_SPLIT && (x->cmd->flags & CMD_WRITE) &&
			      !(x->cmd->flags & CMD_INTERNAL);
	bool is_right = (x->cmd->where == RUN_HOME || is_split_write) && n > 0 &&
			command_home(x->argv, keys, n, w->shards) == w->index;
	if (keys != few)
		mem_free(keys);
	return is_right;
}

static void note_guesses(const struct lead *ld)
{
	guesses.skips -= guesses.skips > 0;
	if (!ld->coordinator.has_guessed)
		return;
	if (ld->is_committed) {
		guesses.backoff -= guesses.backoff > 0;
		return;
	}
	guesses.backoff = MIN(MAX(2 * guesses.backoff, BACKOFF_MIN), BACKOFF_MAX);
	guesses.skips = guesses.backoff;
}

static void leave(struct lead *ld)
{
	struct worker *w = ld->op.w;
	fence_leave(w, ld->op.key);
	fence_ring(w, ld->op.shards);
	fence_trim_outbox(w, ld->outbox_bytes);
	buf_free(&ld->limit_error);
	buf_free(&ld->returned);
	note_guesses(ld);
}

void fence_lead(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x)
{
	struct lead ld = { 0 };
	if (!fence_op_init(&ld.op, w, head) || !is_home(w, x)) {
		serve_reject(w, l, head, position,
			     "invalid cross-shard transaction for this shard");
		return;
	}
	w->room = upkeep_make_room(w);
	struct fence_commit *slot = start(&ld.op);
	w->shard.keeps_expired = serve_keeps_expired(w, x);
	if (is_replica_read(x))
		w->shard.is_importing = false; /* serve_request() restores it */
	serve_mark_open(w, l, position, x);
	if (slot)
		run(&ld, slot, l, head, position, x);
	else
		retry(w, l, head, position, x);
	leave(&ld);
}

/* ---- a group ---- */

/* Runs this shard's members below `end`. A gap in their indexes means that another shard has a
 * member there, which has to run before a later joint member uses that shard. */
static bool run_interleaved(struct lead *ld, unsigned end)
{
	struct worker *w = ld->op.w;
	struct exec_home *home = home_for(ld, true);
	const uint64_t others = ld->op.shards & ~(1ull << w->index);
	uint64_t passed = 0;  /* shards that may have a member in such a gap */
	bool has_gap = false; /* since the last joint member */
	const struct request_head *head;
	while (!ld->is_lost && (head = group_next(w, end)) != NULL) {
		const bool is_joint = head->kind == REQUEST_JOINT;
		has_gap |= head->member > w->group.member;
		if (is_joint && has_gap && !member_has_hint(head, MEMBER_FOLLOWS_NO_ACCESS))
			passed = others;
		has_gap &= !is_joint;
		home->shards = ld->op.shards & head->shards;
		if (is_joint && (passed & home->shards)) {
			ld->behind |= passed & home->shards;
			ld->late |= ld->behind;
			passed &= ~home->shards;
			pending.has_unknown_keys = true;
		}
		home->is_behind = ld->late != 0;
		ld->coordinator.may_refer = member_has_hint(head, MEMBER_TAKES_REFERENCE);
		group_run_next(w, home);
	}
	return !ld->is_lost && !w->group.has_failed;
}

/* After the last joint member, all shards run their remaining members at the same time. */
static bool run_parallel(struct lead *ld)
{
	struct worker *w = ld->op.w;
	const uint64_t others = ld->op.shards & ~(1ull << w->index);
	const unsigned member = w->group.member;
	uint64_t left = others;
	w->group.member = GROUP_MEMBERS_MAX;
	for (uint64_t s = ld->late; s != 0; s &= s - 1) {
		const unsigned shard = (unsigned)__builtin_ctzll(s);
		if (put_off[shard].len == 0)
			continue;
		ld->behind |= 1ull << shard;
		left &= ~(1ull << shard);
		if (run_late(ld, shard, NULL) != EXEC_SHIPPED)
			return false;
	}
	if (!run_returned(&(struct exec){ .home = &ld->coordinator.home }))
		return false;
	const struct fence_head msg = members_message(w);
	w->group.member = member;
	memcpy(fence_outbox(w->page), &msg, sizeof(msg));
	for (uint64_t s = left; s != 0; s &= s - 1)
		ask(ld, (unsigned)__builtin_ctzll(s), FENCE_RUN, sizeof(msg));
	group_run_local(w, GROUP_MEMBERS_MAX);
	/* Also after a failure: the participants are reading the outbox. */
	for (uint64_t s = others; s != 0; s &= s - 1) {
		const unsigned shard = (unsigned)__builtin_ctzll(s);
		w->group.has_failed |= !await(ld, shard) || !is_prepared(ld, shard);
	}
	return !w->group.has_failed;
}

static void attempt_group(void *arg)
{
	struct attempt *a = arg;
	struct worker *w = a->ld->op.w;
	if (!run_interleaved(a->ld, a->head->member) || !run_parallel(a->ld))
		return;
	group_settle(w, a->l, a->head, a->position);
	log_note_part(w, a->head);
	tx_prepare(&w->shard);
	a->is_prepared = true;
}

void fence_lead_group(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position)
{
	struct lead ld = { 0 };
	struct attempt a = { .ld = &ld, .l = l, .head = head, .position = position };
	if (!fence_op_init(&ld.op, w, head)) {
		link_broken(w, l, "cross-shard transaction names nonexistent shards");
		return;
	}
	w->room = upkeep_make_room(w);
	struct fence_commit *slot = start(&ld.op);
	if (slot) {
		group_begin(w, l, head, position);
		tx_begin(&w->shard);
		(void)tx_try(&w->shard, attempt_group, &a);
		if (a.is_prepared) {
			commit(&ld, slot);
		} else {
			tx_rollback(&w->shard);
			blob_count(w);
		}
		group_end(w, a.is_prepared);
	}
	if (!a.is_prepared) {
		tx_begin(&w->shard);
		group_settle(w, l, head, position);
		tx_commit(&w->shard);
	}
	leave(&ld);
}
