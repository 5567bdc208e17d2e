/* Indexes count as data, so normally the workers stop their growth. A writer reserves before it
 * indexes a document (writer.c). This file decides what happens if it keeps being refused:
 *
 *   a large document  waits until its memory is free; the index is kept, but its searches fail
 *   anything else     fails the index, whose memory is freed until all of it should fit
 *
 * Invariant: an index that has never fit costs other clients no write. Unless keys can be evicted
 * for it, it is a loan that counts against neither limit until it is complete.
 *
 * What indexes will need is set aside before data can take it: their former size during a rebuild,
 * the room to index the largest document again, and that for recent writes (lead.c).
 *
 * Removed documents leave *gaps* in the heap, which only new ones can use. Evicting keys makes more
 * of them, so a cache does not evict for them. It accepts a few, and restarts this process to
 * return more if the indexes have become smaller for good.
 */
#include "searchd-local.h"

#include <inttypes.h>
#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"

enum {
	STARVED_MS = 2000,
	STARVED_CACHE_MS = 10000, /* eviction and defragmentation take time */
	RETRY_MS = 1000,
	RETRY_DOUBLINGS_MAX = 8,
	TRUSTED_PERCENT = 75, /* of an index's estimated size */
	DATA_SHARE = 64,      /* of maxmemory, which indexes cannot take from a cache */
	EXCESS_SHARE = 16,    /* by which a new index may pass it, as on a copy of a full node */
	SPARE_PERCENT = NODE_FULL_PERCENT - NODE_TIGHT_PERCENT - 1, /* that data leaves free */
};

static bool is_rebuilt;   /* the indexes that this process has found at its start */
static bool has_outgrown; /* building them has filled a cache, and so taken more than stays */

static bool can_evict(void)
{
	bool has_keys = settings_is_cache(&searchd.settings);
	for (unsigned i = 0; i < searchd.shards; i++)
		has_keys |= searchd.views[i].page->usage.evictable_keys != 0;
	return has_keys;
}

/* Returns true if the node is full, and eviction is still bringing it down. */
static bool is_making_room(void)
{
	const struct node_memory *m = &searchd.clock->memory;
	return node_memory_room(m, NODE_FULL_PERCENT) < 0 && !m->is_stuck && can_evict();
}

/* Returns true if a new index of `bytes` would make a node refuse writes that it accepts now. */
static bool exceeds_maxmemory(const struct index *ix, double bytes)
{
	const uint64_t limit = searchd.settings.maxmemory;
	if (ix->state.has_fit || ix->fit_bytes != 0 || limit == 0 || can_evict())
		return false;
	const uint64_t used = heap_data_bytes() + searchd.page->charged_bytes;
	return used < limit && bytes > (double)(limit - used) + (double)limit / EXCESS_SHARE;
}

/* ---- refused reservations ---- */

/* An estimate can be too high, and must not keep an index away that has fit and would fit again.
 * A retry needs more room than the failed build has taken, so that the attempts end. */
static double retry_bytes(const struct index *ix, double estimate)
{
	const double taken = (double)(ix->state.statistics.bytes + heap_unused_bytes());
	const double least = MAX(taken, estimate * TRUSTED_PERCENT / 100);
	return ix->state.has_fit ? MIN(least, estimate) : estimate;
}

static void give_up(struct index *ix)
{
	const double scanned = ix->state.is_complete ? 1 : changes_scanned(searchd.changes, ix);
	const double bytes = (double)ix->state.statistics.bytes / MAX(scanned, 0.01);
	log_error("index '%.*s' needs about %.0f MiB and does not fit into %s; its searches "
		  "fail until you raise the limit or remove data",
		  WORD_PRINT(ix->schema->name),
		  (bytes + (double)ix->state.needed_bytes) / (1 << 20),
		  ix->exceeds_maxmemory ? "maxmemory" : "node-memory");
	ix->size_ratio = retry_bytes(ix, bytes) / (double)(heap_data_bytes() + 1);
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
	const double bytes = ix->size_ratio * (double)heap_data_bytes();
	return clock_mono_ms() >= ix->retry_ms && !exceeds_maxmemory(ix, bytes) &&
	       (settings_is_cache(&searchd.settings) || (double)heap_room(percent) > bytes);
}

/* An index that is in use outlasts one that is being built. */
static uint32_t patience_ms(const struct index *ix)
{
	const uint32_t ms = can_evict() ? STARVED_CACHE_MS : STARVED_MS;
	return ix->state.has_fit && !ix->state.can_defer ? 2 * ms : ms;
}

static void review(struct index *ix)
{
	struct index_state *state = &ix->state;
	ix->wants_deferred = state->deferred > 0 &&
			     heap_room(writer_line(state)) >= state->deferred_needed_bytes;
	if (ix->wants_deferred)
		index_activate(ix);
	if (!state->is_starved)
		return;
	state->is_starved = false; /* the writer tries again */
	ix->starved_ms += TICK_MS;
	has_outgrown |= !is_rebuilt && can_evict();
	/* Gaps in the arenas can keep a cache above that line, but not above 97 %. */
	state->is_overdue = can_evict() && (state->is_overdue || ix->starved_ms > STARVED_MS);
	state->must_defer = ix->starved_ms > patience_ms(ix);
	if (state->must_defer && !state->can_defer && !is_making_room())
		give_up(ix);
}

/* ---- gaps ---- */

static uint64_t gap_bytes(void)
{
	static uint64_t peak_bytes;
	const uint64_t bytes = searchd.page->index_bytes;
	peak_bytes = MAX(peak_bytes, bytes);
	return MIN(peak_bytes - bytes, heap_unused_bytes());
}

/* Returns about what the indexes hold for removals that cannot reach them now. */
static uint64_t withheld_bytes(void)
{
	bool is_withheld = indexes_have_stale_keys();
	list_each (it, &searchd.active)
		is_withheld |= active_index_at(it)->starved_ms > 0;
	const uint64_t needed = searchpage_charge(searchd.page, heap_data_bytes());
	return is_withheld ? searchd.page->charged_bytes - needed : 0;
}

static bool was_lowered(uint64_t limit)
{
	static uint64_t peak_limit;
	peak_limit = MAX(peak_limit, limit);
	return limit < peak_limit;
}

/* Where no key can be evicted, the successor must have the room to rebuild the indexes. */
static void return_gaps(uint64_t gaps)
{
	const struct node_memory *m = &searchd.clock->memory;
	const uint64_t setting = m->limit, limit = setting != 0 ? setting : UINT64_MAX;
	const uint64_t few = limit / SEARCH_GAP_SHARE;
	const bool is_lower = was_lowered(limit);
	const uint64_t bytes = gaps + (is_lower ? withheld_bytes() : 0);
	const bool is_due = bytes > few && (is_lower || has_outgrown);
	searchd.page->obsolete_bytes = is_due ? gaps : can_evict() ? MIN(gaps, few) : 0;
	if (!is_due || node_memory_room(m, NODE_TIGHT_PERCENT) > -(int64_t)few ||
	    (!is_lower && searchd.page->indexes_building > 0) ||
	    (!can_evict() && node_memory_room(m, NODE_FULL_PERCENT) < -(int64_t)bytes))
		return;
	log_info("restarting to return the %" PRIu64 " MiB of removed documents, because %s",
		 bytes >> 20,
		 is_lower ? "node-memory was lowered" : "keys were evicted for the indexes");
	searchd.is_stopping = true;
}

/* A rebuild that waits for memory holds the keys that a cache has evicted meanwhile, and further
 * eviction would not relieve it. It starts over with those that are left. */
static void abandon_outdated_rebuild(void)
{
	enum { EVICTED_SHARE = 8 };
	static uint64_t peak_bytes;
	const uint64_t bytes = heap_data_bytes();
	bool is_starved = false;
	peak_bytes = MAX(peak_bytes, bytes);
	list_each (it, &searchd.active)
		is_starved |= active_index_at(it)->starved_ms > 0;
	if (is_rebuilt || !is_starved || searchd.is_stopping || searchd.page->built_bytes == 0 ||
	    bytes > peak_bytes - peak_bytes / EVICTED_SHARE || !can_evict())
		return;
	log_info("restarting, because keys were evicted while the indexes were rebuilt");
	searchd.is_stopping = true;
}

void capacity_tick(void)
{
	const uint64_t gaps = gap_bytes();
	uint64_t reusable = gaps;
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		if (ix->is_dropped)
			continue;
		if (ix->state.is_starved && !ix->is_writing) {
			reusable /= 2; /* documents often take more than they reserve */
			ix->state.reusable_bytes = reusable;
		}
		if (!ix->is_failed)
			review(ix);
		else if (should_fit(ix) && index_retry(ix))
			log_info("building index '%.*s' again", WORD_PRINT(ix->schema->name));
	}
	return_gaps(gaps);
	abandon_outdated_rebuild();
}

/* ---- what is set aside ---- */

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

static void charge(uint64_t bytes, uint64_t base_bytes, uint64_t fit_names)
{
	const struct settings *s = &searchd.settings;
	if (s->maxmemory != 0 && s->maxmemory_policy != POLICY_NOEVICTION)
		bytes = MIN(bytes, s->maxmemory - s->maxmemory / DATA_SHARE);
	searchd.page->charged_bytes = bytes;
	searchd.page->data_bytes = base_bytes; /* in this order: see searchpage_charge() */
	/* During a large eviction, the two sizes are of different times. */
	if (is_rebuilt && !is_making_room()) {
		searchd.page->built_bytes = bytes;
		searchd.page->built_data_bytes = base_bytes;
		searchd.page->built_names = fit_names;
	}
}

/* Even a small write to a document makes the index take it again, so the data stops growing, or is
 * evicted, early enough. Keys are also evicted for a refused reservation. */
static uint64_t headroom_for(const struct index_state *state, bool evicts)
{
	const uint64_t limit = searchd.clock->memory.limit, spare = limit / 100 * SPARE_PERCENT;
	const uint64_t refused = MAX(state->needed_bytes + state->wanted_bytes * SEARCH_COPIES,
				     state->deferred_needed_bytes);
	uint64_t bytes = state->statistics.largest_bytes * (state->expansion + SEARCH_COPIES);
	if (evicts && refused != 0)
		bytes = MAX(bytes,
			    refused + limit / 100 * (NODE_RECOVERY_PERCENT - writer_line(state)));
	else if (!evicts && !state->has_fit)
		return 0;
	return MIN(bytes - MIN(bytes, spare), limit / SEARCH_DOCUMENT_SHARE);
}

/* Returns the part of the index that has never fit. Fails an index that is beyond maxmemory. */
static uint64_t new_bytes(struct index *ix)
{
	const uint64_t bytes = ix->state.statistics.bytes;
	if (ix->state.has_fit)
		ix->fit_bytes = bytes;
	ix->exceeds_maxmemory = exceeds_maxmemory(ix, (double)bytes);
	if (ix->exceeds_maxmemory)
		give_up(ix);
	return bytes - MIN(bytes, ix->fit_bytes);
}

/* The loan for an index that has failed lasts until the kernel has its memory back. */
static void lend(uint64_t loan, uint64_t index_bytes)
{
	const uint64_t resident = heap_bytes() + heap_unused_bytes();
	const uint64_t other = resident - MIN(resident, index_bytes),
		       before = searchd.page->loan_bytes;
	searchd.page->loan_bytes =
		searchd.page->indexes_failed == 0 ? loan : MAX(loan, MIN(before, other));
}

/* The last figures stand for the successor, which will not index the keys that are gone. So they
 * must not say that the indexes have stopped shrinking. */
void capacity_publish(void)
{
	if (searchd.is_stopping)
		return;
	struct searchpage *page = searchd.page;
	const uint64_t data_bytes = heap_data_bytes();
	const bool evicts = can_evict();
	uint64_t bytes = 0, loan = 0, headroom = 0, fit_names = 0, deferred = 0;
	uint32_t expansion = SEARCH_EXPANSION;
	double scanned = changes_last_cut(searchd.changes) != 0 || !list_empty(&searchd.indexes);
	list_each (it, &searchd.indexes) {
		struct index *ix = index_at(it);
		if (ix->is_dropped || ix->is_failed)
			continue;
		bytes += ix->state.statistics.bytes;
		loan += new_bytes(ix);
		deferred += ix->state.deferred;
		headroom = MAX(headroom, headroom_for(&ix->state, evicts));
		fit_names |= ix->state.has_fit ? index_name_bit(ix->schema) : 0;
		expansion = MAX(expansion, writer_expansion(ix->schema));
		scanned = ix->state.is_complete ? scanned : MIN(scanned, ix->scanned);
	}
	loan = evicts ? 0 : loan;
	is_rebuilt |= scanned >= 1;
	page->index_bytes = bytes;
	page->expansion = expansion;
	page->documents_deferred = deferred;
	lend(loan, bytes);
	page->headroom_bytes = is_rebuilt ? headroom : MAX(headroom, page->headroom_bytes);
	bytes = is_rebuilt ? bytes - loan : rebuilt_bytes(bytes - loan, data_bytes, scanned);
	charge(bytes, lead_publish(data_bytes, bytes + loan), fit_names);
}
