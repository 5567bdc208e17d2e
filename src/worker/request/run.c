/* To everything but its clients a run is one transaction, like an EXEC. So a kill leaves all of it
 * or nothing, and no reply is visible before the commit.
 *
 * A run ends wherever the worker would have done something between two requests: served a blocked
 * client, delivered a message, evicted, or refused a write. It also ends after a request that has
 * done much work or taken long, because only the last one can be slow (command_time_share()).
 *
 * Invariant: each request gets the reply that it would have got alone.
 */
#include "request/request.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/notify.h"
#include "blocking/blocking.h"
#include "worker-local.h"
#include "wal/wal.h"

enum { MUCH_WORK_BYTES = 8192 };
enum { SHARED_FLAGS = REQUEST_MAY_DEBUG | REQUEST_NO_TOUCH };

/* A short command takes about a microsecond. The clock tells whether a timed one was as quick. */
enum kind { KIND_UNKNOWN, KIND_ALONE, KIND_SCRIPT, KIND_SHORT, KIND_TIMED };

static enum kind find_kind(const struct command *cmd)
{
	if (cmd->id == COMMAND_shard_watch || cmd->id == COMMAND_shard_unwatch)
		return KIND_SHORT;
	if (cmd->traits & (TRAIT_SCRIPT_TEXT | TRAIT_SCRIPT_SHA))
		return KIND_SCRIPT;
	if ((cmd->where != RUN_ONE && cmd->where != RUN_SPLIT && cmd->where != RUN_HOME &&
	     cmd->where != RUN_CHANNEL) ||
	    (cmd->flags & (CMD_SCRIPT | CMD_BLOCKING | CMD_ADMIN | CMD_INTERNAL)) ||
	    (cmd->traits & ~(uint32_t)TRAITS_OF_BATCHES) ||
	    (cmd->first_key <= 0 && cmd->where != RUN_CHANNEL) || command_handler(cmd->id) == NULL)
		return KIND_ALONE;
	return (cmd->flags & CMD_FAST) || (cmd->traits & TRAIT_SHORT) ? KIND_SHORT : KIND_TIMED;
}

static enum kind kind_of(unsigned command)
{
	static uint8_t kinds[COMMAND__COUNT];
	if (__builtin_expect(kinds[command] == KIND_UNKNOWN, 0))
		kinds[command] = (uint8_t)find_kind(&command_table[command]);
	return kinds[command];
}

static bool may_transaction_share(uint32_t argc, const struct arg *argv)
{
	const struct exec x = { .argc = argc, .argv = argv };
	struct transaction_head head;
	if (!transaction_read_head(&x, &head))
		return false;
	for (uint32_t i = 0; i < head.count; i++) {
		const unsigned command = transaction_entry_at(&x, i).command;
		if (command >= COMMAND__COUNT || kind_of(command) < KIND_SHORT)
			return false;
	}
	return true;
}

/* If a member's run remains unsent, it is split by key, so that each write is replayed alone. */
static inline bool may_share(const struct worker *w, const struct command *cmd, uint32_t argc,
			     const struct arg *argv)
{
	if (w->gossip != NULL && cmd->last_key != 1 &&
	    (cmd->first_key != 1 || argc > 1u + (uint32_t)cmd->key_step))
		return false;
	return cmd->id == COMMAND_shard_exec ? may_transaction_share(argc, argv)
					     : kind_of(cmd->id) != KIND_ALONE;
}

/* Asks once for all requests that have been read ahead what serve_admits() asks for each.
 * With keyspace events there are no runs, because a peer or a Redis replica raises only one event
 * for a transaction's consecutive changes of the same kind to a key. */
static bool may_begin(struct worker *w, const struct link *l, const struct request_head *first,
		      const struct exec *x)
{
	const struct arg all = { w->ahead.bodies, (uint32_t)w->ahead.body_bytes };
	const struct exec write = {
		.sh = &w->shard, .cmd = &command_table[COMMAND_set], .argv = &all, .argc = 1
	};
	return first->kind == REQUEST_SINGLE && !(first->flags & ~SHARED_FLAGS) &&
	       may_share(w, x->cmd, x->argc, x->argv) && !l->is_dead &&
	       command_may_share_time(w->settings.slowlog_log_slower_than) &&
	       !notify_covers_writes(&w->shard) && causal_refusal(w, &write) == NULL &&
	       (!w->checks_ownership || ownership_leads_all()) &&
	       serve_memory_refusal(w, &write, false) == NULL;
}

/* A script joins only after itself, which shows that it is quick, and only if it needs no other
 * shard. If it turns out to be slow, the run is abandoned (request/script.c). */
static bool repeats_script(const struct exec *x, const struct ahead_record *next)
{
	const struct arg *script = &next->body.argv[1];
	return next->head.command == x->cmd->id && script->len == x->argv[1].len &&
	       (x->reach != SCRIPT_REACH_ANY || x->shards == 1) &&
	       memcmp(script->ptr, x->argv[1].ptr, script->len) == 0;
}

static bool may_join(struct worker *w, struct link *l, const struct request_head *before,
		     const struct exec *x, const struct ahead_record *next)
{
	const struct request_head *head = &next->head;
	return next->is_loaded && head->kind == REQUEST_SINGLE && head->flags == before->flags &&
	       (head->order <= before->order ||
		head->order <= atomic_load_explicit(&w->page->done, memory_order_relaxed)) &&
	       may_share(w, &command_table[head->command], next->body.argc, next->body.argv) &&
	       command_arity_ok(&command_table[head->command], next->body.argc) &&
	       (kind_of(head->command) != KIND_SCRIPT || repeats_script(x, next)) &&
	       next->position >= l->alone_until && next->position + 1 != l->lost_mark &&
	       !request_is_withdrawn(&l->reader, next->position);
}

/* The bytes that the running request has answered, changed, allocated and freed. Freed ones count
 * because they return only at the commit, and the next request may need them. */
static uint64_t work_bytes(const struct worker *w)
{
	const struct shard *sh = &w->shard;
	const struct run_mark *begin = &w->run.begin;
	uint64_t bytes = w->reply.len + (sh->tx.undo_len - begin->undo_len) +
			 (arena_used_bytes(sh) - begin->used_bytes);
	for (size_t i = begin->freed_count; i < sh->tx.freed_count && bytes < MUCH_WORK_BYTES; i++)
		bytes += arena_usable(sh, sh->tx.freed[i]);
	return bytes;
}

static bool leaves_work(struct worker *w, const struct exec *x)
{
	const struct shard *sh = &w->shard;
	return x->is_aborted || x->needs_all || x->is_foreign || sh->post.letters.len > 0 ||
	       w->notes.len > 0 || x->ends_run || work_bytes(w) >= MUCH_WORK_BYTES ||
	       memory_is_over(sh) || waiters_are_ready(w);
}

static bool was_slow(struct run *run, const struct exec *x)
{
	if (kind_of(x->cmd->id) == KIND_SHORT)
		return false;
	const uint64_t before_ns = run->timed_ns;
	run->timed_ns = clock_mono_ns();
	return run->timed_ns - before_ns > COMMAND_SHARE_MAX_US * 1000ull;
}

void run_begin(struct worker *w)
{
	w->run.timed_ns = w->last_ns;
	w->run.may_grow = true;
	w->run.begin.used_bytes = arena_used_bytes(&w->shard);
}

const struct ahead_record *run_next(struct worker *w, struct link *l,
				    const struct request_head *head, const struct exec *x)
{
	const struct ahead_record *next = w->run.may_grow ? ahead_after(&w->ahead, head) : NULL;
	if (next == NULL || !may_join(w, l, head, x, next) || leaves_work(w, x) ||
	    (w->run.count == 0 && !may_begin(w, l, head, x)) || was_slow(&w->run, x))
		return NULL;
	if (w->run.count == 0)
		w->run.reply_tail = link_position(w, l)->reply_tail;
	return reply_has_room_at(w, l, w->run.reply_tail, w->reply.len) ? next : NULL;
}

void run_advance(struct worker *w, struct link *l, const struct request_head *head,
		 const struct ahead_record *next, struct exec *x)
{
	struct run *run = &w->run;
	struct shard *sh = &w->shard;
	const bool has_changed = !w->log || sh->journal.frame.len != run->begin.journal_len;
	struct reply_head reply = { .kind = REPLY_INLINE,
				    .len = (uint32_t)w->reply.len,
				    .token = head->token,
				    .flags = (x->is_error ? REPLY_IS_ERROR : 0) |
					     x->reach * REPLY_REACH_UNIT |
					     (has_changed ? 0 : REPLY_IS_UNCHANGED) };
	run->reply_tail = reply_ring_write(w->replies, l->slot, l->index, run->reply_tail, &reply,
					   w->reply.data);
	if (w->log && has_changed)
		log_note_client(w, head->client_id);
	run->earlier[run->count++] = (struct run_member){ head->command, x->is_error };
	run->begin = (struct run_mark){ sh->journal.frame.len, sh->tx.undo_len,
					arena_used_bytes(sh), sh->tx.freed_count };

	w->running = NULL; /* for the handler of a fatal signal */
	atomic_signal_fence(memory_order_seq_cst);
	x->cmd = &command_table[next->head.command];
	x->argv = next->body.argv;
	x->argc = next->body.argc;
	x->hashed = next->hashed;
	x->hashed_end = next->hashed_end;
	x->db = next->head.db;
	x->resp = next->head.resp;
	x->client_id = sh->origin.client = next->head.client_id;
	x->is_error = false;
	x->queued = x->queued_at = 0;
	x->reach = SCRIPT_REACH_ANY;
	x->fingerprint = 0;
	w->page->open_position = next->position;
	atomic_signal_fence(memory_order_seq_cst);
	w->running = x;
	sh->keeps_expired = serve_keeps_expired(w, x);
	buf_clear(&w->reply);
	FAULT_POINT("run.advanced");
}

void run_close(struct worker *w, struct link *l)
{
	struct run *run = &w->run;
	struct link_position *pos = link_position(w, l);
	tx_touch_quiet(&w->shard, pos, sizeof(*pos));
	pos->reply_tail = run->reply_tail;
	w->shard.journal.is_run = w->gossip != NULL;
	run->share_ns = command_time_share(clock_mono_ns() - w->last_ns, run->count + 1);
	w->last_ns += run->share_ns * run->count;
}

static void forget(struct run *run)
{
	run->count = 0;
	run->begin = (struct run_mark){ 0 };
}

void run_disown(struct worker *w)
{
	w->running = NULL;
	w->page->open_link = UINT64_MAX;
	FAULT_POINT("run.before_commit");
}

void run_count(struct worker *w)
{
	struct run *run = &w->run;
	struct shard_stats *st = &w->page->stats;
	const unsigned bucket = latency_bucket(run->share_ns / 1000);
	for (const struct run_member *m = run->earlier; m < run->earlier + run->count; m++) {
		struct command_counter *c = &st->commands[m->command];
		c->calls++;
		c->failed += m->is_error;
		st->error_replies += m->is_error;
		st->latency[m->command][bucket] += w->settings.latency_tracking;
		run->uncounted_ns += run->share_ns;
		c->usec += run->uncounted_ns / 1000;
		run->uncounted_ns %= 1000;
	}
	st->commands_processed += run->count;
	run->joined += run->count;
	forget(run);
}

void run_abandon(struct worker *w, struct link *l, uint64_t end)
{
	if (FAULT_BREAKS("run.rollback"))
		tx_commit(&w->shard);
	else
		tx_rollback(&w->shard);
	l->alone_until = end;
	w->last_ns = clock_mono_ns(); /* the first request is not charged for the others */
	forget(&w->run);
	ahead_rewind(&w->ahead);
	serve_forget(w);
}
