/* Commands on whole databases, and MEMORY PURGE. Every shard runs them on its part. */
#include <string.h>

#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/command/feed_cut.h"
#include "bulkhead/command/observer.h"
#include "bulkhead/store/catalog.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/tracking.h"
#include "bulkhead/store/tx.h"
#include "exec/exec-local.h"
#include "exec/exec.h"
#include "generic/generic.h"
#include "scripting/scripting.h"

/* SYNC and ASYNC do the same here: the keys are gone at once and for everybody, and their memory
 * is freed in small steps, whatever the client asked for. */
static bool flush_mode_is_valid(struct exec *x)
{
	if (x->argc == 1)
		return true;
	if (x->argc == 2 && (exec_arg_is(&x->argv[1], "sync") || exec_arg_is(&x->argv[1], "async")))
		return true;
	exec_error(x, ERR_SYNTAX);
	return false;
}

/* As in Redis, a flush drops the indexes. A definition belongs to the whole cluster, so with
 * several primaries only the last of their flushes does. If those are concurrent, the merge of the
 * last mark does it (crdt/libraries.c). */
static void drop_indexes(struct shard *sh)
{
	const struct key_scope *scope = scope_current();
	if (scope && !memchr(scope->is_written, true, sizeof(scope->is_written)))
		return;
	if (scope && memchr(scope->is_written, false, sizeof(scope->is_written))) {
		if (scripts_of(sh)->index_count + scripts_of(sh)->alias_count == 0)
			return;
		catalog_mark_flush(sh, scope->is_written);
		if (!catalog_is_flushed(sh))
			return;
	}
	libraries_remove_all(sh, true);
}

/* Under `writers = primary` a node empties only the partitions whose primary it is. */
static void flush(const struct exec *x, unsigned db)
{
	struct shard *sh = x->sh;
	if (db == 0 || db == EFFECT_ALL_DBS)
		drop_indexes(sh);
	if (!sh->fence.is_in_use) {
		mut_flush(sh, db);
		return;
	}
	const unsigned end = partition_first(sh->index + 1, x->shards);
	for (unsigned p = partition_first(sh->index, x->shards); p < end; p++) {
		if (!shard_is_fenced(sh, p))
			mut_flush_partition(sh, db, p);
	}
	tracking_flushed(sh);
}

static struct {
	bool (*is_due)(const void *arg);
	const void *arg;
} flush_save;

void exec_set_flush_save(bool (*is_due)(const void *arg), const void *arg)
{
	flush_save.is_due = is_due;
	flush_save.arg = arg;
}

void run_flushall(struct exec *x)
{
	if (!flush_mode_is_valid(x))
		return;
	flush(x, EFFECT_ALL_DBS);
	if (flush_save.is_due != NULL && flush_save.is_due(flush_save.arg))
		exec_request_save(x, true);
	resp_write_ok(x->reply);
}

void run_flushdb(struct exec *x)
{
	if (!flush_mode_is_valid(x))
		return;
	flush(x, x->db);
	resp_write_ok(x->reply);
}

void run_swapdb(struct exec *x)
{
	int a, b;
	if (!exec_int(x, 1, "ERR invalid first DB index", &a) ||
	    !exec_int(x, 2, "ERR invalid second DB index", &b))
		return;
	if (a < 0 || a >= shard_databases(x->sh) || b < 0 || b >= shard_databases(x->sh)) {
		exec_error(x, "ERR DB index is out of range");
		return;
	}
	if (x->sh->recording.recorder != NULL) {
		exec_error(x, "ERR SWAPDB is not supported on a replicated node");
		return;
	}
	if (a != b)
		mut_swapdb(x->sh, (unsigned)a, (unsigned)b);
	resp_write_ok(x->reply);
}

/* The worker gives freed memory back to the kernel between requests anyway, so that the turn after
 * this command ends with nothing left to give. */
/* Trimming takes transactions of its own: the worker does it between requests. */
void run_memory_purge(struct exec *x)
{
	x->sh->wants_trim = true;
	x->sh->wants_defrag = true;
	resp_write_ok(x->reply);
}

/* The worker acts on it between requests; without a WAL, the supervisor does. */
static void want_one_more(struct exec *x, _Atomic uint64_t *wanted)
{
	tx_touch_quiet(x->sh, wanted, sizeof(*wanted));
	atomic_store_explicit(wanted, *wanted + 1, memory_order_release);
}

void exec_request_save(struct exec *x, bool with_file)
{
	struct checkpoint_words *c = &x->sh->page->checkpoint;
	want_one_more(x, &c->wanted);
	if (with_file)
		want_one_more(x, &c->files_wanted);
}

/* shard_checkpoint text [nofile]: answers the text. */
void run_shard_checkpoint(struct exec *x)
{
	char text[64] = "";
	exec_request_save(x, x->argc == 2);
	memcpy(text, x->argv[1].ptr, x->argv[1].len < sizeof(text) ? x->argv[1].len : 0);
	resp_write_simple(x->reply, text);
}

static void cut_feed(const struct exec *x, struct feed_order order)
{
	if (x->host != NULL && x->host->cut_feed != NULL)
		x->host->cut_feed(x->host->arg, &order);
}

/* shard_feed [new_id next follower]: replies with the feed's id and last cut. With arguments, it
 * first makes a cut (struct feed_order). */
void run_shard_feed(struct exec *x)
{
	const struct shardpage *page = x->sh->page;
	struct feed_order order = { 0 };
	if (x->argc == 4 &&
	    !(exec_i64(x, 1, NULL, &order.new_id) && exec_i64(x, 2, NULL, &order.next) &&
	      exec_i64(x, 3, NULL, &order.follower)))
		return;
	/* A replica's clients must not see this state either. */
	if (gate_has(page, GATE_ROUND | GATE_MERGING)) {
		exec_error(x, ERR_CATCHING_UP);
		return;
	}
	if (x->argc == 4)
		cut_feed(x, order);
	resp_write_array_head(x->reply, 2);
	resp_write_int(x->reply, (int64_t)page->feed.id);
	resp_write_int(x->reply, (int64_t)page->feed.tail.last_cut);
}

/* shard_search_cut cut keep. With cut 0 it is only a read on every shard. */
void run_shard_search_cut(struct exec *x)
{
	int64_t cut, keep;
	if (!exec_i64(x, 1, NULL, &cut) || !exec_i64(x, 2, NULL, &keep))
		return;
	if (x->sh->page->gate.is_closed) {
		exec_error(x, ERR_CATCHING_UP);
		return;
	}
	if (cut < 0)
		command_open_snapshot(-(uint64_t)cut, keep != 0); /* command/search_place.h */
	if (cut > 0 && x->home == NULL && x->host != NULL && x->host->cut_changes != NULL)
		x->host->cut_changes(x->host->arg, (uint64_t)cut, (unsigned)keep);
	resp_write_ok(x->reply);
}

/* All that is before this position in the log comes before this operation. */
void run_shard_log_end(struct exec *x)
{
	cut_feed(x, (struct feed_order){ .is_of_export = true });
	x->sh->page->feed.exported[FEED_EXPORT_OF_WAL] = x->sh->page->feed.tail.last_cut;
	if (x->sh->journal.wal == NULL) {
		exec_error(x, "ERR this shard has no WAL");
		return;
	}
	resp_write_array_head(x->reply, 1);
	resp_write_int(x->reply,
		       (int64_t)atomic_load_explicit(&x->sh->page->log.end, memory_order_relaxed));
}

/* The worker completes its snapshot before the next request. */
void run_shard_snapshot_cut(struct exec *x)
{
	uint64_t number;
	if (!num_parse_u64((const char *)x->argv[1].ptr, x->argv[1].len, &number)) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	cut_feed(x, (struct feed_order){ .is_of_export = true });
	x->sh->page->checkpoint.snapshot_cut = number;
	resp_write_ok(x->reply);
}

void run_shard_reload(struct exec *x)
{
	struct checkpoint_words *c = &x->sh->page->checkpoint;
	int with_checkpoint;
	if (log_words_refusal(&x->sh->page->log) != 0) {
		exec_error(x, "MISCONF the WAL cannot be written now");
		return;
	}
	if (!exec_int(x, 1, "ERR value is not an integer or out of range", &with_checkpoint))
		return;
	if (with_checkpoint != 0)
		exec_request_save(x, true);
	want_one_more(x, &c->reload_wanted);
	resp_write_ok(x->reply);
}
