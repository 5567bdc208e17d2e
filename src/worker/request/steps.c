/* The steps before and after a handler, shared by requests, scripts and two-phase commit. */
#include "request/request.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/upkeep.h"
#include "blocking/blocking.h"
#include "memory/memory.h"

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
void serve_count(struct worker *w, const struct tally *t)
{
	struct shard_stats *st = &w->page->stats;
	struct command_counter *c = &st->commands[t->command];
	st->error_replies += t->is_error;
	if (!t->has_run) {
		c->rejected++;
		return;
	}
	st->commands_processed++;
	c->calls++;
	c->usec += t->usec;
	c->failed += t->is_error;
	if (t->is_single && w->settings.latency_tracking)
		st->latency[t->command][latency_bucket(t->usec)]++;
}

const char *serve_memory_refusal(struct worker *w, const struct exec *x, bool is_hard)
{
	struct shard *sh = &w->shard;
	uint32_t flags = exec_flags(x);
	const char *read_only = (flags & CMD_WRITE) ? clockpage_write_refusal(w->clock) : NULL;
	if (read_only)
		return read_only;
	const char *refusal = (flags & CMD_WRITE) ? exec_log_refusal(sh->page) : NULL;
	if (refusal || !(flags & CMD_WRITE) || (flags & CMD_FREES))
		return refusal;
	if (!(flags & CMD_DENYOOM))
		return w->is_full ? ERR_OOM_NODE : NULL;
	if (w->room == EVICT_FAILED && memory_is_over_maxmemory(sh) && !is_hard)
		return ERR_OOM;
	bool is_short = w->room == EVICT_FAILED && !memory_is_over_maxmemory(sh);
	uint64_t bytes = args_bytes(x->argc, x->argv);
	if (is_short || w->is_full || !memory_allows(sh, bytes))
		return ERR_OOM_NODE;
	bytes = 2 * bytes + REQUEST_ARENA_SLACK + upkeep_arena_reserve(w);
	if (!arena_has_room_for_blocks(sh, bytes, 2ull * x->argc + TABLE_BLOCKS_MAX))
		return ERR_OOM_ARENA;
	return NULL;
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
		if (w->log && w->shard.journal.frame.len == w->run.begin.journal_len)
			flags |= REPLY_IS_UNCHANGED;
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

void serve_forget(struct worker *w)
{
	/* First, because the handler of a fatal signal reads its arguments. */
	w->running = NULL;
	atomic_signal_fence(memory_order_seq_cst);
	buf_trim(&w->copies, REPLY_KEEP_BYTES);
	buf_trim(&w->reply, REPLY_KEEP_BYTES); /* before the proxy makes its copy of a big one */
	if (w->shard.account.claimed_bytes != 0)
		claim_release(w);
	w->page->open_link = UINT64_MAX;
	w->shard.origin = (struct origin){ 0 };
}

void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec)
{
	if (head->kind != REQUEST_SAMPLE && !x->needs_all)
		serve_count(w, &(struct tally){ x->cmd->id, head->kind == REQUEST_SINGLE, has_run,
						x->is_error, usec });
	serve_forget(w);
}

/* A peer may have extended the TTL, so on a replica no read removes a key. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x)
{
	if (w->hold.is_on)
		return !w->shard.removes_expired;
	return ((w->is_paused || w->replication.replica != NULL) && !exec_may_write(x)) ||
	       is_replica_read(x);
}

void serve_mark_open(struct worker *w, const struct link *l, uint64_t position, struct exec *x)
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
		.order = head->kind == REQUEST_MULTI   ? head->order
			 : head->kind == REQUEST_JOINT ? w->group.key
						       : 0,
	};
}
