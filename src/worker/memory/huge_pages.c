/* A *range* is an aligned 2 MiB of the arena. If all its pages are resident, the kernel can replace
 * them with one huge page, which takes no more memory. It splits that page again when the allocator
 * returns a part of it.
 *
 * A pass over the arena begins whenever the data has grown by a sixteenth, so the work is
 * proportional to the growth. Each tick offers the next ranges to a thread, because the kernel may
 * have to compact memory first. Only a process that touches a range while it is copied has to wait.
 *
 * Invariant: `offer` belongs to the thread while `is_busy` is set, and otherwise to the worker. The
 * thread never reads the arena, which a worker unmaps before it exits.
 */
#include "memory/memory.h"

#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"

enum {
	DATA_BYTES_MIN = 64 << 20, /* a smaller arena misses the TLB too rarely */
	GROWTH_SHARE = 16,
	TICK_RANGES = 64,
	TICK_NS = 10000000, /* the thread then leaves the rest to the next tick */
};

static struct {
	uint8_t *arena;
	uint64_t offset[TICK_RANGES];
	unsigned count, done;
} offer;

static sem_t offered;
static atomic_bool is_busy;

static struct {
	bool has_thread, is_running;
	uint64_t offset;      /* of the next range */
	uint64_t least_bytes; /* of data, since the last pass began */
} pass;

static void *run_thread(void *arg)
{
	thread_run_in_background();
	thread_ready();
	for (;;) {
		TEMP_FAILURE_RETRY(sem_wait(&offered));
		const uint64_t end_ns = clock_mono_ns() + TICK_NS;
		do
			region_collapse(offer.arena + offer.offset[offer.done]);
		while (++offer.done < offer.count && clock_mono_ns() < end_ns);
		atomic_store_explicit(&is_busy, false, memory_order_release);
	}
	return arg;
}

void huge_pages_prepare(struct worker *w)
{
	const bool is_asked = w->settings.huge_pages;
	/* The advice against huge pages would forbid collapsing too. So the mapping goes without
	 * it, unless the kernel then gives huge pages unasked. */
	pass.has_thread = w->settings.collapse_pages && region_can_collapse() &&
			  (is_asked || region_has_small_pages());
	if (is_asked || !pass.has_thread)
		region_advise_huge(w->arena_memory, w->arena_bytes, is_asked);
	if (!pass.has_thread)
		return;
	offer.arena = w->arena_memory;
	sem_init(&offered, 0, 0);
	thread_start("huge-pages", run_thread, NULL);
}

static void begin_if_grown(uint64_t data_bytes)
{
	if (data_bytes < pass.least_bytes)
		pass.least_bytes = data_bytes;
	if (data_bytes < DATA_BYTES_MIN ||
	    data_bytes - pass.least_bytes < pass.least_bytes / GROWTH_SHARE)
		return;
	pass.is_running = true;
	pass.offset = 0;
	pass.least_bytes = data_bytes;
}

static void offer_ranges(const struct shard *sh)
{
	const uint64_t end = atomic_load_explicit(&sh->arena->brk, memory_order_relaxed);
	if (offer.done < offer.count)
		pass.offset = offer.offset[offer.done];
	offer.count = offer.done = 0;
	pass.is_running = pass.offset + REGION_HUGE_BYTES <= end;
	for (unsigned i = 0; i < TICK_RANGES && pass.offset + REGION_HUGE_BYTES <= end; i++) {
		if (arena_is_resident(sh, pass.offset, REGION_HUGE_BYTES))
			offer.offset[offer.count++] = pass.offset;
		pass.offset += REGION_HUGE_BYTES;
	}
	if (offer.count == 0)
		return;
	atomic_store_explicit(&is_busy, true, memory_order_relaxed);
	sem_post(&offered);
}

void huge_pages_tick(struct worker *w)
{
	if (!pass.has_thread || atomic_load_explicit(&is_busy, memory_order_acquire))
		return;
	if (!pass.is_running)
		begin_if_grown(arena_used_bytes(&w->shard));
	/* The kernel needs the new page before it frees the old ones. */
	if (pass.is_running && !w->is_tight)
		offer_ranges(&w->shard);
}

bool huge_pages_need_tick(void)
{
	return pass.is_running;
}
