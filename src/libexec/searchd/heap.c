#include "heap.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/vector/index.h"
#include "searchd.h"

enum { TRIM_BYTES = 1 << 20, TRIM_SHARE = 16, TRIM_MS = 1000, TRIM_PAUSE_FACTOR = 20 };

static _Atomic uint64_t measured_bytes; /* at the last tick before the last measurement */

uint64_t heap_bytes(void)
{
	return mem_used() + vector_mapped_bytes();
}

uint64_t heap_room(unsigned percent)
{
	const int64_t room = node_memory_room(&searchd.clock->memory, percent);
	const uint64_t bytes = heap_bytes(), before = measured_bytes;
	const uint64_t grown = bytes - MIN(bytes, before);
	return room > (int64_t)grown ? (uint64_t)room - grown : 0;
}

uint64_t heap_pool_limit(enum pool pool)
{
	return pool_limit(pool, searchd.clock->memory.limit);
}

uint64_t heap_data_bytes(void)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < searchd.shards; i++)
		bytes += searchd.views[i].page->usage.data_bytes;
	return bytes;
}

void heap_tick(void)
{
	static uint64_t last_sample, last_bytes;
	const uint64_t sample = searchd.clock->memory.sample;
	if (sample != last_sample)
		measured_bytes = last_bytes;
	last_sample = sample;
	last_bytes = heap_bytes();
}

/* Trimming holds the allocator's lock, so it gets only a small share of the time. */
void heap_trim(void)
{
	static uint64_t last_ms, took_ms;
	const bool is_tight = heap_room(NODE_TIGHT_PERCENT) == 0;
	const uint64_t now_ms = clock_mono_ms(), used = mem_used();
	if (now_ms < last_ms + (is_tight ? 0 : TRIM_MS) + TRIM_PAUSE_FACTOR * took_ms ||
	    mem_peak() < used + TRIM_BYTES + (is_tight ? 0 : used / TRIM_SHARE))
		return;
	mem_trim();
	last_ms = clock_mono_ms();
	took_ms = last_ms - now_ms;
}
