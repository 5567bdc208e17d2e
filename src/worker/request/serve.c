/* One request, from ring to ring.
 *
 *   load (private copy, validated once) → tx_begin → handler → reply record → positions → tx_commit
 * → publish
 *
 * The reply is written behind reply_tail before the commit, where nobody looks; the commit makes
 * effects, position and reply tail permanent together; publishing comes after it. So a kill at any
 * instruction leaves either nothing of the request or all of it, and the successor publishes what
 * was committed.
 *
 * Which keys a command has is known when its handler takes them, and so is whether they are this
 * shard's. A key that is not ends the transaction by a rollback, and the proxy: it routes by
 * the same table, so it does not keep to the rules.
 */
#include <stdatomic.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "blocking/waiters.h"
#include "causal.h"
#include "crossshard/fence.h"
#include "crossshard/order.h"
#include "memory/budget.h"
#include "request/blob.h"
#include "request/calls.h"
#include "request/links.h"
#include "request/messages.h"
#include "request/ownership.h"
#include "request/reply.h"
#include "request/rules.h"
#include "request/serve.h"
#include "upkeep.h"
#include "wal/log.h"
#include "worker.h"

enum {
	TABLE_BLOCKS_MAX = 64,      /* that tables may take when they grow */
	REPLY_KEEP_BYTES = 1 << 20, /* of the buffer that replies are built in */
};

static void write_slow(struct worker *w, struct link *l, const struct exec *x, uint64_t token,
		       uint32_t usec)
{
	struct buf b = { 0 };
	calls_pack_slow(&b, x);
	struct reply_head head = { .kind = REPLY_SLOW, .token = token, .usec = usec };
	reply_write(w, l, &head, &b);
	buf_free(&b);
}

/* The time of a part of a multi is counted by its proxy, which knows the slowest part. */
static void count(struct worker *w, const struct exec *x, enum request_kind kind, bool has_run,
		  uint32_t usec)
{
	struct shard_stats *st = &w->page->stats;
	struct command_counter *c = &st->commands[x->cmd->id];
	st->error_replies += x->is_error;
	if (!has_run) {
		c->rejected++;
		return;
	}
	st->commands_processed++;
	c->calls++;
	c->usec += usec;
	c->failed += x->is_error;
	if (kind == REQUEST_SINGLE && w->settings.latency_tracking)
		st->latency[x->cmd->id][latency_bucket(usec)]++;
}

/* Makes the arguments private copies. */
static void copy_args(struct worker *w, uint32_t argc, struct arg *argv)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < argc; i++)
		bytes += argv[i].len;
	buf_clear(&w->copies);
	buf_reserve(&w->copies, bytes + 1); /* never NULL, and it does not move from here on */
	for (uint32_t i = 0; i < argc; i++) {
		const char *to = w->copies.data + w->copies.len;
		buf_append(&w->copies, argv[i].ptr, argv[i].len);
		argv[i].ptr = (const uint8_t *)to;
	}
}

/* A proxy sends only what its client may ask for; but DEBUG may crash the shard, and if the setting
 * says that nobody may use it, then no proxy may either. */
static struct permissions permissions_of(const struct worker *w, const struct request_head *head)
{
	return (struct permissions){ .is_authenticated = true,
				     .is_read_only = (head->flags & REQUEST_READ_ONLY) != 0,
				     .may_debug =
					     (head->flags & REQUEST_MAY_DEBUG) &&
					     w->settings.enable_debug_command != DEBUG_COMMAND_NO };
}

/* Takes the user's rules from the end of the arguments. False: there are none. */
static bool take_rules(struct worker *w, struct exec *x)
{
	const struct arg *rules = &x->argv[--x->argc];
	return x->argc > 0 && rules->len <= ACL_NAME_MAX + 1 + ACL_USER_BYTES_MAX &&
	       rules_read(w, rules->ptr, rules->len, &x->may);
}

/* Private argument vector of the request; the worker checks again what it can, for the proxy is
 * less trusted. False: refuse the link. */
static bool load(struct worker *w, struct link *l, const struct request_head *head,
		 uint64_t position, struct exec *x)
{
	const struct ahead_record *read = ahead_find(&w->ahead, &l->reader, position);
	const struct request_body *body = &w->body;
	if (read && read->is_loaded) {
		body = &read->body;
		x->hashed = read->hashed;
		x->hashed_end = read->hashed_end;
	} else if (!request_body_load(&l->reader, position, head, &w->body)) {
		return false;
	}
	if (head->command >= COMMAND__COUNT)
		return false;
	x->argc = body->argc;
	x->argv = body->argv;
	x->cmd = &command_table[head->command];
	if ((head->flags & REQUEST_HAS_RULES) && (x->argc == 0 || !take_rules(w, x)))
		return false;
	if (!command_handler(x->cmd->id) || !command_arity_ok(x->cmd, x->argc) ||
	    permission_refusal(&x->may, x->cmd))
		return false;
	if (!body->is_private && (x->cmd->flags & CMD_COPIES_ARGS))
		copy_args(w, x->argc, body->argv);
	return true;
}

static uint64_t request_bytes(const struct exec *x)
{
	uint64_t bytes = 0;
	for (uint32_t i = 0; i < x->argc; i++)
		bytes += x->argv[i].len;
	return bytes;
}

const char *serve_memory_refusal(const struct worker *w, const struct exec *x,
				 enum evict_result room, bool is_hard)
{
	const struct shard *sh = &w->shard;
	uint32_t flags = exec_flags(x);
	if ((flags & CMD_WRITE) && w->clock->leaving_since_ms != 0)
		return ERR_NOT_A_MEMBER;
	const char *refusal = (flags & CMD_WRITE) ? exec_log_refusal(sh->page) : NULL;
	if (refusal || !(flags & CMD_WRITE) || (flags & CMD_FREES))
		return refusal;
	if (!(flags & CMD_DENYOOM))
		return w->is_full ? ERR_OOM_NODE : NULL;
	if (room == EVICT_FAILED && memory_is_over_maxmemory(sh) && !is_hard)
		return ERR_OOM;
	bool is_short = room == EVICT_FAILED && !memory_is_over_maxmemory(sh);
	uint64_t bytes = request_bytes(x);
	if (is_short || w->is_full || !memory_allows(sh, bytes))
		return ERR_OOM_NODE;
	bytes = 2 * bytes + REQUEST_ARENA_SLACK + upkeep_arena_reserve(w);
	if (!arena_has_room_for_blocks(sh, bytes, 2ull * x->argc + TABLE_BLOCKS_MAX))
		return ERR_OOM_ARENA;
	return NULL;
}

/* Under memory pressure: makes room, or answers why not. Parts of multis are never refused: their
 * proxy looked at the pressure word before it published. */
static bool admitted(struct worker *w, struct exec *x, const struct request_head *head)
{
	const char *refusal = causal_refusal(w, x);
	w->room = upkeep_make_room(w);
	if (w->checks_ownership &&
	    (head->kind == REQUEST_SINGLE || (x->cmd->flags & CMD_READONLY)) &&
	    ownership_refuses(x))
		return false;
	if (!refusal && head->kind == REQUEST_SINGLE)
		refusal = serve_memory_refusal(w, x, w->room, false);
	if (refusal)
		exec_refuse(x, refusal);
	return refusal == NULL;
}

/* Ends the open transaction's bookkeeping for the record at `position`. */
static void settle(struct worker *w, struct link_position *pos, const struct request_head *head,
		   uint64_t position)
{
	pos->applied = position + head->bytes;
	if (request_is_sequenced(head)) {
		uint64_t done = atomic_load_explicit(&w->page->done, memory_order_relaxed);
		if (head->order <= done)
			return; /* of a proxy that uses a key of the past */
		tx_touch(&w->shard, &w->page->done, sizeof(w->page->done));
		atomic_store_explicit(&w->page->done, head->order, memory_order_relaxed);
	}
}

/* False: the sample names a key of another shard. */
static bool run_sample(struct worker *w, unsigned db)
{
	for (uint32_t i = 0; i < w->body.argc; i++) {
		struct key k;
		key_init(&k, w->body.argv[i].ptr, w->body.argv[i].len);
		if (partition_shard(k.partition, w->shards) != w->index)
			return false;
		struct entry *e = keyspace_find(&w->shard, db, &k);
		if (e && !entry_is_expired(e, shard_expiry_ms(&w->shard)))
			mut_touch_access(&w->shard, e);
	}
	return true;
}

uint32_t serve_record(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position, const struct exec *x, uint16_t flags)
{
	struct link_position *pos = link_position(w, l);
	uint64_t now = clock_mono_ns();
	uint64_t usec64 = (now - w->last_ns) / 1000;
	uint32_t usec = usec64 > UINT32_MAX ? UINT32_MAX : (uint32_t)usec64;
	w->last_ns = now;
	post_deliver(&w->shard); /* a message comes before the reply to who published it */
	tx_touch_quiet(&w->shard, pos, sizeof(*pos));
	if (!l->is_dead && head->kind != REQUEST_SAMPLE) {
		if (!(flags & REPLY_IS_RETRY) && !x->is_aborted)
			calls_tell(w, l, head->token);
		int64_t slow = w->settings.slowlog_log_slower_than;
		/* A request that is answered without being loaded has no arguments to show. */
		bool is_slow = slow >= 0 && usec >= (uint64_t)slow && x->argc > 0;
		if (is_slow && head->kind == REQUEST_SINGLE && !(flags & REPLY_IS_WAITING) &&
		    !(x->cmd->flags & CMD_SKIP_SLOWLOG))
			write_slow(w, l, x, head->token, usec);
		flags |= (uint16_t)(x->reach * REPLY_REACH_UNIT);
		struct reply_head out = { .token = head->token,
					  .usec = usec,
					  .flags = flags | (x->is_error ? REPLY_IS_ERROR : 0) };
		reply_write(w, l, &out, &w->reply);
		/* There may have been room for an error only. */
		w->waiting.is_waiting = (out.flags & REPLY_IS_WAITING) != 0;
	}
	calls_forget(w);
	settle(w, pos, head, position);
	return usec;
}

static uint32_t count_changes(const struct buf *changes)
{
	uint32_t n = 0;
	for (size_t at = 0; at < changes->len; n++) {
		struct exec_change c;
		memcpy(&c, changes->data + at, sizeof(c));
		at += sizeof(c) + c.len;
	}
	return n;
}

uint16_t serve_note_waiting(struct worker *w, struct exec *x, bool here)
{
	const struct exec_waiting *wt = x->waiting;
	if (!wt || !wt->is_waiting || x->is_error || x->is_foreign)
		return 0;
	const char *refusal = here ? waiters_refusal(w, x) : NULL;
	if (refusal) {
		exec_error(x, refusal);
		return 0;
	}
	struct reply_waiting told = { .generation = w->generation,
				      .changes = count_changes(&wt->changes),
				      .timeout_ms = wt->timeout_ms };
	buf_clear(&w->reply);
	buf_append(&w->reply, &told, sizeof(told));
	buf_append(&w->reply, wt->changes.data, wt->changes.len);
	return REPLY_IS_WAITING;
}

void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec)
{
	if (head->kind != REQUEST_SAMPLE && !x->needs_all)
		count(w, x, head->kind, has_run, usec);
	if (w->copies.cap > REPLY_KEEP_BYTES)
		buf_free(&w->copies);
	if (w->reply.cap > REPLY_KEEP_BYTES)
		buf_free(&w->reply); /* before the proxy makes its copy of a big one */
	w->page->open_link = UINT64_MAX;
	w->running = NULL;
	w->shard.origin = (struct origin){ 0 };
}

static void finish(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, struct exec *x, bool has_run)
{
	uint16_t flags = has_run ? serve_note_waiting(w, x, true) : 0;
	if (w->log && !(head->flags & REQUEST_FENCED)) /* else it was undone everywhere */
		log_note_part(w, head);
	if (w->log)
		log_note_client(w, head->client_id);
	if (x->needs_all)
		flags = REPLY_IS_RETRY | REPLY_NEEDS_ALL;
	uint32_t usec = serve_record(w, l, head, position, x, flags);
	FAULT_POINT("worker.before_commit");
	tx_commit(&w->shard);
	FAULT_POINT("worker.after_commit");
	if (flags && w->waiting.is_waiting && !l->is_dead && !l->is_broken)
		waiters_add(w, l, head, x);
	serve_close(w, head, x, has_run, usec);
}

void serve_reject(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *why)
{
	if (w->shard.tx.is_open)
		tx_rollback(&w->shard);
	calls_forget(w);
	link_accuse(w, l, why);
	serve_refuse(w, l, head, position, ERR_MALFORMED_REQUEST);
}

/* Skips a record: a marker, a void multi, or one whose reply nobody would read. */
static void skip(struct worker *w, struct link *l, const struct request_head *head,
		 uint64_t position)
{
	struct link_position *pos = link_position(w, l);
	tx_begin(&w->shard);
	tx_touch_quiet(&w->shard, pos, sizeof(*pos));
	settle(w, pos, head, position);
	tx_commit(&w->shard);
	if (head->flags & REQUEST_FENCED)
		fence_leave(w, head->order);
}

static void serve_sample(struct worker *w, struct link *l, const struct request_head *head,
			 uint64_t position)
{
	struct exec none = { 0 };
	if (!request_body_load(&l->reader, position, head, &w->body)) {
		serve_reject(w, l, head, position, "bad sample");
		return;
	}
	tx_begin(&w->shard);
	if (run_sample(w, head->db))
		finish(w, l, head, position, &none, true);
	else
		serve_reject(w, l, head, position, "sample of another shard's key");
}

static struct worker *worker_of(struct exec_waiting *waiting)
{
	return (struct worker *)(void *)((char *)waiting - offsetof(struct worker, waiting));
}

static bool cancel_waiting(struct exec *x)
{
	return waiters_cancel(worker_of(x->waiting), x->waiting->arg, x->client_id);
}

bool serve_may_write(const struct exec *x)
{
	uint32_t flags = exec_flags(x);
	/* EXEC has the flags of all its commands, so CMD_READONLY may not be its script's. */
	bool script_writes = !(flags & CMD_READONLY) || (flags & CMD_MAY_REPLICATE);
	return (flags & CMD_WRITE) || ((flags & CMD_SCRIPT) && script_writes);
}

/* Import mode shows expired keys to the follower, whose master may have extended their TTLs. Its
 * clients must neither see nor remove them. A write gets here only if it is retried. */
static bool is_replica_read(const struct exec *x)
{
	return x->may.is_read_only && !(exec_flags(x) & CMD_WRITE);
}

/* A peer may have extended the TTL, so on a replica no read removes a key. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x)
{
	return ((w->is_paused || w->replication.replica != NULL) && !serve_may_write(x)) ||
	       is_replica_read(x);
}

bool serve_open(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x)
{
	*x = (struct exec){ .sh = &w->shard,
			    .db = head->db,
			    .resp = head->resp,
			    .shards = w->shards,
			    .no_touch = (head->flags & REQUEST_NO_TOUCH) != 0,
			    .may = permissions_of(w, head),
			    .tracks = (head->flags & REQUEST_TRACKS) != 0,
			    .client_id = head->client_id,
			    .host = &w->host,
			    .link = links_number(l),
			    .reply = &w->reply,
			    .waiting = &w->waiting };
	calls_forget(w);
	buf_clear(&w->waiting.changes);
	w->waiting = (struct exec_waiting){ .changes = w->waiting.changes,
					    .cancel = cancel_waiting,
					    .arg = l };
	if (!load(w, l, head, position, x)) {
		serve_reject(w, l, head, position, "bad request");
		return false;
	}
	return true;
}

void serve_mark_open(struct worker *w, const struct link *l, uint64_t position,
		     const struct exec *x)
{
	w->running = x;
	w->page->open_position = position;
	w->page->open_tick = shardpage_tick(w->last_ns);
	w->page->open_link = (uint64_t)l->slot << 8 | l->index;
	buf_clear(&w->reply);
}

void serve_set_origin(struct worker *w, const struct request_head *head)
{
	w->shard.origin = (struct origin){
		.client = head->client_id,
		.order = head->kind == REQUEST_MULTI ? head->order : 0,
	};
}

static bool is_pointless(const struct link *l, const struct command *cmd)
{
	/* Nobody is there to read the answer. */
	return l->is_dead && !(cmd->flags & (CMD_WRITE | CMD_SCRIPT));
}

struct attempt {
	struct worker *w;
	struct link *l;
	const struct request_head *head;
	uint64_t position;
	struct exec *x;
	bool is_admitted;
};

static void conclude(const struct attempt *a)
{
	struct shard *sh = &a->w->shard;
	if (a->x->is_aborted || a->x->needs_all) {
		tx_rollback(sh);
		tx_begin(sh);
	}
	if (a->x->needs_all) {
		buf_clear(&a->w->reply);
		a->x->is_error = false;
	}
	if (a->x->is_foreign)
		serve_reject(a->w, a->l, a->head, a->position, "another shard's key");
	else
		finish(a->w, a->l, a->head, a->position, a->x, a->is_admitted);
}

/* Up to the commit, for the blocks that it frees take undo as well. */
static void attempt(void *arg)
{
	const struct attempt *a = arg;
	if (a->is_admitted) {
		command_handler(a->x->cmd->id)(a->x);
		exec_track(a->x);
	}
	conclude(a);
}

static void serve(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, bool is_void)
{
	if (is_void) {
		skip(w, l, head, position);
		return;
	}
	if (head->kind == REQUEST_SAMPLE) {
		serve_sample(w, l, head, position);
		return;
	}
	if (head->kind == REQUEST_SINGLE && (head->flags & REQUEST_WITHDRAWN)) {
		serve_refuse(w, l, head, position, "ERR command withdrawn");
		return;
	}
	struct exec x;
	crashpage_beat(w->crash);
	if (head->kind == REQUEST_MULTI)
		log_make_room_for_part(w);
	if ((head->flags & REQUEST_FENCED) && head->home != w->index) {
		fence_take_part(w, l, head, position);
		return;
	}
	if (!serve_open(w, l, head, position, &x))
		return;
	if (is_pointless(l, x.cmd)) {
		skip(w, l, head, position);
		return;
	}
	if (is_replica_read(&x))
		w->shard.is_importing = false;
	if (head->flags & REQUEST_FENCED) {
		fence_lead(w, l, head, position, &x);
		return;
	}
	serve_mark_open(w, l, position, &x);
	w->shard.keeps_expired = serve_keeps_expired(w, &x);
	struct attempt a = { w, l, head, position, &x, admitted(w, &x, head) };
	serve_set_origin(w, head);
	tx_begin(&w->shard);
	enum tx_shortage shortage = tx_try(&w->shard, attempt, &a);
	if (shortage != TX_SHORT_OF_NOTHING) {
		exec_abort_short(&x, shortage);
		if (head->kind == REQUEST_MULTI)
			exec_fail_part(&x);
		conclude(&a);
		blob_count(w); /* a reply that was put there first is gone */
	}
}

void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void)
{
	const bool is_read_only = (head->flags & REQUEST_READ_ONLY) != 0;
	serve(w, l, head, position, is_void);
	if (is_read_only)
		upkeep_look_at_pause(w); /* restores is_importing */
	while (w->death_count > 0)
		links_proxy_dead(w, &w->deaths[--w->death_count]);
	/* They come before whatever is run next. */
	if (waiters_are_ready(w) && !waiters_are_stuck(w))
		waiters_serve_ready(w);
	if (w->unpublished != 0)
		messages_publish(w);
}

void serve_refuse(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *text)
{
	struct exec x = { .sh = &w->shard,
			  .cmd = &command_table[head->command < COMMAND__COUNT ? head->command : 0],
			  .reply = &w->reply,
			  .resp = head->resp };
	buf_clear(&w->reply);
	exec_error(&x, text);
	w->last_ns = clock_mono_ns();
	tx_begin(&w->shard);
	finish(w, l, head, position, &x, false);
	if (head->flags & REQUEST_FENCED)
		fence_leave(w, head->order);
	serve_publish(w, l);
}

void serve_publish(struct worker *w, struct link *l)
{
	const struct link_position *pos = link_position(w, l);
	uint64_t applied = pos->applied, tail = pos->reply_tail;
	if ((l->published_applied == applied && l->published_tail == tail) ||
	    (w->log && !log_shows(w, l, &applied, &tail)))
		return;
	replication_flush(w);     /* WAIT after a reply covers the request */
	upkeep_publish_memory(w); /* INFO after a reply shows what the request did */
	l->published_tail = tail;
	l->published_applied = applied;
	reply_ring_publish(w->replies, l->slot, l->index, tail);
	reply_ring_consume(w->replies, l->slot, l->index, applied);
}

static void ring_for_published(struct worker *w, struct link *l)
{
	if (l->is_dead ||
	    (l->belled_applied == l->published_applied && l->belled_tail == l->published_tail))
		return;
	l->belled_applied = l->published_applied;
	l->belled_tail = l->published_tail;
	doorbell_ring(&w->proxy_bells[l->slot]);
}

void serve_announce(struct worker *w, struct link *l)
{
	serve_publish(w, l);
	ring_for_published(w, l);
}

void serve_ring_for_published(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use && w->links[i].is_ready)
			ring_for_published(w, &w->links[i]);
	}
}

/* Processes the marker at the head of a ring. Returns false if it has to wait. */
static bool pass_marker(struct worker *w, struct link *l, const struct request_head *head,
			uint64_t position)
{
	uint64_t before = link_position(w, l)->applied;
	enum advance_result r = order_advance(w, head->order);
	if (l->is_broken || link_position(w, l)->applied != before)
		return true;
	if (r == ADVANCE_DONE)
		link_broken(w, l, "batch without an end marker");
	return r == ADVANCE_AT_BATCH && order_take_marker(w, l, head, position);
}

/* Makes the head of a ring runnable. Returns true if it is a single that may run now.
 *
 * A horizon comes from other proxies' pages, and one of them may lie: it may name a key that is
 * never sent. After order_advance() every multi up to the horizon that this shard will ever see has
 * run, whether the one that the horizon names exists or not, so that the single need not wait for
 * `done` to reach it. And a horizon beyond every ticket means no more than the largest ticket does.
 */
static bool prepare(struct worker *w, struct link *l, const struct request_head *head,
		    bool *blocked)
{
	uint64_t before = link_position(w, l)->applied;
	uint64_t key = head->order;
	if (FAULT_BREAKS("order.key"))
		return true;
	if (head->kind != REQUEST_MULTI) {
		if (FAULT_BREAKS("order.horizon") ||
		    key <= atomic_load_explicit(&w->page->done, memory_order_relaxed))
			return true;
		uint64_t bound = bakery_bound(w->proxypages, w->proxy_count);
		key = key < bound ? key : bound;
	}
	if (order_advance(w, key) != ADVANCE_DONE) {
		*blocked = true;
		return false;
	}
	/* It may have run already, in front of a multi of its own ring. */
	return head->kind != REQUEST_MULTI && !l->is_broken &&
	       link_position(w, l)->applied == before;
}

void serve_look_around(struct worker *w)
{
	w->shard.now_ms = clock_real_ms();
	upkeep_look_at_pause(w);
	usage_expire(w);
}

/* One link's turn. Returns how many records were run; sets *blocked if it waits for a publication.
 * */
static unsigned serve_link(struct worker *w, struct link *l, bool *blocked)
{
	unsigned n = 0;
	struct link_position *pos = link_position(w, l);
	uint64_t tail = pos->applied;
	uint64_t begin_ns = w->last_ns = clock_mono_ns();
	budget_look(w); /* the proxy goes by the same measurement */
	while (n < WORKER_BATCH && w->last_ns - begin_ns < WORKER_TURN_NS && !l->is_broken) {
		uint64_t position = pos->applied;
		/* Only when all that was known has run, or more than that, by a multi: the proxy
		 * writes the tail with every request, so each look waits for its cache. */
		if ((int64_t)(tail - position) <= 0) {
			tail = request_reader_tail(&l->reader);
			if (tail != position)
				serve_look_around(w);
		}
		if (shardpage_is_in_round(w->page) && tail != position) {
			if (!causal_advance(w, l)) {
				*blocked = true;
				break;
			}
			if (pos->applied != position || l->is_broken)
				continue;
		}
		const struct request_head *head;
		enum ring_result r =
			ahead_next(&w->ahead, &w->shard, &l->reader, tail, &position, &head);
		if (r == RING_EMPTY)
			break;
		if (r == RING_VIOLATION) {
			link_broken(w, l, "bad record");
			break;
		}
		if (!l->is_dead && blob_unread_bytes(l, pos) > budget_blob_limit(w)) {
			blob_collect(w, l, false);
			if (blob_unread_bytes(l, pos) > budget_blob_limit(w)) {
				*blocked = true;
				break;
			}
		}
		bool is_blocked = false;
		if (request_is_marker(head))
			is_blocked = !pass_marker(w, l, head, position);
		else if (prepare(w, l, head, &is_blocked))
			serve_request(w, l, head, position, false);
		if (is_blocked) {
			*blocked = true;
			break;
		}
		if (++n % WORKER_PUBLISH_EVERY == 0)
			serve_publish(w, l);
	}
	w->busy_ns += w->last_ns - begin_ns;
	ahead_forget(&w->ahead);
	serve_publish(w, l);
	return n;
}

/* Multis run on other links than the one that asked, and some requests have something to tell other
 * proxies: publishes and rings for all that moved. */
static void ring_bells(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->is_ready && !l->is_dead)
			serve_announce(w, l);
	}
}

static void drop_waiters_of_broken(struct worker *w)
{
	w->has_broken_links = false;
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use && w->links[i].is_broken)
			waiters_remove_link(w, &w->links[i]);
	}
}

bool serve_turn(struct worker *w)
{
	unsigned done = 0;
	bool blocked = false;
	links_refresh(w);
	messages_step(w);
	messages_publish(w);
	w->last_ns = clock_mono_ns();
	budget_look(w);
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[(w->next_link + i) % w->links_used];
		if (!l->in_use || !l->is_ready || l->is_broken)
			continue;
		/* ring_bells() publishes for live links. */
		if (l->is_dead || request_reader_tail(&l->reader) != link_position(w, l)->applied)
			done += serve_link(w, l, &blocked);
		blob_collect(w, l, false);
	}
	if (shardpage_is_in_round(w->page))
		blocked |= !causal_advance(w, NULL);
	if (w->has_broken_links)
		drop_waiters_of_broken(w);
	if (waiters_are_ready(w)) {
		serve_look_around(w);
		waiters_serve_ready(w);
		blocked |= waiters_are_stuck(w);
	}
	log_turn(w);
	ring_bells(w);
	replication_flush(w);
	w->next_link++;
	w->blocked_turns = blocked && done == 0 ? w->blocked_turns + 1 : 0;
	w->page->stats.batch_max =
		done > w->page->stats.batch_max ? done : w->page->stats.batch_max;
	return done != 0;
}
