/* The process books its resident memory, plus the growth of its heap until all reservations are
 * used. That end is kept as a size of the heap, so that a reservation which is half used does not
 * count twice.
 *
 * It measures itself before each reservation. The heap's count lacks the allocator's headers and
 * gaps, and an index can grow by a large part of a small node between the supervisor's samples. */
#include "searchd-local.h"

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/resident.h"
#include "bulkhead/search/vector/index.h"

enum { TRIM_BYTES = 1 << 20, TRIM_SHARE = 16, TRIM_MS = 1000, TRIM_PAUSE_FACTOR = 20 };

static struct {
	pthread_mutex_t mutex;
	struct ledger ledger;
	uint64_t measured_bytes;
	uint64_t base_bytes; /* heap_bytes() before that measurement */
	uint64_t reserved_bytes, end_bytes;
	_Atomic uint64_t file_bytes;
} heap = { .mutex = PTHREAD_MUTEX_INITIALIZER };

void heap_watch(unsigned holder, const _Atomic uint64_t *booked)
{
	ledger_watch(&heap.ledger, holder, booked);
}

void heap_init(void)
{
	resident_init();
	mem_map_tables(); /* no document reserves for the copy of a table */
	ledger_join(&heap.ledger, searchd.clock, LEDGER_SEARCH, &searchd.page->booked_bytes);
}

uint64_t heap_bytes(void)
{
	return mem_used() + vector_mapped_bytes();
}

uint64_t heap_unused_bytes(void)
{
	const uint64_t measured = ledger_measured(&heap.ledger), bytes = heap_bytes();
	return measured - MIN(measured, bytes);
}

static void measure(void)
{
	heap.base_bytes = heap_bytes();
	heap.measured_bytes = resident_bytes();
}

/* Returns the process' memory once all reservations are used. */
static uint64_t total_bytes(void)
{
	const uint64_t bytes = heap_bytes();
	heap.end_bytes = MIN(MAX(heap.end_bytes, bytes), bytes + heap.reserved_bytes);
	return heap.measured_bytes + heap.file_bytes + heap.end_bytes -
	       MIN(heap.end_bytes, heap.base_bytes);
}

uint64_t heap_room(unsigned percent)
{
	pthread_mutex_lock(&heap.mutex);
	const int64_t room = ledger_room(&heap.ledger, percent, total_bytes());
	pthread_mutex_unlock(&heap.mutex);
	return (uint64_t)MAX(room, 0);
}

bool heap_reserve(unsigned percent, uint64_t bytes)
{
	pthread_mutex_lock(&heap.mutex);
	measure();
	const bool fits = ledger_reserve(&heap.ledger, percent, total_bytes() + bytes);
	if (fits) {
		heap.reserved_bytes += bytes;
		heap.end_bytes += bytes;
	}
	pthread_mutex_unlock(&heap.mutex);
	return fits;
}

void heap_release(uint64_t bytes)
{
	if (bytes == 0)
		return;
	pthread_mutex_lock(&heap.mutex);
	heap.reserved_bytes -= bytes;
	ledger_book(&heap.ledger, total_bytes());
	pthread_mutex_unlock(&heap.mutex);
}

void heap_add_file(int64_t bytes)
{
	heap.file_bytes += (uint64_t)bytes;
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
	pthread_mutex_lock(&heap.mutex);
	measure();
	ledger_book(&heap.ledger, total_bytes());
	pthread_mutex_unlock(&heap.mutex);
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
