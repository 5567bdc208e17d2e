/* EXEC: the queued commands, one after the other in one transaction, whose commit makes all of it
 * visible at once. A command that fails answers its error, and what it had changed is undone; the
 * others are not.
 *
 * With keys on several shards this is a home (exec.h). A command runs
 *
 *   here                   if its keys are this shard's, or if it writes here and reads elsewhere
 *   on another shard       if all its keys are that shard's
 *   on another shard,      if it writes there: it reads what it needs, and tells which commands on
 *   as a home itself       further shards belong to it; they are run by this one
 *   everywhere             FLUSHALL and the like: each shard's reply is a part
 *
 * As in Redis a transaction is refused as a whole for want of memory before it begins. If
 * node-memory runs out later, all of it is undone.
 */
#include "bulkhead/command/transaction.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/compact.h"
#include "exec/exec.h"
#include "exec/exec-local.h"

#define NOT_RUN "EXECABORT Transaction discarded because of: "

/* ---- the queue ---- */

uint32_t exec_flags(const struct exec *x)
{
	struct transaction_head h;
	if (x->cmd->id != COMMAND_shard_exec || !transaction_read_head(x, &h))
		return x->cmd->flags;
	return h.flags;
}

bool exec_may_write(const struct exec *x)
{
	uint32_t flags = exec_flags(x);
	/* EXEC has the flags of all its commands, so CMD_READONLY may not be its script's. */
	bool script_writes = !(flags & CMD_READONLY) || (flags & CMD_MAY_REPLICATE);
	return (flags & CMD_WRITE) || ((flags & CMD_SCRIPT) && script_writes);
}

void exec_refuse(struct exec *x, const char *text)
{
	if (x->cmd->id == COMMAND_shard_exec)
		exec_errorf(x, NOT_RUN "%s", text);
	else
		exec_error(x, text);
}

/* ---- WATCH ---- */

/* Of one shard; -1 also if that cannot be told. */
static int64_t watched_on(struct exec *x, const struct transaction_head *h, unsigned shard)
{
	const struct arg argv[] = { arg_of_text("shard_watched"),
				    { (const uint8_t *)&h->watcher, sizeof(h->watcher) } };
	struct buf reply = { 0 };
	struct resp_head head;
	struct exec y = *x;
	int64_t n = -1;
	y.cmd = &command_table[COMMAND_shard_watched];
	y.argv = argv;
	y.argc = sizeof(argv) / sizeof(argv[0]);
	y.reply = &reply;
	if (shard == x->sh->index)
		run_shard_watched(&y);
	else if (!x->home || !command_ship(&y, shard, false))
		x->is_aborted |= y.is_aborted;
	x->is_foreign |= y.is_foreign;
	if (resp_read_head(reply.data, reply.len, &head) == RESP_READ_DONE && head.type == ':')
		n = head.value;
	buf_free(&reply);
	return n;
}

/* Has the participant check later that it has this count, which saves a round trip. Returns false
 * if it has to be asked. Scripts and administrative commands do not run on a guess, since a
 * rollback cannot undo all that they do. */
static bool guess_watched(struct exec *x, const struct transaction_head *h, unsigned shard,
			  int64_t count)
{
	struct coordinator *c = coordinator_of(x);
	const struct watch_guess guess = { h->watcher, count };
	const struct arg argv[] = { arg_of_text("shard_watched"),
				    { (const uint8_t *)&guess, sizeof(guess) } };
	if (!c || !c->may_guess || (h->flags & (CMD_SCRIPT | CMD_ADMIN)) || count <= 0 ||
	    !(c->home.shards >> shard & 1))
		return false;
	c->has_guessed = true;
	return c->home.put_off(x, shard, &command_table[COMMAND_shard_watched], 2, argv);
}

/* Are all keys that the client watches as they were? A shard whose worker was replaced knows of
 * fewer. */
static bool is_unchanged(struct exec *x, const struct transaction_head *h)
{
	int64_t sum = 0;
	if (FAULT_BREAKS("watch"))
		return true;
	if (h->watching >> x->sh->index & 1) {
		delegation_make_way_for_watch(x, &h->watcher);
		sum = x->is_aborted ? -1 : watched_on(x, h, x->sh->index);
	}
	if (sum < 0 || h->watched < sum)
		return false;
	for (uint64_t left = h->watching & ~(1ull << x->sh->index); left != 0; left &= left - 1) {
		const unsigned shard = (unsigned)__builtin_ctzll(left);
		if (left == 1ull << shard && guess_watched(x, h, shard, h->watched - sum))
			return !x->is_aborted;
		int64_t n = watched_on(x, h, shard);
		if (n < 0)
			return false;
		sum += n;
	}
	return sum == h->watched;
}

/* ---- EXEC ---- */

/* Appends the reply of the queued command y, or aborts the transaction x. */
static void add_reply(struct exec *x, struct exec *y)
{
	bool fits = exec_reserve_element(x, y->reply->len);
	if (!fits || exec_lacked_memory(y)) {
		exec_abort(x, NOT_RUN ERR_OOM_NODE);
		return;
	}
	if (y->is_aborted) {
		exec_abort(x, NOT_RUN "it could not be completed");
		return;
	}
	buf_append(x->reply, y->reply->data, y->reply->len);
}

static void take_mode(struct exec *y, unsigned differs)
{
	if (differs & TRANSACTION_PROTOCOL)
		y->resp = y->resp == 2 ? 3 : 2;
	y->no_touch ^= (differs & TRANSACTION_TOUCH) != 0;
	y->tracks ^= (differs & TRANSACTION_TRACKING) != 0;
	if (differs & (TRANSACTION_READ_ONLY | TRANSACTION_WRITABLE))
		y->may.is_read_only = (differs & TRANSACTION_READ_ONLY) != 0;
}

/* Returns true if y has failed, and the other commands are wrong without it. */
static bool is_fatal(const struct exec *y)
{
	return y->is_error && !y->is_aborted && !exec_lacked_memory(y) &&
	       (y->cmd->id == COMMAND_shard_overtaken || y->cmd->id == COMMAND_shard_rules);
}

static void abort_with_reply(struct exec *x, struct exec *y)
{
	y->reply->data[y->reply->len - 2] = '\0'; /* in place of CR LF */
	exec_abort(x, y->reply->data + 1);
}

/* With `may_refer`, a participant may send y's reply to the proxy. */
static void run_queued(struct exec *x, struct exec *y, unsigned shard, bool may_refer)
{
	struct coordinator *c = coordinator_of(x);
	if (c)
		c->may_refer = may_refer && y->cmd->where != RUN_SCRIPT;
	if (!c || !may_refer || !remote_defer_queued(y, shard))
		command_run(x, y, shard);
}

void run_shard_exec(struct exec *x)
{
	struct transaction_head h;
	struct buf reply = { 0 };
	uint32_t at = TRANSACTION_ARGS;
	if (!transaction_read_head(x, &h) || !transaction_is_valid(x)) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
		return;
	}
	if (!is_unchanged(x, &h)) {
		resp_write_nil_array(x->reply, x->resp);
		return;
	}
	const size_t type_at = x->reply->len;
	resp_write_array_head(x->reply, h.count);
	const struct exec_observer *observer = command_begin_observing(x);
	struct permissions may = x->may;
	struct tx_scope scope;
	tx_scope_begin(x->sh, &scope);
	for (uint32_t i = 0; i < h.count && !x->is_aborted && !x->is_foreign; i++) {
		struct transaction_entry e = transaction_entry_at(x, i);
		struct exec y = *x;
		y.waiting = NULL; /* it answers that there is nothing, as in Redis */
		y.cmd = &command_table[e.command];
		y.argv = &x->argv[at];
		y.argc = e.argc;
		y.db = e.db;
		y.may = may;
		take_mode(&y, e.differs);
		x->queued = i;
		x->queued_at = at;
		x->fingerprint = y.fingerprint = 0;
		y.reply = &reply;
		at += e.argc;
		buf_clear(&reply);
		tx_scope_step(x->sh, &scope);
		uint64_t begin_ns = clock_mono_ns();
		run_queued(x, &y, e.shard, !observer && !(e.differs & TRANSACTION_IN_ORDER));
		if (e.command == COMMAND_shard_rules)
			may = y.may;
		if (is_fatal(&y)) {
			abort_with_reply(x, &y);
			break;
		}
		if (y.is_reply_direct)
			x->reply->data[type_at] = TRANSACTION_PARTIAL;
		/* A deferred command that fails must abort EXEC like any other. An optimistic
		 * transaction is retried then, so the next member of a group need not wait. */
		if (i + 1 == h.count && !y.is_aborted && !y.needs_all && x->home &&
		    !x->home->is_optimistic)
			exec_catch_up(&y);
		exec_track(&y);
		if (!y.is_reply_direct)
			command_count(&y, begin_ns);
		x->is_foreign |= y.is_foreign;
		x->needs_all |= y.needs_all; /* a script of it */
		if (x->needs_all) {
			buf_clear(x->reply); /* the script's reply is the key that it needs */
			buf_append(x->reply, reply.data, reply.len);
			break;
		}
		add_reply(x, &y);
	}
	buf_free(&reply);
	if (x->is_aborted || x->is_foreign || x->needs_all)
		return;
	tx_scope_end(x->sh, &scope);
	if (observer)
		observer->end(x);
}
