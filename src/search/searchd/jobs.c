/* A request follows the steps of changes/reader.h:
 *
 *   waits for its mark ──> matches ──> reads content ──> is answered
 *            ^                            │    ^
 *            └──── a hit has changed ── waits for a load
 *
 * Only the match holds the index, except that a view holds it alone, and longer (overlays.c).
 *
 * A request's memory is not known beforehand, so each gets a small grant, and one that exceeds it
 * runs again with a large one. There is one large grant at a time, and all grants together fit
 * into the free memory.
 */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/unknown_index.h"
#include "bulkhead/resp/writer.h"

enum {
	/* FT.INFO waits so long for a scan, because programs count on a small one being done. */
	INFO_PATIENCE_MS = 1000,
	/* After a smaller step back of the clock, the keys expire again before a scan would end. */
	CLOCK_SETBACK_MS = 2000,
	GRANT_BYTES_MIN = 256 << 10,
	GRANT_SHARE = 8, /* of what is left for small grants */
};

static struct list jobs = { &jobs, &jobs }; /* in order of arrival */
static uint64_t small_grants, large_reserved_bytes;
static bool has_large_grant;
static uint64_t pass; /* through the jobs */

static struct job *job_at(struct list *link)
{
	return list_container(link, struct job, link);
}

/* ---- attempts ---- */

static uint64_t large_grant(void)
{
	const uint64_t half = heap_room(NODE_FULL_PERCENT) / 2;
	return MIN(MAX(half, GRANT_BYTES_MIN), heap_pool_limit(POOL_SEARCH_REQUEST));
}

static void grant(struct job *job)
{
	job->bytes_max = large_grant();
	has_large_grant |= job->is_large;
	if (job->is_large) {
		large_reserved_bytes =
			heap_reserve(NODE_FULL_PERCENT, job->bytes_max) ? job->bytes_max : 0;
		job->bytes_max = MAX(large_reserved_bytes, GRANT_BYTES_MIN);
		return;
	}
	const uint64_t left = job->bytes_max - MIN(job->bytes_max, small_grants);
	job->bytes_max = MAX(left / GRANT_SHARE, GRANT_BYTES_MIN);
	small_grants += job->bytes_max;
}

static void end_load(struct job *job)
{
	if (!job->load)
		return;
	changes_load_free(searchd.changes, job->load);
	job->load = NULL;
	searchd.changes_due_ms = 0;
}

static void end_attempt(struct job *job)
{
	end_load(job);
	job_clear(job);
	buf_free(&job->follower_replies);
	job->follower_count = 0;
	schema_release(job->schema);
	job->schema = NULL;
	if (!job->is_large) {
		small_grants -= job->bytes_max;
	} else if (job->bytes_max != 0) {
		has_large_grant = false;
		heap_release(large_reserved_bytes);
	}
	job->bytes_max = 0;
}

static void end(struct job *job)
{
	if (job->follower_count > 0 && job->outcome == JOB_ANSWERED && !job->is_cancelled) {
		searchd.page->requests_total += job->follower_count;
		links_reply(job->proxy, FRAME_FOLLOWERS, job->id, &job->follower_replies);
	}
	end_attempt(job);
	if (job->pin.attempts > 0)
		searchd.changes_due_ms = 0;
	changes_unpin(searchd.changes, &job->pin);
	searchd.page->requests_total += !job->is_cancelled;
	searchd.page->timeouts_total += !job->is_cancelled && job->outcome == JOB_TIMED_OUT;
	if (!job->is_cancelled)
		links_reply(job->proxy, job->outcome == JOB_DENIED ? FRAME_DENIED : FRAME_REPLY,
			    job->id, &job->reply);
	if (job->view)
		view_leave(job->view, false);
	list_remove(&job->link);
	job_destroy(job);
}

static void fail(struct job *job, const char *error)
{
	resp_write_error(&job->reply, error);
	end(job);
}

/* Returns true if the job can go on without its view. Otherwise it has ended. */
static bool lose_view(struct job *job, const char *error)
{
	if (job->view)
		view_leave(job->view, true);
	job->view = NULL;
	job->view_error = NULL;
	if (job->place.is_optional)
		return true;
	fail(job, error);
	return false;
}

/* The time comes before the mark. At a later one, a key could seem expired whose deadline a write
 * after the cut has extended in time. */
static void await_cut(struct job *job, bool needs_pin)
{
	job->waiting_since_ms = clock_mono_ms();
	job->wanted.now_ms = clock_real_ms();
	job->mark = needs_pin ? changes_pin(searchd.changes, &job->pin) : searchd_mark();
	searchd_await(job->mark);
	if (needs_pin)
		searchd.changes_due_ms = 0;
	if (job->mark == 0)
		fail(job, "TRYAGAIN the documents have changed too much during the search");
}

static void begin_load(struct job *job)
{
	struct arg keys[CHANGES_LOAD_KEYS_MAX];
	const size_t ahead = MIN(search_request_pending(job->request), CHANGES_LOAD_KEYS_MAX);
	size_t count = 0;
	for (size_t i = 0; i < ahead; i++) {
		keys[count] = search_request_key(job->request, i)->name;
		count += job_overlaid(job, keys[count]) == NULL;
	}
	end_load(job);
	job->load = changes_load(searchd.changes, &job->wanted, keys, (uint32_t)count);
	job->waiting_since_ms = clock_mono_ms();
	searchd.changes_due_ms = 0;
}

/* ---- the task ---- */

static void release_index(struct job *job)
{
	struct index *ix = job->index;
	searchd_lock();
	job->index = NULL;
	ix->uses += job->follower_count;
	const bool is_awaited = --ix->readers == 0 && (!index_is_idle(ix) || ix->wanted_expiry_ms ||
						       ix->claimed_pass != 0);
	if (ix->readers == 0)
		ix->claimed_pass = 0;
	searchd_unlock();
	if (is_awaited)
		searchd_wake();
}

static void release_view(struct job *job)
{
	searchd_lock();
	view_end(job->view);
	const bool is_awaited = view_must_yield(job->view);
	searchd_unlock();
	if (is_awaited)
		searchd_wake();
}

static void run(void *arg)
{
	struct job *job = arg;
	const uint64_t begun_ms = clock_mono_ms();
	job_blame(job);
	if (!job->request) {
		job_match(job);
		job_answer_followers(job, begun_ms);
		if (job->is_overlaid)
			release_view(job);
	}
	if (job->index)
		release_index(job);
	if (job->outcome == JOB_OPEN)
		job_complete(job);
	activity_blame_nothing();
	job->run_ms += clock_mono_ms() - begun_ms;
}

static void finish(void *arg)
{
	struct job *job = arg;
	job->is_running = false;
	if (job->view_error && !lose_view(job, job->view_error))
		return;
	if (!job->is_cancelled && job->outcome == JOB_OPEN) {
		begin_load(job);
	} else if (!job->is_cancelled && job->outcome == JOB_AGAIN) {
		end_attempt(job);
		buf_clear(&job->reply);
		changes_unpin(searchd.changes, &job->pin);
		job->pin.attempts = 0;
		searchd.changes_due_ms = 0;
		await_cut(job, false);
	} else if (!job->is_cancelled && job->outcome == JOB_NO_MEMORY && !job->is_large) {
		end_attempt(job);
		buf_free(&job->reply);
		job->is_large = true;
		await_cut(job, job->pin.attempts > 0);
	} else if (job->outcome == JOB_NO_MEMORY &&
		   job->bytes_max < heap_pool_limit(POOL_SEARCH_REQUEST)) {
		buf_clear(&job->reply); /* it blames the query, which may succeed later */
		fail(job,
		     "OOM 'node-memory' has too little room for this search now; try again, or "
		     "ask for fewer results or fields");
	} else {
		end(job);
	}
}

static bool reads_index(const struct job *job, const struct index *ix)
{
	return (job->cmd->id != COMMAND_ft_cursor || job->needs_index) && !ix->is_failed;
}

/* The view makes the index equal to its snapshot, and then has every key that has changed up to the
 * last cut. So the other keys' content is the same at that cut, however far the index lags. */
static void begin_reading(struct job *job, struct index *ix)
{
	if (job->view)
		job->wanted.now_ms = job->view->overlay.now_ms;
	if (job->is_overlaid) {
		view_begin(job->view, ix);
		job->wanted.cut = changes_last_cut(searchd.changes);
	} else {
		job->index = ix;
		ix->readers++;
	}
	if (ix->state.is_complete)
		searchd.page->gave_up_ms = 0;
}

/* A whole overlay has no `ix`. */
static void begin_attempt(struct job *job, struct index *ix)
{
	grant(job);
	if (!ix) {
		view_begin(job->view, NULL);
		job->schema = schema_retain(job->view->overlay.schema);
		job->exact_fields = job->schema->field_count;
		job->progress = (struct search_progress){ .scanned = 1, .uses = 1 };
		return;
	}
	job->wanted.cut = ix->state.cut;
	job->is_overlaid &= ix->state.is_complete; /* FT.INFO does not wait for a long scan */
	if (reads_index(job, ix))
		begin_reading(job, ix);
	job->schema = schema_retain(reads_index(job, ix) ? search_index_schema(ix->writer.engine)
							 : ix->schema);
	job->exact_fields = ix->state.exact_fields;
	changes_settle(searchd.changes, &job->pin, job->wanted.cut);
	if (job->pin.attempts > 0)
		searchd.changes_due_ms = 0;
	job->progress =
		(struct search_progress){ .is_scanning = !ix->is_failed && index_progress(ix) < 1,
					  .has_failed = ix->is_failed,
					  .scanned = index_progress(ix),
					  .indexing_ms = (double)ix->state.busy_ns / 1e6,
					  .uses = ++ix->uses };
}

/* ---- scheduling ---- */

/* Returns true if the job may read the index now. Otherwise it asks for what is missing. */
static bool is_readable(struct job *job, struct index *ix)
{
	const struct index_state *state = &ix->state;
	const bool is_info = job->cmd->id == COMMAND_ft_info;
	const bool needs_scan =
		!state->is_complete &&
		(is_info || job->is_overlaid || state->exact_fields < MAX(job->needed_fields, 1));
	if (needs_scan && !is_info)
		index_await_scan(ix);
	ix->is_wanted |= ix->is_writing;
	if (ix->is_writing || !ix->writer.engine)
		return false;
	if (needs_scan)
		return is_info && clock_mono_ms() >= ix->scan_begun_ms + INFO_PATIENCE_MS;
	if (state->cut < job->mark) {
		ix->wants_boundary = true;
		return false;
	}
	if (state->expired_ms > job->wanted.now_ms &&
	    state->expired_ms > clock_real_ms() + CLOCK_SETBACK_MS) {
		index_restore_expired(ix);
		return false;
	}
	/* The content must be of the index's time, unless the clock has been set back. */
	if (state->expired_ms > job->wanted.now_ms && state->expired_ms <= clock_real_ms())
		job->wanted.now_ms = state->expired_ms;
	if (state->deadline_ms > job->wanted.now_ms)
		return true;
	const uint64_t now_ms = clock_real_ms();
	job->wanted.now_ms = MIN(job->wanted.now_ms, now_ms);
	ix->wanted_expiry_ms = MAX(ix->wanted_expiry_ms, job->wanted.now_ms);
	return false;
}

/* Later jobs wait behind one that needs the index alone, so that they cannot starve it. */
static bool has_turn(const struct job *job, struct index *ix)
{
	if (job->is_overlaid && ix->readers > 0)
		ix->claimed_pass = pass;
	return ix->claimed_pass != pass;
}

/* As is_ready(). */
static bool may_read(struct job *job, struct index *ix)
{
	const enum view_state state = job->view ? view_state(job->view, ix) : VIEW_SAME;
	if (state == VIEW_LOST && !lose_view(job, ERR_SNAPSHOT_LOST))
		return false;
	job->is_overlaid = state == VIEW_DIFFERS;
	struct index *held = job->view ? job->view->index : NULL;
	if (!held)
		return is_readable(job, ix) && has_turn(job, ix);
	held->is_wanted |= held != ix;
	return held == ix && !view_must_yield(job->view);
}

/* Returns true if the job can begin an attempt. Otherwise it may have ended. */
static bool is_ready(struct job *job, struct index **ret)
{
	const bool is_whole = job->view && job->place.side == SEARCH_WHOLE;
	if ((!is_whole && changes_last_cut(searchd.changes) < job->mark) ||
	    (job->is_large && has_large_grant) || (job->view && job->view->is_busy))
		return false;
	job->is_overlaid = is_whole;
	if (is_whole && job->view->overlay.schema)
		return true;
	struct index *ix = *ret = is_whole ? NULL : changes_find(searchd.changes, job->index_name);
	const bool is_query = job->needs_index || (job->cmd->id != COMMAND_ft_info &&
						   job->cmd->id != COMMAND_ft_cursor);
	char error[UNKNOWN_INDEX_BYTES];
	if (ix)
		index_activate(ix);
	if (!ix)
		fail(job, unknown_index_error(job->cmd, job->index_name, error));
	else if (ix->is_failed && is_query)
		fail(job, ix->exceeds_maxmemory ? "OOM the index does not fit into 'maxmemory'; "
						  "raise it or remove data"
						: "OOM the index does not fit into 'node-memory'; "
						  "raise it or remove data");
	else
		return !reads_index(job, ix) || may_read(job, ix);
	return false;
}

/* Returns true if the job has its content. Otherwise it may have ended. */
static bool is_loaded(struct job *job)
{
	const enum changes_result result = changes_load_result(job->load);
	if (result == CHANGES_STALE) {
		searchd.page->retries_total++;
		end_attempt(job);
		await_cut(job, true);
	} else if (result == CHANGES_TOO_LARGE) {
		fail(job, "OOM a document is too large to be returned; select fields with RETURN");
	} else if (result == CHANGES_NO_MEMORY) {
		fail(job,
		     "OOM not enough free memory to return a document; raise 'node-memory', or "
		     "select fields with RETURN");
	}
	return result == CHANGES_DONE;
}

bool jobs_take_task(struct task *ret)
{
	if (searchd.is_outdated)
		return false; /* the proxies send them to the next process */
	pass++;
	list_each_safe (it, &jobs) {
		struct job *job = job_at(it);
		struct index *ix = NULL;
		if (job->is_running || (job->load ? !is_loaded(job) : !is_ready(job, &ix)))
			continue;
		if (!ret)
			return true;
		if (!job->load)
			begin_attempt(job, ix);
		job->is_running = true;
		*ret = (struct task){ run, finish, job };
		return true;
	}
	return false;
}

bool jobs_add(unsigned proxy, uint64_t id, struct arg payload)
{
	struct job *job = job_create(payload);
	if (!job)
		return false;
	job->proxy = proxy;
	job->id = id;
	list_append(&jobs, &job->link);
	const char *error = NULL;
	if (job->place.id != 0)
		job->view = view_join(proxy, &job->place, &error);
	if (error && !lose_view(job, error))
		return true;
	if (payload.len > LONG_REPLY_BYTES && heap_room(NODE_FULL_PERCENT) < 2ull * payload.len)
		fail(job, ERR_OOM_NODE);
	else
		await_cut(job, false);
	return true;
}

void jobs_cancel(unsigned proxy, const uint64_t *id)
{
	list_each_safe (it, &jobs) {
		struct job *job = job_at(it);
		if (job->proxy != proxy || (id && job->id != *id))
			continue;
		job->is_cancelled = true;
		if (!job->is_running)
			end(job);
	}
}

static void time_out(struct job *job)
{
	const struct index *ix = changes_find(searchd.changes, job->index_name);
	if (ix && index_progress(ix) < 1)
		resp_write_errorf(&job->reply, "TRYAGAIN the index is being built (%u %%)",
				  (unsigned)(100 * index_progress(ix)));
	else
		resp_write_error(&job->reply,
				 "TRYAGAIN the search has waited for 'search-wait-ms'");
	job->outcome = JOB_TIMED_OUT;
	searchd.page->gave_up_ms = clock_mono_ms();
	end(job);
}

void jobs_tick(void)
{
	const uint64_t now_ms = clock_mono_ms();
	uint64_t count = 0, longest_ms = 0;
	list_each_safe (it, &jobs) {
		struct job *job = job_at(it);
		const uint64_t waited_ms = job->is_running ? 0 : now_ms - job->waiting_since_ms;
		longest_ms = MAX(longest_ms, waited_ms);
		count++;
		if (waited_ms > job->head.wait_ms)
			time_out(job);
	}
	searchd.page->requests_active = count;
	searchd.page->waited_ms = longest_ms;
}
