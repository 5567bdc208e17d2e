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
	DATA_SHARE = 16, /* of maxmemory, which indexes cannot take from a cache */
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

static bool should_fit(const struct index *ix)
{
	return clock_mono_ms() >= ix->retry_ms &&
	       (double)heap_room(NODE_TIGHT_PERCENT) > ix->size_ratio * (double)heap_data_bytes();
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

/* Returns the size of the data that the indexes reflect. A decrease counts once all indexes have
 * passed a cut that was marked after it. */
static uint64_t reflected_bytes(uint64_t passed_cut)
{
	static uint64_t reflected, mark, marked_bytes, marked_ms;
	const uint64_t bytes = heap_data_bytes();
	if (mark != 0 && passed_cut >= mark) {
		reflected = marked_bytes;
		mark = 0;
	}
	if (bytes >= reflected || searchd.settings.maxmemory == 0) {
		reflected = bytes;
	} else if (mark == 0 && clock_mono_ms() >= marked_ms + TICK_MS) {
		marked_ms = clock_mono_ms();
		marked_bytes = bytes;
		mark = searchd_mark();
	}
	return reflected;
}

void capacity_publish(void)
{
	const struct settings *s = &searchd.settings;
	uint64_t bytes = 0, passed_cut = changes_last_cut(searchd.changes);
	list_each (it, &searchd.indexes) {
		const struct index *ix = index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		bytes += ix->state.statistics.bytes;
		passed_cut = MIN(passed_cut, ix->state.passed_cut);
	}
	searchd.page->index_bytes = bytes;
	if (s->maxmemory != 0 && s->maxmemory_policy != POLICY_NOEVICTION)
		bytes = MIN(bytes, s->maxmemory - s->maxmemory / DATA_SHARE);
	searchd.page->charged_bytes = bytes;
	searchd.page->data_bytes = reflected_bytes(passed_cut);
}
