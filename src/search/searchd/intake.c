/* All indexes share the workers' rings, and a cut needs those empty. So there are two ways to slow
 * down the writers of an index that lags:
 *
 *   no search waits for a cut   Changes stay in the rings, where repeated writes to a key merge.
 *                               The workers then throttle the writers of all indexes.
 *   a search waits for one      Changes move on into the queues, and only scans stop. The writers
 *                               of each index whose queue becomes too long are held.
 *
 * Scans that searches wait for go first, and count as such a search while their own queues have
 * room. So a small index is not built at the pace of a large one, or of another's bulk load.
 *
 * Invariant: the queues stay within POOL_SEARCH_CHANGES and one step of the reader, apart from two
 * large documents and what a starved index had when it stopped. Half of the pool is kept for the
 * second way. */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/search/changes/prefix_filter.h"

enum {
	QUEUE_BYTES = 256 << 10, /* keeps a writer busy */
	LEASE_MS = 1000,         /* of a hold, after a search has begun to wait */
	HOLD_MS_MAX = 10000,     /* for an index that takes nothing from its queue */
};

static bool has_urgent_scan; /* as of the last intake_level() */

/* Such an index may queue more, so that the pause does not stop its writers at once. */
static bool is_paused(const struct index *ix)
{
	return ix->readers > 0 || ix->starved_bytes > 0;
}

static bool has_room_to_scan(const struct index *ix)
{
	return !ix->is_scan_paused && ix->queue.len <= QUEUE_BYTES;
}

bool intake_may_scan(const void *index)
{
	const struct index *ix = index;
	return has_room_to_scan(ix) && (ix->is_awaited || !has_urgent_scan);
}

enum changes_intake intake_level(void)
{
	const uint64_t pool = heap_pool_limit(POOL_SEARCH_CHANGES);
	uint64_t bytes = 0, queue_largest = 0, batch_largest = 0;
	bool is_full = false, wants_scan = false;
	has_urgent_scan = false;
	list_each (it, &searchd.active) {
		const struct index *ix = active_index_at(it);
		const uint64_t waiting = ix->queue.len + ix->batch_bytes;
		bytes += waiting - MIN(waiting, ix->starved_bytes);
		queue_largest = MAX(queue_largest, MIN(ix->queue_largest, ix->queue.len));
		batch_largest = MAX(batch_largest, MIN(ix->batch_largest, ix->batch_bytes));
		is_full |= ix->queue.len > QUEUE_BYTES && !is_paused(ix);
		has_urgent_scan |= ix->is_awaited && (has_room_to_scan(ix) || !is_paused(ix));
		wants_scan |= ix->is_awaited && has_room_to_scan(ix);
	}
	if (!is_full && bytes <= pool / 2 + batch_largest)
		return CHANGES_TAKE_SCANS;
	if (bytes > pool + queue_largest + batch_largest)
		return CHANGES_TAKE_LOADS;
	if (wants_scan) {
		searchd.awaited_ms = clock_mono_ms();
		return CHANGES_TAKE_SCANS;
	}
	const bool is_awaited = searchd.awaited_cut > changes_last_cut(searchd.changes);
	return is_awaited ? CHANGES_TAKE_WRITES : CHANGES_TAKE_LOADS;
}

/* A scan may have a batch from each shard under way when the queue fills. */
static bool is_too_long(const struct index *ix)
{
	const uint64_t most = heap_pool_limit(POOL_SEARCH_CHANGES) / 2;
	const uint64_t usual = QUEUE_BYTES * (1 + (uint64_t)searchd.shards);
	return ix->queue.len > (is_paused(ix) ? most : MIN(usual, most));
}

static void publish_prefixes(void)
{
	uint64_t lengths = 0, bits[SEARCHPAGE_HELD_BITS / 64] = { 0 };
	list_each (it, &searchd.active) {
		const struct index *ix = active_index_at(it);
		for (uint32_t i = 0; ix->is_held && i < ix->schema->prefix_count; i++)
			prefix_bits_add(&lengths, bits, SEARCHPAGE_HELD_BITS,
					ix->schema->prefixes[i]);
	}
	memcpy(searchd.page->held_bits, bits, sizeof(bits));
	searchd.page->held_lengths = lengths;
	searchd.page->held_version++;
}

void intake_publish_holds(void)
{
	static unsigned published_count;
	unsigned count = 0;
	bool has_new = false;
	list_each (it, &searchd.active) {
		struct index *ix = active_index_at(it);
		const bool was_held = ix->is_held;
		if (!is_too_long(ix))
			ix->held_since_ms = 0;
		else if (ix->held_since_ms == 0)
			ix->held_since_ms = clock_mono_ms();
		ix->is_held =
			ix->held_since_ms != 0 && clock_mono_ms() < ix->held_since_ms + HOLD_MS_MAX;
		has_new |= ix->is_held && !was_held;
		count += ix->is_held;
	}
	if (has_new || count != published_count)
		publish_prefixes();
	published_count = count;
	store_if_changed(&searchd.page->held_until_ms,
			 count > 0 ? searchd.awaited_ms + LEASE_MS : 0);
}
