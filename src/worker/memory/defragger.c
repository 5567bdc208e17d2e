/* Scheduling of defragmentation (ADR 36).
 *
 * Normally a pass runs in short slices and takes a bounded share of the worker's time. Near
 * node-memory that is not enough: eviction frees blocks but hardly any chunks, so writes of another
 * size would fill the node. There, writes pay for the pass as they do for eviction.
 */
#include "memory/defragger.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/store/arena.h"
#include "memory/memory.h"

enum {
	SLICE_NS = 25000,
	RELEASE_STEP_NS = 250000,
	RESERVE_BYTES = 2 << 20,    /* the allocator's smallest reserve of free pages */
	CATCH_UP_NS = 2000000,      /* slices that are later than this are dropped */
	URGENT_SHARE = 64,          /* over the limit, 1/n in fragments starts a pass, */
	SCAN_PER_GROWN_BYTE = 48,   /* which ends before the arena has grown by another 1/n */
	SCAN_LAG_BYTES = 4 << 20,   /* spreads the cost of a new chunk over several writes */
	KEEP_UP_NS_MAX = 100000000, /* before one request */
	PRODUCTIVE_SHARE = 16,      /* of the fragmented bytes: moving less shows they are stuck */
	HURRIED_PERCENT = 25,
	INDEXING_PERCENT = 50, /* of the time, while a search index needs the memory */
};
#define WAKEUP_S 0.001

static uint64_t footprint(const struct worker *w)
{
	return arena_used_bytes(&w->shard) + arena_fragmented_bytes(&w->shard);
}

static uint64_t reclaimable_bytes(struct worker *w)
{
	struct defragger *f = &w->defragger;
	uint64_t bytes = arena_fragmented_bytes(&w->shard);
	if (f->stuck_bytes > bytes)
		f->stuck_bytes = bytes;
	return bytes - f->stuck_bytes;
}

static unsigned max_percent(const struct settings *s)
{
	int min = s->active_defrag_cycle_min, max = s->active_defrag_cycle_max;
	return (unsigned)(min > max ? min : max);
}

/* A new index in a full cache grows only as fast as the gaps of evicted keys are returned, and
 * there may be no writes to pay for that. */
static unsigned running_percent(const struct worker *w)
{
	const bool is_awaited =
		w->is_tight && w->search_page && w->search_page->indexes_building > 0;
	const unsigned least = w->defragger.is_hurried ? HURRIED_PERCENT : 1;
	const unsigned percent = w->defragger.percent > least ? w->defragger.percent : least;
	return is_awaited && percent < INDEXING_PERCENT ? INDEXING_PERCENT : percent;
}

/* Returns the share of time that the fragmentation calls for; 0 below the thresholds. */
static unsigned wanted_percent(struct worker *w)
{
	const struct settings *s = &w->settings;
	uint64_t bytes = reclaimable_bytes(w);
	int64_t level = (int64_t)(bytes * 100 / (arena_used_bytes(&w->shard) + 1));
	int64_t lower = s->active_defrag_threshold_lower, upper = s->active_defrag_threshold_upper;
	int64_t min = s->active_defrag_cycle_min, max = max_percent(s);
	if (!s->activedefrag || bytes <= s->active_defrag_ignore_bytes / w->shards || level < lower)
		return 0;
	if (level >= upper)
		return (unsigned)max;
	return (unsigned)(min + (max - min) * (level - lower) / (upper - lower));
}

static void publish(struct worker *w)
{
	const struct defragger *f = &w->defragger;
	struct shard_stats *st = &w->page->stats;
	uint64_t ms = f->is_running ? (clock_mono_ns() - f->begun_ns) / 1000000 : 0;
	if (ms > st->defrag_current_ms)
		st->defrag_total_ms += ms - st->defrag_current_ms;
	st->defrag_current_ms = ms;
	st->defrag_percent = f->is_running ? running_percent(w) : 0;
}

static void start(struct worker *w, unsigned percent)
{
	struct defragger *f = &w->defragger;
	defrag_init(&f->pass, &w->shard);
	f->is_running = true;
	f->percent = percent;
	f->begun_ns = f->next_slice_ns = clock_mono_ns();
	f->begun_bytes = arena_fragmented_bytes(&w->shard);
	f->footprint_peak = footprint(w);
	f->scan_target = 0;
	ev_timer_init(&f->wakeup, worker_on_wakeup, WAKEUP_S, WAKEUP_S);
	ev_timer_start(w->loop, &f->wakeup);
	publish(w);
}

static void stop(struct worker *w)
{
	struct defragger *f = &w->defragger;
	publish(w); /* adds the time since the last tick */
	ev_timer_stop(w->loop, &f->wakeup);
	defrag_fini(&f->pass);
	f->is_running = f->is_purge = f->is_forced = f->is_hurried = false;
	publish(w);
}

static void finish(struct worker *w)
{
	struct defragger *f = &w->defragger;
	uint64_t left = arena_fragmented_bytes(&w->shard);
	if (f->pass.moved_bytes > f->begun_bytes / PRODUCTIVE_SHARE)
		f->stuck_bytes = 0;
	else
		f->stuck_bytes = left < f->begun_bytes ? left : f->begun_bytes;
	if (f->is_purge || w->is_tight)
		w->shard.wants_trim = true;
	stop(w);
}

/* Returns the time at which the slice ended. */
static uint64_t run_slice(struct worker *w, uint64_t now_ns)
{
	uint64_t deadline_ns = now_ns + SLICE_NS;
	while (w->defragger.is_running && now_ns < deadline_ns) {
		if (!defrag_step(&w->defragger.pass))
			finish(w);
		now_ns = clock_mono_ns();
	}
	return now_ns;
}

void defragger_tick(struct worker *w)
{
	struct defragger *f = &w->defragger;
	unsigned percent = wanted_percent(w), max = max_percent(&w->settings);
	if (!f->is_running && percent > 0)
		start(w, percent);
	else if (f->is_running && !f->is_purge && !f->is_forced && !w->settings.activedefrag)
		stop(w);
	if (f->percent < percent)
		f->percent = percent;
	if (f->percent > max)
		f->percent = max;
	publish(w);
}

void defragger_hurry(struct worker *w)
{
	struct defragger *f = &w->defragger;
	if (!w->was_started || !w->settings.activedefrag || f->is_purge || f->is_forced)
		return;
	if (f->is_running)
		stop(w); /* it skips the gaps that are younger than itself */
	start(w, max_percent(&w->settings));
	f->is_hurried = f->pass.is_thorough = true;
}

bool defragger_step(struct worker *w)
{
	struct defragger *f = &w->defragger;
	if (w->shard.wants_defrag && !f->is_purge) {
		if (f->is_running)
			stop(w);
		start(w, max_percent(&w->settings));
		f->is_purge = f->pass.is_thorough = true;
		w->shard.wants_defrag = false;
	}
	if (!f->is_running)
		return false;
	uint64_t now_ns = clock_mono_ns();
	if (now_ns < f->next_slice_ns)
		return false;
	if (now_ns - f->next_slice_ns > CATCH_UP_NS)
		f->next_slice_ns = now_ns - CATCH_UP_NS;
	/* Returning a chunk to the kernel costs as much as emptying it, so that is paced too. */
	uint64_t end_ns = arena_release_one(&w->shard) ? clock_mono_ns() : run_slice(w, now_ns);
	/* A very long slice was preempted, and has not used that time. */
	uint64_t took_ns = end_ns - now_ns;
	f->next_slice_ns +=
		(took_ns < CATCH_UP_NS ? took_ns : CATCH_UP_NS) * 100 / running_percent(w);
	return true;
}

static bool has_room(const struct worker *w, uint64_t bytes)
{
	uint64_t limit = w->defragger.footprint_limit;
	return limit == 0 || footprint(w) + bytes <= limit;
}

bool defragger_has_room_for_reserve(const struct worker *w)
{
	/* A load fills one shard after the other, and the last may need these pages. */
	return !w->shard.takes_stored_data && has_room(w, RESERVE_BYTES);
}

static void charge_growth(struct worker *w)
{
	struct defragger *f = &w->defragger;
	uint64_t bytes = footprint(w), limit = f->footprint_limit;
	uint64_t paid = f->footprint_peak > limit ? f->footprint_peak : limit;
	if (bytes <= paid)
		return;
	if (f->scan_target < f->pass.scanned_bytes)
		f->scan_target = f->pass.scanned_bytes;
	f->scan_target += (bytes - paid) * SCAN_PER_GROWN_BYTE;
	f->footprint_peak = bytes;
}

/* Runs at least one slice of the pass, if any, and continues until it is close to `target`. */
static void catch_up(struct worker *w, uint64_t target, uint64_t deadline_ns)
{
	const struct defragger *f = &w->defragger;
	uint64_t now_ns = clock_mono_ns();
	do {
		crashpage_beat(w->crash);
		now_ns = run_slice(w, now_ns);
	} while (f->is_running && f->pass.scanned_bytes + SCAN_LAG_BYTES < target &&
		 now_ns < deadline_ns);
	/* Large blocks take fresh pages instead of the chunks that the pass has released. */
	while (arena_trim(&w->shard) && clock_mono_ns() < deadline_ns)
		;
}

static bool is_worth_a_pass(struct worker *w)
{
	return reclaimable_bytes(w) > footprint(w) / URGENT_SHARE + ARENA_CHUNK_BYTES;
}

/* Returns true if a pass is running afterwards. */
static bool start_urgently(struct worker *w)
{
	struct defragger *f = &w->defragger;
	if (!f->is_running && is_worth_a_pass(w))
		start(w, max_percent(&w->settings));
	f->pass.is_thorough = true;
	return f->is_running;
}

/* A full cache delays the request rather than refuse it. It may take two passes, because one that
 * began before the eviction skips the new gaps. */
static void release_now(struct worker *w)
{
	uint64_t deadline_ns = clock_mono_ns() + KEEP_UP_NS_MAX;
	(void)eviction_run(w, KEEP_UP_NS_MAX / 2 / 1000);
	for (unsigned passes = 0; passes < 2 && w->is_full; passes++) {
		w->defragger.is_forced = start_urgently(w);
		catch_up(w, UINT64_MAX, deadline_ns);
		budget_note_release(w);
	}
}

void defragger_pay_for_growth(struct worker *w)
{
	const struct defragger *f = &w->defragger;
	if (!w->settings.activedefrag || has_room(w, 0) || !start_urgently(w))
		return;
	charge_growth(w);
	if (f->pass.scanned_bytes < f->scan_target)
		catch_up(w, f->scan_target, clock_mono_ns() + KEEP_UP_NS_MAX);
}

void defragger_keep_up(struct worker *w)
{
	if (w->is_full && budget_can_evict(w))
		release_now(w);
	else
		defragger_pay_for_growth(w);
}

uint64_t defragger_least_footprint(struct worker *w)
{
	const bool closes_gaps = w->defragger.is_running || is_worth_a_pass(w);
	return footprint(w) - (closes_gaps ? reclaimable_bytes(w) : 0);
}

bool defragger_release(struct worker *w)
{
	if (w->page->claim.arena_bytes <=
	    arena_slack_bytes(&w->shard) + defragger_least_footprint(w))
		return false;
	const bool has_pass = w->defragger.is_forced = start_urgently(w);
	const uint64_t deadline_ns = clock_mono_ns() + RELEASE_STEP_NS;
	for (uint64_t now_ns = clock_mono_ns(); w->defragger.is_running && now_ns < deadline_ns;)
		now_ns = run_slice(w, now_ns);
	const bool has_pages = arena_trim(&w->shard);
	claim_note_trim(w);
	return has_pass || has_pages;
}
