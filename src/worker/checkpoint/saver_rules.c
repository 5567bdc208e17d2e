/* When a checkpoint is made that nobody has asked for: when the shard's log has become long, and by
 * the setting `save`, which counts the changes of all shards. Shard 0 decides about that, and calls
 * the others by a word in its page. */
#include "bulkhead/base/atomic.h"
#include "checkpoint/saver-local.h"
#include "crossshard/crossshard.h"
#include "worker.h"

enum { FILES_MAX = 16 };
enum { STAGED_WAL_FACTOR = 2 }; /* data is longer in the WAL than in memory */

/* As Redis decides it, for the shard's share. */
bool saver_log_is_long(const struct worker *w)
{
	const struct settings *set = &w->settings;
	const struct checkpoint_words *c = &w->page->checkpoint;
	uint64_t since = load_acquire(&w->page->log.end) - c->cut;
	if (since > 0 && c->cut < w->compressor.crowded_lsn)
		return true;
	/* Each start begins a file. */
	if (since > 0 && load_acquire(&w->page->log.file) > c->first_file + FILES_MAX)
		return true;
	/* A peer's copy is no growth until it is adopted, because a checkpoint would then write it
	 * again. Meanwhile it would hold one more copy of each element. */
	const uint64_t staged = STAGED_WAL_FACTOR * w->page->usage.staged_bytes;
	since -= since < staged ? since : staged;
	return set->auto_aof_rewrite_percentage > 0 &&
	       c->bytes + since > set->auto_aof_rewrite_min_size / w->shards &&
	       since / (uint64_t)set->auto_aof_rewrite_percentage >= c->bytes / 100;
}

bool saver_may_begin_log(struct worker *w)
{
	uint64_t key = 0;
	for (unsigned i = 0; i < w->shards; i++) {
		const struct log_words *log = &worker_page_of(w, i)->log;
		if (atomic_load_explicit(&log->number, memory_order_acquire) != w->go.log)
			return false;
		if (log->begun_key > key)
			key = log->begun_key;
	}
	return order_advance(w, key) == ADVANCE_DONE;
}

/* Since the RDB file was written last. False: the next one is due already, or is being retried. */
static bool count_file_changes(const struct worker *w, uint64_t *ret_changes, uint64_t *ret_ms)
{
	const struct node_exports *x = &w->clock->exports;
	const uint64_t tried = load_acquire(&x->tried_saves) >> 32,
		       called = load_acquire(&w->page->checkpoint.called);
	uint64_t requests = UINT64_MAX, changes = -load_acquire(&w->clock->snapshots.changes);
	for (unsigned i = 0; i < w->shards; i++) {
		const struct shardpage *page = worker_page_of(w, i);
		const uint64_t files = load_acquire(&page->checkpoint.files_wanted);
		if (load_acquire(&page->checkpoint.heard) != called)
			return false;
		requests = files + called < requests ? files + called : requests;
		changes += page->changes;
	}
	if (requests > tried || x->has_failed)
		return false;
	*ret_changes = changes;
	*ret_ms = clockpage_age_ms(w->clock, load_acquire(&x->saved_ms));
	return true;
}

/* Since all shards were saved last. False: one is at it. */
static bool count_changes(const struct worker *w, uint64_t *ret_changes, uint64_t *ret_ms)
{
	uint64_t saved_ms = UINT64_MAX, changes = 0;
	for (unsigned i = 0; i < w->shards; i++) {
		const struct shardpage *page = worker_page_of(w, i);
		const struct checkpoint_words *c = &page->checkpoint;
		if (load_acquire(&c->begun_ms) != 0 ||
		    load_acquire(&c->heard) != load_acquire(&w->page->checkpoint.called))
			return false;
		changes += page->log.changes - c->changes;
		if (c->saved_ms < saved_ms)
			saved_ms = c->saved_ms;
	}
	*ret_changes = changes;
	*ret_ms = clockpage_age_ms(w->clock, saved_ms);
	return true;
}

static bool is_point_reached(const struct worker *w)
{
	uint64_t changes, ms;
	return settings_save_schedule(&w->settings)[0] &&
	       (w->settings.rdb_on_save != RDB_ON_SAVE_NO ? count_file_changes(w, &changes, &ms)
							  : count_changes(w, &changes, &ms)) &&
	       settings_save_is_due(&w->settings, changes, ms / 1000);
}

/* A load empties the node too, but must leave the last save alone until it is complete. */
static bool saves_at_flush(const void *worker)
{
	const struct worker *w = worker;
	return settings_has_save_points(&w->settings) && !w->clock->follower.is_partial &&
	       !w->clock->import.is_loading;
}

void saver_follow_flushes(const struct worker *w)
{
	exec_set_flush_save(saves_at_flush, w);
}

void saver_call(struct worker *w)
{
	_Atomic uint64_t *called = &w->page->checkpoint.called;
	if (w->index != 0 || !is_point_reached(w))
		return;
	atomic_store_explicit(called, *called + 1, memory_order_release);
	fence_ring(w, UINT64_MAX);
}

uint64_t saver_last_call(const struct worker *w)
{
	return load_acquire(&worker_page_of(w, 0)->checkpoint.called);
}
