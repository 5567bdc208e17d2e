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
	RETRY_MS = 1000,
	RETRY_DOUBLINGS_MAX = 8,
	DATA_SHARE = 16,      /* of maxmemory, which indexes cannot take from a cache */
	OVERSHOOT_SHARE = 64, /* of a limit, by which the indexes may pass it */
	LEAD_SHARE = 16, /* an index of rare words is about so many times as large as its text */
	LEAD_BYTES_MIN = 64 << 10,
	MARK_MS = 20,
	HOLD_MS = 3000, /* that writes wait for the indexes at most */
};

static void give_up(struct index *ix)
{
	const double scanned = ix->state.is_complete ? 1 : changes_scanned(searchd.changes, ix);
	const double bytes = (double)ix->state.statistics.bytes / MAX(scanned, 0.01);
	log_error(
		"index '%.*s' needs about %.0f MiB and does not fit into node-memory; its searches "
		"fail until you raise the limit or remove data",
		WORD_PRINT(ix->schema->name), bytes / (1 << 20));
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
	return clock_mono_ms() >= ix->retry_ms &&
	       (settings_is_cache(&searchd.settings) ||
		(double)heap_room(NODE_TIGHT_PERCENT) > ix->size_ratio * (double)heap_data_bytes());
}

/* An index that is in use outlasts one that is being built. */
static uint32_t patience_ms(const struct index *ix)
{
	const uint32_t ms = settings_is_cache(&searchd.settings) ? STARVED_CACHE_MS : STARVED_MS;
	return ix->state.is_complete ? 2 * ms : ms;
}

void capacity_tick(void)
{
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

/* The extremes of the data's size since a moment that all indexes have reached. */
static uint64_t lowest_bytes, highest_bytes;
static uint64_t mark, marked_bytes, marked_ms; /* of the next such moment; 0: none */

/* Moves that moment on with a cut, but only if a limit depends on it. */
static void follow_data(uint64_t bytes, uint64_t passed_cut, uint64_t lead_bytes)
{
	const bool is_due = bytes > lowest_bytes + lead_bytes / 4 ||
			    (bytes < highest_bytes && searchd.settings.maxmemory != 0);
	if (mark == 0 && is_due && clock_mono_ms() >= marked_ms + MARK_MS) {
		marked_ms = clock_mono_ms();
		marked_bytes = bytes;
		mark = searchd_mark();
	}
	if (mark != 0 && passed_cut >= mark) {
		lowest_bytes = highest_bytes = marked_bytes;
		mark = 0;
	}
	lowest_bytes = lowest_bytes == 0 ? bytes : MIN(lowest_bytes, bytes);
	highest_bytes = searchd.settings.maxmemory == 0 ? bytes : MAX(highest_bytes, bytes);
}

/* Returns how far the data may grow ahead of the indexes. Without such a bound, a fast writer fills
 * the memory that the indexes are about to need. */
static uint64_t lead_max(uint64_t used_bytes)
{
	const uint64_t limit = searchd.settings.maxmemory;
	const uint64_t room =
		MAX(heap_room(NODE_TIGHT_PERCENT), searchd.clock->memory.limit / OVERSHOOT_SHARE);
	const uint64_t left = MAX(limit - MIN(limit, used_bytes), limit / OVERSHOOT_SHARE);
	return MAX((limit == 0 ? room : MIN(room, left)) / LEAD_SHARE, LEAD_BYTES_MIN);
}

void capacity_publish(void)
{
	const struct settings *s = &searchd.settings;
	const uint64_t data_bytes = heap_data_bytes();
	uint64_t bytes = 0, passed_cut = changes_last_cut(searchd.changes);
	bool is_stuck = false;
	list_each (it, &searchd.indexes) {
		const struct index *ix = index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		bytes += ix->state.statistics.bytes;
		passed_cut = MIN(passed_cut, ix->state.passed_cut);
		is_stuck |= ix->starved_ms > 0;
	}
	searchd.page->index_bytes = bytes;
	const uint64_t lead_bytes = lead_max(data_bytes + bytes);
	follow_data(data_bytes, passed_cut, lead_bytes);
	if (s->maxmemory != 0 && s->maxmemory_policy != POLICY_NOEVICTION)
		bytes = MIN(bytes, s->maxmemory - s->maxmemory / DATA_SHARE);
	searchd.page->charged_bytes = bytes;
	searchd.page->data_bytes = highest_bytes;
	is_stuck |= mark != 0 && clock_mono_ms() > marked_ms + HOLD_MS;
	searchd.page->data_bytes_max = is_stuck ? 0 : lowest_bytes + lead_bytes;
}
