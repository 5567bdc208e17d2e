/* One request, from ring to ring.
 *
 *   load (private copy, validated once) → tx_begin → handler → reply record → positions → tx_commit
 * → publish
 *
 * Short requests repeat the handler and the reply record within one transaction (request/run.c).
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

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/log.h"
#include "bulkhead/command/overtaken.h"
#include "bulkhead/store/keyspace.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/mesh/page.h"
#include "blocking/blocking.h"
#include "worker-local.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

/* A client sees this only if the slow script ended while its proxy withdrew the request. After an
 * outage it has had its error already. */
#define ERR_WITHDRAWN "BUSY Redis is busy running a script."

/* No number, option or stream ID is this long, so a handler has no reason to look inside. */
enum { VALUE_BYTES_MIN = 8192 };

static void copy_range(struct buf *copies, struct arg *argv, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		const char *to = copies->data + copies->len;
		buf_append(copies, argv[i].ptr, argv[i].len);
		argv[i].ptr = (const uint8_t *)to;
	}
}

/* Returns how many of the command's first arguments need a copy. */
static uint32_t count_to_copy(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	if (!(cmd->flags & CMD_COPIES_ARGS))
		return 0;
	return argc -
	       ((cmd->traits & TRAIT_ENDS_IN_VALUE) && argv[argc - 1].len >= VALUE_BYTES_MIN);
}

/* Makes x's arguments, `argv`, private copies. Inside EXEC, each command's own flag decides. */
static void copy_args(struct worker *w, const struct exec *x, struct arg *argv)
{
	struct transaction_head head;
	const uint32_t count = count_to_copy(x->cmd, x->argc, argv);
	const uint64_t bytes = args_bytes(count, argv);
	buf_clear(&w->copies);
	buf_reserve(&w->copies, bytes + 1); /* never NULL, and it does not move from here on */
	const bool is_exec = x->cmd->id == COMMAND_shard_exec && x->argc >= TRANSACTION_ARGS;
	copy_range(&w->copies, argv, is_exec ? TRANSACTION_ARGS : count);
	if (!is_exec || !transaction_read_head(x, &head) || !transaction_is_valid(x))
		return; /* an invalid EXEC is rejected by its handler */
	for (uint32_t i = 0, at = TRANSACTION_ARGS; i < head.count; i++) {
		const struct transaction_entry e = transaction_entry_at(x, i);
		copy_range(&w->copies, argv + at,
			   count_to_copy(&command_table[e.command], e.argc, argv + at));
		at += e.argc;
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
	return x->argc > 0 && rules_read(w, rules->ptr, rules->len, &x->may);
}

/* Private argument vector of the request; the worker checks again what it can, for the proxy is
 * less trusted. False: refuse the link. */
static bool load(struct worker *w, struct ahead *ahead, struct link *l,
		 const struct request_head *head, uint64_t position, struct exec *x)
{
	const struct ahead_record *read = ahead_find(ahead, &l->reader, position);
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
	if (head->flags & REQUEST_NARROWED) {
		if (!narrowed_is_allowed(head))
			return false;
		x->assumed_end = head->assumed_end;
	}
	x->argc = body->argc;
	x->argv = body->argv;
	x->cmd = &command_table[head->command];
	if ((head->flags & REQUEST_HAS_RULES) && (x->argc == 0 || !take_rules(w, x)))
		return false;
	if (!command_handler(x->cmd->id) || !command_arity_ok(x->cmd, x->argc) ||
	    permission_refusal(&x->may, x->cmd))
		return false;
	if (!body->is_private && (x->cmd->flags & CMD_COPIES_ARGS))
		copy_args(w, x, body->argv);
	return true;
}

/* Parts of multis are never refused for memory: their proxy looked at the pressure word before it
 * published. */
bool serve_admits(struct worker *w, struct exec *x, const struct request_head *head)
{
	const char *refusal = causal_refusal(w, x);
	if (w->checks_ownership && ownership_refuses(x))
		return false;
	if (w->checks_ownership && ownership_may_show_part(x, head))
		refusal = ERR_TORN;
	if (!refusal && head->kind == REQUEST_SINGLE)
		refusal = serve_memory_refusal(w, x, false);
	if (refusal)
		exec_refuse(x, refusal);
	return refusal == NULL;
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
			mut_note_read(&w->shard, db, &k, e);
	}
	return true;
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
		flags = REPLY_IS_RETRY | (x->assumed_end != 0 ? 0 : REPLY_NEEDS_ALL);
	if (w->run.count > 0)
		run_close(w, l);
	uint32_t usec = serve_record(w, l, head, position, x, flags);
	if (w->run.count > 0)
		run_disown(w);
	FAULT_POINT("worker.before_commit");
	tx_commit(&w->shard);
	FAULT_POINT("worker.after_commit");
	if (w->run.count > 0)
		run_count(w);
	if (flags && w->waiting.is_waiting && !l->is_dead && !l->is_broken)
		waiters_add(w, l, head, x);
	else if ((head->flags & REQUEST_NARROWED) && !x->needs_all)
		(void)waiters_cancel(w, l, head->client_id); /* the next client's turn begins */
	serve_close(w, head, x, has_run, usec);
}

/* Answers the record at `position` with an error without running it. */
static void serve_refuse(struct worker *w, struct link *l, const struct request_head *head,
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
	if (request_is_marker(head) && !(l->is_dead && bakery_is_void(head->order, l->void_from)))
		log_note_marker(w, head);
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

static bool cancel_waiting(struct exec *x)
{
	struct worker *w = list_container(x->waiting, struct worker, waiting);
	return waiters_cancel(w, x->waiting->arg, x->client_id);
}

bool serve_open(struct worker *w, struct ahead *ahead, struct link *l,
		const struct request_head *head, uint64_t position, struct exec *x)
{
	*x = (struct exec){ .sh = &w->shard,
			    .db = head->db,
			    .resp = head->resp,
			    .shards = w->shards,
			    .no_touch = (head->flags & REQUEST_NO_TOUCH) != 0,
			    .may = permissions_of(w, head),
			    .tracks = (head->flags & REQUEST_TRACKS) != 0,
			    .is_part =
				    head->kind == REQUEST_MULTI && !(head->flags & REQUEST_FENCED),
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
	return load(w, ahead, l, head, position, x);
}

static bool is_pointless(const struct link *l, const struct command *cmd)
{
	/* Nobody is there to read the answer. */
	return l->is_dead && !(cmd->flags & (CMD_WRITE | CMD_SCRIPT)) &&
	       !(cmd->traits & TRAIT_CUTS_FEED);
}

struct attempt {
	struct worker *w;
	struct link *l;
	const struct request_head *head;
	uint64_t position;
	struct exec *x;
	bool is_admitted;
	bool is_exempt; /* see log_exempts() */
};

static void conclude(const struct attempt *a)
{
	struct shard *sh = &a->w->shard;
	if (a->w->run.count > 0 && (a->x->is_aborted || a->x->needs_all || a->x->is_foreign)) {
		run_abandon(a->w, a->l, a->position + a->head->bytes);
		return;
	}
	if (a->x->is_aborted || a->x->needs_all) {
		tx_rollback(sh);
		tx_begin(sh);
	}
	if (a->x->needs_all && !(exec_flags(a->x) & CMD_SCRIPT))
		buf_clear(&a->w->reply); /* a script's is the key that it came to */
	a->x->is_error &= !a->x->needs_all;
	if (a->x->is_foreign)
		serve_reject(a->w, a->l, a->head, a->position, "another shard's key");
	else
		finish(a->w, a->l, a->head, a->position, a->x, a->is_admitted);
	if (a->is_exempt)
		a->l->exempt_tail = link_position(a->w, a->l)->reply_tail;
}

/* Up to the commit, for the blocks that it frees take undo as well. */
static void attempt(void *arg)
{
	struct attempt *a = arg;
	if (a->is_admitted) {
		command_handler(a->x->cmd->id)(a->x);
		for (const struct ahead_record *next;
		     (next = run_next(a->w, a->l, a->head, a->x)) != NULL;) {
			run_advance(a->w, a->l, a->head, next, a->x);
			a->head = &next->head;
			a->position = next->position;
			command_handler(a->x->cmd->id)(a->x);
		}
		exec_track(a->x);
		if (a->x->assumed_end != 0)
			narrowed_validate(a->w, a->l, a->head, a->x);
	}
	conclude(a);
}

/* Answers a member whose group was aborted, or an attempt that is too early. */
static void send_back(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position)
{
	const struct exec none = { 0 };
	buf_clear(&w->reply);
	tx_begin(&w->shard);
	(void)serve_record(w, l, head, position, &none, REPLY_IS_RETRY);
	tx_commit(&w->shard);
}

/* Returns true for a quiet pop that was sent to an earlier worker. */
static bool is_inherited_pop(const struct worker *w, const struct request_head *head)
{
	return (head->flags & REQUEST_QUIET) && head->command < COMMAND__COUNT &&
	       command_table[head->command].pop != POP_SYNTAX_NONE &&
	       request_arrival_us(head, clock_mono_ns()) < w->started_us;
}

/* Answers as if the earlier worker had registered the pop, so that its proxy resends it in order.
 * Running it would serve its client before those that have waited longer, or after it has left. */
static void return_inherited_pop(struct worker *w, struct link *l, const struct request_head *head,
				 uint64_t position)
{
	const struct reply_waiting waiting = { .generation = w->generation - 1 };
	const struct exec none = { 0 };
	buf_clear(&w->reply);
	buf_append(&w->reply, &waiting, sizeof(waiting));
	tx_begin(&w->shard);
	(void)serve_record(w, l, head, position, &none, REPLY_IS_WAITING);
	tx_commit(&w->shard);
}

/* A part of a split command cannot be withdrawn: the other shards may have run theirs. Nor can a
 * two-phase commit that an earlier worker has entered: its coordinator may be reading the arena. */
static bool may_be_withdrawn(const struct worker *w, const struct request_head *head)
{
	return head->kind != REQUEST_MULTI ||
	       ((head->flags & REQUEST_FENCED) &&
		fence_state_in(&w->page->fence, head->order) == FENCE_NONE);
}

/* Returns true if the record has no command to run, and has been dealt with. */
static bool serve_without_running(struct worker *w, struct link *l, const struct request_head *head,
				  uint64_t position, bool is_void)
{
	if (is_void)
		skip(w, l, head, position);
	else if (head->kind == REQUEST_SAMPLE)
		serve_sample(w, l, head, position);
	else if (position + 1 == l->lost_mark)
		serve_lose(w, l, head, position, WORKERLOST);
	else if (request_is_withdrawn(&l->reader, position) && may_be_withdrawn(w, head))
		serve_refuse(w, l, head, position, ERR_WITHDRAWN);
	else if ((head->flags & REQUEST_MEMBER) ||
		 (head->kind == REQUEST_SINGLE && waiters_is_too_early(w, l, head)))
		send_back(w, l, head, position);
	else if (is_inherited_pop(w, head))
		return_inherited_pop(w, l, head, position);
	else
		return false;
	return true;
}

static bool publishes_earlier_replies(struct worker *w, struct link *l)
{
	serve_publish(w, l);
	return l->published_tail == link_position(w, l)->reply_tail;
}

static void serve(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, bool is_void, bool may_grow)
{
	if (serve_without_running(w, l, head, position, is_void))
		return;
	struct exec x;
	crashpage_beat(w->crash);
	if (head->kind == REQUEST_MULTI)
		log_make_room_for_part(w);
	if ((head->flags & REQUEST_FENCED) && head->home != w->index) {
		serve_publish_all(w); /* the coordinator may run a script */
		fence_take_part(w, l, head, position);
		return;
	}
	if (head->flags & REQUEST_FENCED)
		fence_note_reading(w, head->order);
	if (head->flags & REQUEST_GROUP) {
		fence_lead_group(w, l, head, position);
		return;
	}
	if (!serve_open(w, &w->ahead, l, head, position, &x)) {
		serve_reject(w, l, head, position, "bad request");
		return;
	}
	if (is_pointless(l, x.cmd)) {
		skip(w, l, head, position);
		return;
	}
	if (exec_flags(&x) & CMD_SCRIPT)
		serve_publish_all(w);
	if (head->flags & REQUEST_FENCED) {
		fence_lead(w, l, head, position, &x);
		return;
	}
	if (is_replica_read(&x))
		w->shard.is_importing = false;
	serve_mark_open(w, l, position, &x);
	w->shard.keeps_expired = serve_keeps_expired(w, &x);
	if (!serve_is_early_watch(head)) /* it could evict the key before it is watched */
		w->room = upkeep_make_room(w);
	const bool is_exempt = w->log && log_exempts(w, &x) && publishes_earlier_replies(w, l);
	struct attempt a = { w, l, head, position, &x, serve_admits(w, &x, head), is_exempt };
	serve_set_origin(w, head);
	if (may_grow && !is_exempt)
		run_begin(w);
	tx_begin(&w->shard);
	enum tx_shortage shortage = tx_try(&w->shard, attempt, &a);
	if (shortage != TX_SHORT_OF_NOTHING) {
		exec_abort_short(&x, shortage);
		conclude(&a);
		blob_count(w); /* a reply that was put there first is gone */
	}
}

static void serve_and_follow_up(struct worker *w, struct link *l, const struct request_head *head,
				uint64_t position, bool is_void, bool may_grow)
{
	const bool is_read_only = (head->flags & REQUEST_READ_ONLY) != 0;
	const uint64_t fenced_client = (head->flags & REQUEST_FENCED) ? head->client_id : 0;
	serve(w, l, head, position, is_void, may_grow);
	w->run.may_grow = false;
	if (w->placed_settings)
		placed_use_own_settings(w);
	if (overtaken_is_watching)
		overtaken_forget();
	if (fenced_client != 0)
		waiters_note_attempt(w, l, fenced_client);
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

void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void)
{
	serve_and_follow_up(w, l, head, position, is_void, false);
}

unsigned serve_run(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position)
{
	const uint64_t joined = w->run.joined;
	serve_and_follow_up(w, l, head, position, false, head->kind == REQUEST_SINGLE);
	return 1 + (unsigned)(w->run.joined - joined);
}

void serve_lose(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, const char *text)
{
	log_error("the interrupted request fails with WORKERLOST");
	w->page->stats.worker_lost_replies++;
	serve_refuse(w, l, head, position, text);
}
