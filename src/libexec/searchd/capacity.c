/* Normally the workers stop the growth: indexes count in both limits, so writes are refused or keys
 * evicted. But a new index over existing data can be too large. Its writer then stops. If no memory
 * comes free, the index is freed, because a part of it is of no use and keeps the node full.
 */
#include "capacity.h"

#include <inttypes.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "heap.h"
#include "indexes.h"

enum {
	STARVED_MS = 2000,
	STARVED_CACHE_MS = 10000, /* eviction and defragmentation take time */
	SHRINK_MS = 1000,         /* for which a complete but starved index counts as shrinking */
	RETRY_MS = 1000,
	RETRY_DOUBLINGS_MAX = 8,
	DATA_SHARE = 64,      /* of maxmemory, which indexes cannot take from a cache */
	OVERSHOOT_SHARE = 64, /* of a limit, by which the indexes may pass it */
	SPARE_PERCENT = SEARCH_CEILING_PERCENT - NODE_TIGHT_PERCENT - 1, /* that data leaves free */
	LEAD_BYTES_MIN = 64 << 10,
	MARK_MS = 20,
	HOLD_MS = 3000, /* that writes wait for indexes which make no progress */
};

/* The extremes of the data's size since a moment that all indexes have reached. */
static uint64_t lowest_bytes, highest_bytes;
static uint64_t mark, marked_bytes, marked_ms; /* of the next such moment; 0: none */
static uint32_t stuck_ms;                      /* without progress towards it */
static bool is_rebuilt; /* the indexes that this process has found at its start */

static void give_up(struct index *ix)
{
	const double scanned = ix->state.is_complete ? 1 : changes_scanned(searchd.changes, ix);
	const double bytes = (double)ix->state.statistics.bytes / MAX(scanned, 0.01);
	log_error(
		"index '%.*s' needs about %.0f MiB and does not fit into node-memory; its searches "
		"fail until you raise the limit or remove data",
		WORD_PRINT(ix->schema->name), (bytes + (double)ix->state.needed_bytes) / (1 << 20));
	ix->size_ratio = bytes / (double)(heap_data_bytes() + 1);
	ix->retry_ms = clock_mono_ms() + (RETRY_MS << MIN(ix->failures, RETRY_DOUBLINGS_MAX));
	ix->failures++;
	index_fail(ix);
	list_each (it, &searchd.indexes)
		index_at(it)->starved_ms = 0;
}

/* A cache is always full, but evicts keys as the index grows. */
static bool should_fit(const struct index *ix)
{
	const unsigned percent = ix->state.has_fit ? NODE_FULL_PERCENT : NODE_TIGHT_PERCENT;
	return clock_mono_ms() >= ix->retry_ms &&
	       (settings_is_cache(&searchd.settings) ||
		(double)heap_room(percent) > ix->size_ratio * (double)heap_data_bytes());
}

/* An index that is in use outlasts one that is being built. */
static uint32_t patience_ms(const struct index *ix)
{
	const uint32_t ms = settings_is_cache(&searchd.settings) ? STARVED_CACHE_MS : STARVED_MS;
	return ix->state.has_fit ? 2 * ms : ms;
}

/* Counts ticks, not time, so that a busy machine does not release the writers. */
static void watch_progress(void)
{
	static uint64_t last_busy_ns;
	uint64_t busy_ns = 0;
	bool is_writing = false;
	list_each (it, &searchd.indexes) {
		busy_ns += index_at(it)->state.busy_ns;
		is_writing |= index_at(it)->is_writing;
	}
	if (mark != 0 && stuck_ms < HOLD_MS)
		stuck_ms = is_writing || busy_ns != last_busy_ns ? 0 : stuck_ms + TICK_MS;
	last_busy_ns = busy_ns;
}

void capacity_tick(void)
{
	watch_progress();
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		if (ix->is_dropped)
			continue;
		if (ix->is_failed) {
			if (should_fit(ix) && index_retry(ix))
				log_info("building index '%.*s' again",
					 WORD_PRINT(ix->schema->name));
		} else if (ix->state.is_starved) {
			ix->state.is_starved = false; /* the writer tries again */
			ix->starved_ms += TICK_MS;
			if (ix->starved_ms > patience_ms(ix))
				give_up(ix);
		}
	}
}

/* Moves that moment on with a cut, but only if a limit depends on it. */
static void follow_data(uint64_t bytes, uint64_t passed_cut, uint64_t lead_bytes)
{
	const bool follows_removals = searchd.settings.maxmemory != 0 ||
				      searchd.settings.maxmemory_policy != POLICY_NOEVICTION;
	const bool is_due = bytes > lowest_bytes + lead_bytes / 4 ||
			    (bytes < highest_bytes && follows_removals);
	if (mark == 0 && is_due && clock_mono_ms() >= marked_ms + MARK_MS) {
		marked_ms = clock_mono_ms();
		marked_bytes = bytes;
		mark = searchd_mark();
	}
	if (mark != 0 && passed_cut >= mark) {
		lowest_bytes = highest_bytes = marked_bytes;
		mark = stuck_ms = 0;
	}
	lowest_bytes = lowest_bytes == 0 ? bytes : MIN(lowest_bytes, bytes);
	highest_bytes = follows_removals ? MAX(highest_bytes, bytes) : bytes;
}

/* Returns how far the data may grow ahead of the indexes. Without such a bound, a fast writer fills
 * the memory that the indexes are about to need. */
static uint64_t lead_max(uint64_t data_bytes, uint64_t index_bytes)
{
	const uint64_t limit = searchd.settings.maxmemory, used = data_bytes + index_bytes;
	const uint64_t unused = heap_room(NODE_TIGHT_PERCENT),
		       reserved = searchd.page->reserved_bytes;
	const uint64_t room =
		MAX(unused - MIN(unused, reserved), searchd.clock->memory.limit / OVERSHOOT_SHARE);
	const uint64_t left = MAX(limit - MIN(limit, used), limit / OVERSHOOT_SHARE);
	/* Several indexes may cover the same keys. */
	const uint64_t share = MAX(SEARCH_LEAD_FACTOR * searchd.page->expansion,
				   1 + 2 * index_bytes / (data_bytes + 1));
	return MAX((limit == 0 ? room : MIN(room, left)) / share, LEAD_BYTES_MIN);
}

/* Returns the size that indexes of `bytes` will have when they are rebuilt: their former one, or
 * more after new writes. The latter is a rough estimate, so no key is evicted for it. */
static uint64_t rebuilt_bytes(uint64_t bytes, uint64_t data_bytes, double scanned)
{
	const double then = (double)searchd.page->built_data_bytes + 1;
	const double former = (double)searchd.page->built_bytes * MIN((double)data_bytes / then, 1);
	if (searchd.settings.maxmemory_policy == POLICY_NOEVICTION && (double)data_bytes > then)
		bytes += (uint64_t)MIN(former * (1 - scanned),
				       ((double)data_bytes - then) * SEARCH_SUFFIX_EXPANSION);
	return MAX(bytes, (uint64_t)former);
}

static void charge(uint64_t bytes, uint64_t fit_names)
{
	const struct settings *s = &searchd.settings;
	if (s->maxmemory != 0 && s->maxmemory_policy != POLICY_NOEVICTION)
		bytes = MIN(bytes, s->maxmemory - s->maxmemory / DATA_SHARE);
	searchd.page->charged_bytes = bytes;
	searchd.page->data_bytes = highest_bytes;
	if (is_rebuilt) {
		searchd.page->built_bytes = bytes;
		searchd.page->built_data_bytes = highest_bytes;
		searchd.page->built_names = fit_names;
	}
}

/* Even a small write to a document makes the index take it again. If it found no memory then, the
 * whole index would fail. So the data stops growing, or is evicted, early enough. */
static uint64_t headroom_for(const struct index_state *state)
{
	const uint64_t limit = searchd.clock->memory.limit, spare = limit / 100 * SPARE_PERCENT;
	uint64_t bytes = MAX(state->statistics.largest_bytes, state->wanted_bytes) *
			 (state->expansion + SEARCH_COPIES);
	/* Without eviction, reserving more would only refuse other writes. */
	if (searchd.settings.maxmemory_policy != POLICY_NOEVICTION)
		bytes = MAX(bytes, state->needed_bytes + state->wanted_bytes * SEARCH_COPIES);
	return MIN(bytes - MIN(bytes, spare), limit / SEARCH_DOCUMENT_SHARE);
}

void capacity_publish(void)
{
	const uint64_t data_bytes = heap_data_bytes();
	uint64_t bytes = 0, headroom = 0, fit_names = 0;
	uint64_t passed_cut = changes_last_cut(searchd.changes);
	uint32_t expansion = SEARCH_EXPANSION;
	double scanned = passed_cut != 0 || !list_empty(&searchd.indexes);
	uint32_t starved_ms = 0;
	list_each (it, &searchd.indexes) {
		const struct index *ix = index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		bytes += ix->state.statistics.bytes;
		headroom = MAX(headroom, headroom_for(&ix->state));
		fit_names |= ix->state.has_fit ? index_name_bit(ix->schema) : 0;
		passed_cut = MIN(passed_cut, ix->state.passed_cut);
		expansion = MAX(expansion, ix->state.expansion);
		scanned = ix->state.is_complete ? scanned : MIN(scanned, ix->scanned);
		starved_ms = MAX(starved_ms, ix->starved_ms);
	}
	searchd.page->index_bytes = bytes;
	searchd.page->expansion = expansion;
	is_rebuilt |= scanned >= 1;
	searchd.page->headroom_bytes =
		is_rebuilt ? headroom : MAX(headroom, searchd.page->headroom_bytes);
	if (!is_rebuilt)
		bytes = rebuilt_bytes(bytes, data_bytes, scanned);
	const uint64_t lead_bytes = lead_max(data_bytes, bytes);
	follow_data(data_bytes, passed_cut, lead_bytes);
	/* The removals so far have not freed what was expected, so eviction has to go on. */
	if (starved_ms > (scanned < 1 ? 0 : SHRINK_MS))
		highest_bytes = data_bytes;
	charge(bytes, fit_names);
	/* A starved index waits for removals, so they must not wait for it. */
	searchd.page->data_bytes_max =
		starved_ms > 0 || stuck_ms >= HOLD_MS ? UINT64_MAX : lowest_bytes + lead_bytes;
}
