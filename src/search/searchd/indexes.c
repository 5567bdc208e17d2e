/* Each index has its own queue, so a slow search holds up neither the workers nor other indexes.
 *
 * The writer stops at every boundary, and searches that can run there go first. They cannot starve
 * it: a search that arrives after a change needs a later boundary.
 *
 * An index without work *rests*: it leaves searchd.active, and nothing visits it until it is
 * needed. It has then passed all boundaries in between, since it had no changes.
 */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/engine/cursors.h"

void index_activate(struct index *ix)
{
	const uint64_t cut = changes_last_cut(searchd.changes);
	if (!list_empty(&ix->active_link))
		return;
	if (cut != ix->rested_cut)
		ix->state.cut = ix->state.passed_cut = cut;
	list_append(&searchd.active, &ix->active_link);
}

static void rest_if_idle(struct index *ix)
{
	if (!index_is_idle(ix) || ix->readers > 0 || ix->is_saving || ix->wants_boundary ||
	    ix->held_since_ms != 0 || ix->state.has_stale || ix->is_awaited)
		return;
	ix->rested_cut = changes_last_cut(searchd.changes);
	list_remove(&ix->active_link);
}

/* ---- the queues ---- */

static void enqueue(struct index *ix, struct change c, struct arg key, struct arg document)
{
	if (ix->is_failed || ix->is_dropped)
		return;
	if (c.kind == CHANGE_ALTER)
		c.schema = schema_retain(ix->schema);
	index_activate(ix);
	ix->queue_largest = MAX(ix->queue_largest, sizeof(c) + key.len + document.len);
	c.key_len = key.len;
	c.document_len = document.len;
	buf_append(&ix->queue, &c, sizeof(c));
	buf_append(&ix->queue, key.ptr, key.len);
	buf_append(&ix->queue, document.ptr, document.len);
}

static void enqueue_marker(struct index *ix, enum change_kind kind, uint64_t number)
{
	const struct arg none = { 0 };
	enqueue(ix, (struct change){ .kind = kind, .number = number }, none, none);
}

static void on_alter(void *index, struct schema *schema)
{
	struct index *ix = index;
	schema_release(ix->schema);
	ix->schema = schema_retain(schema);
	enqueue_marker(ix, CHANGE_ALTER, 0);
}

static void *on_add(struct schema *schema)
{
	struct index *ix = mem_calloc(1, sizeof(*ix));
	ix->scan_begun_ms = clock_mono_ms();
	ix->state.has_fit = (searchd.page->built_names & index_name_bit(schema)) != 0 &&
			    changes_last_cut(searchd.changes) == 0;
	list_append(&searchd.indexes, &ix->link);
	list_append(&searchd.active, &ix->active_link);
	on_alter(ix, schema);
	return ix;
}

static void on_drop(void *index)
{
	struct index *ix = index;
	index_activate(ix);
	ix->is_dropped = true;
	ix->is_scanned = ix->is_awaited = false;
	writer_free_changes(&ix->queue, 0);
	search_cursors_drop(searchd.cursors, ix->schema);
}

static void on_put(void *index, const struct changes_key *key)
{
	const struct change c = { key->is_deadline_only ? CHANGE_DEADLINE : CHANGE_PUT,
				  .number = key->deadline_ms, .omission = key->omission };
	enqueue(index, c, key->name, key->document);
}

static void on_remove(void *index, struct arg key)
{
	enqueue(index, (struct change){ .kind = CHANGE_REMOVE }, key, (struct arg){ 0 });
}

static void on_scan_begin(void *index, const struct changes_scope *scope, bool only_adds_fields)
{
	struct index *ix = index;
	if (ix->state.is_complete)
		ix->scan_begun_ms = clock_mono_ms();
	ix->is_scanned = true;
	enqueue(ix, (struct change){ CHANGE_SCAN_BEGIN, .number = only_adds_fields },
		(struct arg){ 0 }, (struct arg){ (const uint8_t *)scope, sizeof(*scope) });
}

static void on_scan_end(void *index)
{
	struct index *ix = index;
	ix->is_scanned = ix->is_awaited = false;
	enqueue_marker(ix, CHANGE_SCAN_END, 0);
}

void index_await_scan(struct index *ix)
{
	if (ix->is_awaited || !ix->is_scanned)
		return;
	ix->is_awaited = true;
	searchd.changes_due_ms = 0;
}

bool index_is_idle(const struct index *ix)
{
	return !ix->is_writing && ix->queue.len + ix->batch_bytes == 0;
}

/* An idle index gets there without a writer, and so without waiting for its readers. */
static void on_boundary(uint64_t cut)
{
	list_each (it, &searchd.active) {
		struct index *ix = active_index_at(it);
		if (index_is_idle(ix))
			ix->state.cut = ix->state.passed_cut = cut;
		else
			enqueue_marker(ix, CHANGE_BOUNDARY, cut);
	}
}

struct changes_host indexes_host(void)
{
	return (struct changes_host){ .add = on_add,
				      .alter = on_alter,
				      .drop = on_drop,
				      .put = on_put,
				      .remove = on_remove,
				      .scan_begin = on_scan_begin,
				      .scan_end = on_scan_end,
				      .boundary = on_boundary };
}

void indexes_request_boundary(void)
{
	list_each (it, &searchd.active) {
		struct index *ix = active_index_at(it);
		const uint64_t last_cut = changes_last_cut(searchd.changes);
		if (ix->wants_boundary && ix->state.passed_cut == last_cut &&
		    ix->asked_cut <= last_cut) {
			ix->asked_cut = changes_next_cut(searchd.changes);
			searchd.changes_due_ms = 0;
			searchd_await(ix->asked_cut);
		}
		ix->wants_boundary = false;
	}
}

bool indexes_have_stale_keys(void)
{
	list_each (it, &searchd.active) {
		if (active_index_at(it)->state.has_stale)
			return true;
	}
	return false;
}

double index_progress(const struct index *ix)
{
	if (ix->is_failed)
		return 0;
	return ix->state.is_complete ? 1 : 0.99 * changes_scanned(searchd.changes, ix);
}

/* ---- the writers ---- */

static void run_apply(void *index)
{
	writer_apply(&((struct index *)index)->writer);
}

static void run_deferred(void *index)
{
	writer_apply_deferred(&((struct index *)index)->writer);
}

static void run_expire(void *index)
{
	writer_expire(&((struct index *)index)->writer);
}

static void run_discard(void *index)
{
	writer_discard(&((struct index *)index)->writer);
}

/* What a starved index has must not count as filling the queues, or all indexes would stop. */
static void note_starvation(struct index *ix)
{
	if (!ix->state.is_starved && (ix->starved_bytes == 0 || ix->batch_bytes > 0))
		return;
	if (!ix->state.is_starved)
		ix->starved_bytes = 0;
	else if (ix->starved_bytes == 0)
		ix->starved_bytes = ix->queue.len + ix->batch_bytes;
	ix->is_scan_paused = ix->state.is_starved;
	searchd.changes_due_ms = 0;
}

static void finish_writing(void *index)
{
	struct index *ix = index;
	struct index_writer *w = &ix->writer;
	ix->is_writing = false;
	ix->state = w->state;
	if (w->batch.len - w->at != ix->batch_bytes)
		ix->starved_ms = 0; /* a cache frees memory a little at a time */
	ix->batch_bytes = w->batch.len - w->at;
	note_starvation(ix);
	if (ix->is_loading && w->needs_scan && !ix->is_dropped) {
		changes_rescan(searchd.changes, ix);
		searchd.changes_due_ms = 0;
	}
	ix->is_loading = false;
	if (w->is_altered && w->has_graphs)
		graphs_list(ix);
	w->is_altered = false;
	list_remove(&ix->active_link);
	if (ix->is_dropped && !w->engine) {
		list_remove(&ix->link);
		schema_release(ix->schema);
		buf_free(&ix->image.extents);
		mem_free(ix);
	} else {
		list_append(&searchd.active, &ix->active_link); /* indexes take turns */
	}
}

static bool needs_writer(const struct index *ix)
{
	if (ix->is_writing || ix->readers > 0)
		return false;
	if (ix->is_dropped || ix->is_failed)
		return !ix->is_saving && (ix->is_dropped || ix->writer.engine);
	return ix->wanted_expiry_ms != 0 || ix->wants_deferred ||
	       (!index_is_idle(ix) && !ix->state.is_starved);
}

/* A starved writer takes it early, for the removals in it. */
static void take_queue(struct index *ix)
{
	struct buf *batch = &ix->writer.batch;
	ix->batch_bytes += ix->queue.len;
	ix->batch_largest = MAX(batch->len > 0 ? ix->batch_largest : 0, ix->queue_largest);
	ix->queue_largest = 0;
	if (ix->is_scanned)
		searchd.changes_due_ms = 0;
	if (batch->len == 0) {
		*batch = ix->queue;
		buf_init(&ix->queue);
	} else {
		buf_append(batch, ix->queue.data, ix->queue.len);
		buf_free(&ix->queue);
	}
}

static struct task begin_writing(struct index *ix)
{
	struct index_writer *w = &ix->writer;
	struct task task = { run_apply, finish_writing, ix };
	ix->is_writing = true;
	w->state = ix->state;
	if (ix->is_dropped || ix->is_failed) {
		buf_free(&ix->graphs);
		task.run = run_discard;
	} else if (ix->wanted_expiry_ms != 0) {
		w->state.expired_ms = ix->wanted_expiry_ms;
		task.run = run_expire;
	} else if (ix->wants_deferred) {
		task.run = run_deferred;
	} else if (w->batch.len == 0 || (ix->starved_ms > 0 && !ix->state.is_complete)) {
		take_queue(ix);
	}
	ix->wanted_expiry_ms = 0;
	ix->wants_deferred = false;
	return task;
}

static void run_measure(void *index)
{
	struct index_writer *w = &((struct index *)index)->writer;
	w->state.statistics = search_index_statistics(w->engine);
}

static void finish_measuring(void *index)
{
	struct index *ix = index;
	ix->state.statistics = ix->writer.state.statistics;
	ix->is_measuring = false;
	ix->readers--;
}

static bool needs_measuring(const struct index *ix)
{
	return ix->wants_statistics && !ix->is_measuring && !ix->is_writing && ix->writer.engine;
}

/* It is a task, because it waits while a linker compacts the vectors. */
static struct task begin_measuring(struct index *ix)
{
	ix->wants_statistics = false;
	ix->is_measuring = true;
	ix->readers++;
	return (struct task){ run_measure, finish_measuring, ix };
}

static void run_save(void *index)
{
	struct index *ix = index;
	images_save(ix->writer.engine, &ix->image);
}

static void finish_saving(void *index)
{
	struct index *ix = index;
	ix->owes_image = false;
	ix->readers--;
}

static bool needs_saving(const struct index *ix)
{
	return ix->owes_image && ix->state.has_passed_hold && !ix->is_writing && !ix->is_dropped &&
	       !ix->is_failed;
}

/* As a reader, so that searches go on until a change arrives. */
static struct task begin_saving(struct index *ix)
{
	ix->state.has_passed_hold = false;
	ix->readers++;
	ix->image.head.expired_ms = ix->state.expired_ms;
	/* The next process may be able to index an omitted document, and finds it by a scan. */
	ix->image.head.is_whole = ix->state.is_complete && ix->state.statistics.omitted == 0;
	return (struct task){ run_save, finish_saving, ix };
}

void index_request_image(struct index *ix)
{
	index_activate(ix);
	ix->owes_image = !ix->is_failed;
	if (index_is_idle(ix))
		ix->state.has_passed_hold = true;
	else
		enqueue_marker(ix, CHANGE_HOLD, 0);
}

bool indexes_take_task(struct task *ret)
{
	list_each_safe (it, &searchd.active) {
		struct index *ix = active_index_at(it);
		if (!needs_saving(ix) && !needs_writer(ix) && !needs_measuring(ix)) {
			rest_if_idle(ix);
			continue;
		}
		if (ret && needs_saving(ix))
			*ret = begin_saving(ix);
		else if (ret)
			*ret = needs_writer(ix) ? begin_writing(ix) : begin_measuring(ix);
		return true;
	}
	return false;
}

void index_restore_expired(struct index *ix)
{
	changes_rescan(searchd.changes, ix);
	searchd.changes_due_ms = 0;
	ix->state.is_complete = false;
	ix->state.exact_fields = 0;
	ix->state.expired_ms = ix->wanted_expiry_ms = 0;
}

void index_fail(struct index *ix)
{
	index_activate(ix);
	ix->is_failed = true;
	ix->is_awaited = false;
	writer_free_changes(&ix->queue, 0);
}

bool index_retry(struct index *ix)
{
	if (ix->is_writing || ix->writer.engine)
		return false;
	ix->is_failed = ix->owes_image = false;
	enqueue_marker(ix, CHANGE_ALTER, 0);
	changes_rescan(searchd.changes, ix);
	searchd.changes_due_ms = 0;
	return true;
}
