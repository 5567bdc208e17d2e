/* Serving those who wait, between requests: each in a small transaction of its own.
 *
 * A request that brings an element and the one that waits for it are two transactions, one right
 * after the other: nothing else is run in between, so nobody sees the element in its place but a
 * successor, if the worker is killed just there; then the element is there when the command is
 * sent again. In return one who waits cannot make fail what woke him, by running out of room, and
 * a shard that has promised to commit (fence_part.c) promises no more than its own part.
 *
 * A key's waiters are served in the order of their arrival while it has something for them. What
 * one brings to another key (BLMOVE) goes on there: each is served at most once, so it ends.
 */
#include "blocking/blocking.h"
#include "blocking/waiters-local.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/value.h"
#include "request/request.h"
#include "types/stream/store/stream.h"

/* Of one stream: groups that have a quota, and consumers of each that are told at a time. */
enum { QUOTAS_MAX = 64, GROUP_TOLD_MAX = 64 };

enum serve_result {
	SERVE_DONE,
	SERVE_WAITS,   /* it was not for this one */
	SERVE_NO_ROOM, /* the reply ring is full: later */
};

struct
try {
	struct worker *w;
	struct waiter *waiter;
	struct exec x;
	struct exec_waiting waiting;
	uint64_t begin_ns;
	enum serve_result result;
};

static bool cannot_cancel(struct exec *x)
{
	(void)x;
	return false;
}

/* What is slow about it is what it does now, not that it has waited. */
static void tell_slow(struct try *t, uint32_t usec)
{
	int64_t slow = t->w->settings.slowlog_log_slower_than;
	struct buf line = { 0 };
	struct reply_head head = { .kind = REPLY_SLOW, .token = t->waiter->token, .usec = usec };
	if (slow < 0 || usec < (uint64_t)slow || waiter_only_watches(t->waiter))
		return;
	calls_pack_slow(&line, &t->x);
	(void)reply_tell(t->w, t->waiter->link, &head, &line);
	buf_free(&line);
}

static void answer(struct try *t)
{
	struct reply_head head = { .token = t->waiter->token,
				   .usec = (uint32_t)((clock_mono_ns() - t->begin_ns) / 1000),
				   .flags = t->x.is_error ? REPLY_IS_ERROR : 0 };
	tell_slow(t, head.usec);
	if (reply_tell(t->w, t->waiter->link, &head, &t->w->reply))
		t->result = SERVE_DONE;
	else
		t->result = SERVE_NO_ROOM;
}

static void conclude(struct try *t)
{
	struct shard *sh = &t->w->shard;
	if (t->x.is_aborted || FAULT_BREAKS("waiters.commit")) {
		tx_rollback(sh);
		tx_begin(sh);
	}
	if (t->waiting.is_waiting && !t->x.is_aborted)
		t->result = SERVE_WAITS;
	else
		answer(t);
	FAULT_POINT("waiters.before_commit");
	if (t->result == SERVE_NO_ROOM)
		tx_rollback(sh);
	else
		tx_commit(sh);
	FAULT_POINT("waiters.after_commit");
}

static void run(void *arg)
{
	struct try *t = arg;
	command_handler(t->waiter->cmd->id)(&t->x);
	conclude(t);
}

static enum serve_result try(struct worker *w, struct waiter *wt, uint32_t arg)
{
	struct try t = { .w = w, .waiter = wt, .begin_ns = clock_mono_ns() };
	t.waiting.cancel = cannot_cancel;
	t.x = (struct exec){ .sh = &w->shard,
			     .cmd = wt->cmd,
			     .argv = wt->argv,
			     .argc = wt->argc,
			     .db = wt->db,
			     .resp = wt->resp,
			     .shards = w->shards,
			     .no_touch = wt->no_touch,
			     .client_id = wt->client,
			     .reply = &w->reply,
			     .waiting = &t.waiting,
			     .woken_key = arg };
	buf_clear(&w->reply);
	w->running = &t.x;
	w->shard.origin.client = wt->client;
	tx_begin(&w->shard);
	enum tx_shortage shortage = tx_try(&w->shard, run, &t);
	if (shortage != TX_SHORT_OF_NOTHING) {
		exec_abort_short(&t.x, shortage);
		conclude(&t);
	}
	w->running = NULL;
	w->shard.origin.client = 0;
	buf_free(&t.waiting.changes);
	if (t.result == SERVE_WAITS)
		wt->claim_due_ms = t.waiting.claim_due_ms;
	if (shortage != TX_SHORT_OF_NOTHING || t.result == SERVE_NO_ROOM)
		blob_count(w); /* a reply that was put there first is gone */
	if (t.x.is_error && t.result == SERVE_DONE) {
		w->page->stats.error_replies++;
		w->page->stats.commands[wt->cmd->id].failed++;
	}
	return t.result;
}

/* ---- one key ---- */

static struct entry *find(struct worker *w, const struct awaited *a)
{
	struct entry *e = keyspace_find(&w->shard, a->db, &a->key);
	return e && !entry_is_expired(e, shard_expiry_ms(&w->shard)) ? e : NULL;
}

/* Is it of use to who waits for this kind? */
static bool fits(enum exec_awaited kind, const struct entry *e)
{
	switch (kind) {
	case AWAIT_LIST:
		return e && entry_type(e) == TYPE_LIST;
	case AWAIT_ZSET:
		return e && entry_type(e) == TYPE_ZSET;
	case AWAIT_STREAM:
		return e && entry_type(e) == TYPE_STREAM;
	case AWAIT_GROUP:
		return true; /* or it is told that there is none */
	}
	return false;
}

/* How many more watchers of each consumer group may be told: one for each unread entry. */
struct quotas {
	unsigned count;
	struct quota {
		struct stream_name group;
		int64_t left;
		bool is_used;
	} of[QUOTAS_MAX];
};

/* Without the group, all its consumers get an error. */
static int64_t count_unread(const struct entry *e, struct stream_name group)
{
	const struct stream_group *g =
		fits(AWAIT_STREAM, e) ? stream_group_find(stream_of(e), group) : NULL;
	struct stream_walk walk;
	struct stream_entry entry;
	int64_t n = 0;
	if (!g)
		return INT64_MAX;
	struct stream_id from = g->last;
	if (stream_id_compare(stream_of(e)->last, from) <= 0 || !stream_id_increment(&from))
		return 0;
	stream_walk_init(&walk, stream_of(e), from, STREAM_ID_MAX, false);
	while (n < GROUP_TOLD_MAX && stream_walk_next(&walk, &entry))
		n++;
	return n;
}

/* Returns NULL if no quota applies to the waiter. */
static struct quota *quota_of(struct quotas *q, const struct waiter *wt, const struct entry *e)
{
	if (wt->kind != AWAIT_GROUP || !waiter_only_watches(wt))
		return NULL;
	const struct arg *name = &wt->argv[AWAIT_GROUP_ARG];
	const struct stream_name group = { name->ptr, name->len };
	for (unsigned i = 0; i < q->count; i++) {
		if (stream_name_compare(q->of[i].group, group) == 0)
			return &q->of[i];
	}
	if (q->count == QUOTAS_MAX)
		return NULL;
	q->of[q->count] = (struct quota){ group, count_unread(e, group), false };
	return &q->of[q->count++];
}

static void quota_use(struct quota *q)
{
	if (!q)
		return;
	q->left--;
	q->is_used = true;
}

/* With CLAIM, consumers also come for pending entries, one at a time. */
static bool quota_allows(const struct quota *q, const struct waiter *wt)
{
	return !q || q->left > 0 || (wt->claim_due_ms != 0 && !q->is_used);
}

/* One that gets its turn from an earlier waiter continues that one's time, so that the commands
 * that follow the write keep waiting (proxy/yield.c). */
static void set_told(struct waiters *t, struct waiter *wt, const struct awaited *a)
{
	struct list *next = a->told_ns != 0 ? t->told.next : &t->told;
	wt->state = WAITER_TOLD;
	wt->told_ns = a->told_ns != 0 ? a->told_ns : clock_mono_ns();
	while (next != &t->told && list_container(next, struct waiter, told)->told_ns < wt->told_ns)
		next = next->next;
	list_insert(next->prev, &wt->told);
}

/* False: there was no room for a reply. */
static bool serve_key(struct waiters *t, struct awaited *a)
{
	struct worker *w = t->w;
	struct entry *e = find(w, a);
	uint64_t kept = 0; /* for those who were told */
	const bool is_fenced = shard_is_fenced(&w->shard, a->key.partition);
	struct quotas quotas;
	quotas.count = 0;
	list_each_safe (it, &a->waits) {
		struct wait *wait = list_container(it, struct wait, of_key);
		struct waiter *wt = wait->waiter;
		if (value_supply(e) <= kept && a->groups == 0)
			break;
		struct quota *quota = quota_of(&quotas, wt, e);
		if (wt->state == WAITER_TOLD) {
			kept++;
			quota_use(quota);
		}
		if (wt->state != WAITER_WAITS || !fits(wt->kind, e) || !quota_allows(quota, wt))
			continue;
		if (is_fenced && ((wt->cmd->flags & CMD_WRITE) || wt->kind != AWAIT_STREAM))
			continue;
		if (wt->kind != AWAIT_GROUP && value_supply(e) <= kept)
			continue;
		const bool takes = (wt->cmd->flags & CMD_WRITE) && !waiter_only_watches(wt);
		if (takes && departed_has(w, wt->link, wt->client))
			continue;
		if (takes && kept > 0)
			break; /* it would take the first element, or all */
		enum serve_result r = try(w, wt, wait->arg);
		e = find(w, a);
		if (r == SERVE_NO_ROOM)
			return false;
		if (r != SERVE_DONE)
			continue;
		crashpage_beat(w->crash);
		if (waiter_only_watches(wt)) {
			set_told(t, wt, a);
			quota_use(quota);
			kept++;
		} else {
			waiters_remove(t, wt);
		}
	}
	return true;
}

/* ---- all ---- */

void waiters_serve_ready(struct worker *w)
{
	struct waiters *t = w->waiters;
	BH_ASSERT(!w->shard.tx.is_open);
	t->is_stuck = false;
	departed_refresh();
	while (!list_empty(&t->ready) && !t->is_stuck) {
		struct awaited *a = list_container(t->ready.next, struct awaited, ready);
		list_remove(&a->ready);
		a->is_served = true;
		w->shard.keeps_expired = shard_is_fenced(&w->shard, a->key.partition);
		t->is_stuck = !serve_key(t, a);
		a->is_served = false;
		a->told_ns = 0;
		if (t->is_stuck && list_empty(&a->ready))
			list_insert(&t->ready, &a->ready);
		waiters_drop_unused(t, a);
	}
	waiters_publish_told(t);
}

bool waiters_are_ready(const struct worker *w)
{
	return w->waiters && !list_empty(&w->waiters->ready) && !gate_has(w->page, GATE_MERGING);
}

bool waiters_are_stuck(const struct worker *w)
{
	return w->waiters && w->waiters->is_stuck;
}

static void mark_keys(struct waiters *t, struct waiter *wt)
{
	for (uint32_t i = 0; i < wt->wait_count; i++)
		waiters_mark_ready(t, wt->waits[i].awaited);
}

void waiters_tick(struct worker *w)
{
	struct waiters *t = w->waiters;
	uint64_t now_ns = clock_mono_ns();
	if (!t)
		return;
	list_each (it, &t->claiming) {
		struct waiter *wt = list_container(it, struct waiter, claiming);
		if (wt->state == WAITER_WAITS && wt->claim_due_ms <= w->shard.now_ms)
			mark_keys(t, wt);
	}
	while (!list_empty(&t->told)) {
		struct waiter *wt = list_container(t->told.next, struct waiter, told);
		if (now_ns - wt->told_ns < BH_TOLD_NS)
			break;
		list_remove(&wt->told);
		wt->state = WAITER_LATE;
		mark_keys(t, wt);
	}
}

bool waiters_need_tick(const struct worker *w)
{
	const struct waiters *t = w->waiters;
	return t && (!list_empty(&t->claiming) || !list_empty(&t->told));
}
