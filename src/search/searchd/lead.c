/* Indexes follow the data with a delay, so a fast writer could fill the memory that its documents
 * are about to need. The *base* is the size of the data at a cut that all indexes have passed, and
 * the *lead* is what the data has grown by since.
 *
 * Invariant: the lead, times the expansion of documents, fits into the memory that nobody has
 * reserved. Proxies keep it by holding writes at data_bytes_max. It is given up while an index
 * cannot advance, because the writes would then wait in vain.
 *
 * Removals reach the indexes late as well; searchpage_charge() allows for them by the base. */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"

enum {
	OVERSHOOT_SHARE = 64, /* of a limit, by which the indexes may pass it */
	LEAD_BYTES_MIN = 64 << 10,
	CUT_PERIOD_MS = 20,
	HOLD_MS = 3000,    /* that writes wait for indexes which make no progress */
	REMOVAL_MS = 1000, /* for which a starved index is still expected to apply removals */
};

/* Keys come and go at the same time, so the base is a range: the data's extremes since that cut. */
static struct {
	uint64_t low_bytes, high_bytes;
} base;

/* The cut that gives the next base. */
static struct {
	uint64_t cut; /* 0: none has been asked for */
	uint64_t data_bytes, asked_ms;
	uint64_t busy_ns; /* of all indexes, at the last tick */
	uint32_t idle_ms; /* without progress towards it */
} next;

/* Counts ticks, not time, so that a busy machine does not release the writers. */
void lead_tick(void)
{
	uint64_t busy_ns = 0;
	bool is_writing = false;
	list_each (it, &searchd.indexes) {
		busy_ns += index_at(it)->state.busy_ns;
		is_writing |= index_at(it)->is_writing;
	}
	if (next.cut != 0 && next.idle_ms < HOLD_MS)
		next.idle_ms = is_writing || busy_ns != next.busy_ns ? 0 : next.idle_ms + TICK_MS;
	next.busy_ns = busy_ns;
}

static uint64_t lead_max(uint64_t data_bytes, uint64_t index_bytes)
{
	const uint64_t limit = searchd.settings.maxmemory, used = data_bytes + index_bytes;
	const uint64_t unused = heap_room(NODE_TIGHT_PERCENT),
		       reserved = searchd.page->reserved_bytes;
	const uint64_t room =
		MAX(unused - MIN(unused, reserved), searchd.clock->memory.limit / OVERSHOOT_SHARE);
	const uint64_t left = MAX(limit - MIN(limit, used), limit / OVERSHOOT_SHARE);
	/* Several indexes may cover the same keys. */
	const uint64_t expansion = MAX(SEARCH_LEAD_FACTOR * searchd.page->expansion,
				       1 + 2 * index_bytes / (data_bytes + 1));
	return MAX((limit == 0 ? room : MIN(room, left)) / expansion, LEAD_BYTES_MIN);
}

/* A cut wakes all workers, so it is asked for only when a quarter of the lead is used, or when
 * a limit depends on removals. */
static void advance_base(uint64_t bytes, uint64_t passed_cut, uint64_t lead_bytes)
{
	const bool follows_removals = searchd.settings.maxmemory != 0 ||
				      searchd.settings.maxmemory_policy != POLICY_NOEVICTION;
	const bool is_due = bytes > base.low_bytes + lead_bytes / 4 ||
			    (bytes < base.high_bytes && follows_removals);
	if (next.cut == 0 && is_due && clock_mono_ms() >= next.asked_ms + CUT_PERIOD_MS) {
		next.asked_ms = clock_mono_ms();
		next.data_bytes = bytes;
		next.cut = searchd_mark();
	}
	if (next.cut != 0 && passed_cut >= next.cut) {
		base.low_bytes = next.data_bytes;
		if (!indexes_have_stale_keys())
			base.high_bytes = next.data_bytes;
		next.cut = next.idle_ms = 0;
	}
	base.low_bytes = base.low_bytes == 0 ? bytes : MIN(base.low_bytes, bytes);
	base.high_bytes = follows_removals ? MAX(base.high_bytes, bytes) : bytes;
}

uint64_t lead_publish(uint64_t data_bytes, uint64_t index_bytes)
{
	const uint64_t lead_bytes = lead_max(data_bytes, index_bytes);
	uint64_t passed_cut = changes_last_cut(searchd.changes);
	bool is_starved = false, applies_removals = true;
	list_each (it, &searchd.active) {
		const struct index *ix = active_index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		passed_cut = MIN(passed_cut, ix->state.passed_cut);
		is_starved |= ix->starved_ms > 0;
		applies_removals &= ix->starved_ms <= (ix->state.is_complete ? REMOVAL_MS : 0);
	}
	advance_base(data_bytes, passed_cut, lead_bytes);
	if (!applies_removals)
		base.high_bytes = data_bytes;
	if (list_empty(&searchd.indexes)) /* without a schema the expansion is unknown */
		searchd.page->data_bytes_max = 0;
	else if (is_starved || next.idle_ms >= HOLD_MS)
		searchd.page->data_bytes_max = UINT64_MAX;
	else
		searchd.page->data_bytes_max = base.low_bytes + lead_bytes;
	return base.high_bytes;
}
