/*
 * The node's clock (ipc/clockpage.h). Expiry times and stamps hang on it, so a step of the system
 * clock must not make a day's keys vanish at once: what exceeds half a second is approached slowly,
 * and the log says so.
 */
#include "shm/clock.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"

enum { LOOKS_MAX = 20, LOOK_NS_MAX = 20000 };

/* Two clocks cannot be read at one moment, and this process may lose its CPU between them: the
 * closest of some looks counts, and usually the first is close enough. */
static int64_t system_offset_us(void)
{
	int64_t offset_us = 0;
	uint64_t closest_ns = UINT64_MAX;

	for (int i = 0; i < LOOKS_MAX && closest_ns > LOOK_NS_MAX; i++) {
		uint64_t before_ns = clock_mono_ns(), real_us = clock_real_us();
		uint64_t took_ns = clock_mono_ns() - before_ns;

		if (took_ns >= closest_ns)
			continue;
		closest_ns = took_ns;
		offset_us = (int64_t)real_us - (int64_t)((before_ns + took_ns / 2) / 1000);
	}
	return offset_us;
}

static void begin_run(struct clockpage *page)
{
	static const char hex[] = "0123456789abcdef";
	uint8_t id[sizeof(page->run_id) / 2];

	rand_bytes(id, sizeof(id));
	for (size_t i = 0; i < sizeof(id); i++) {
		page->run_id[2 * i] = (uint8_t)hex[id[i] >> 4];
		page->run_id[2 * i + 1] = (uint8_t)hex[id[i] & 15];
	}
	page->node_started_ms = clock_real_ms();
	page->import.holders = 0; /* their connections ended with the previous supervisor */
}

void clock_page_init(struct clockpage *page)
{
	begin_run(page);
	rand_bytes(page->hash_seed, sizeof(page->hash_seed));
	atomic_store_explicit(&page->offset_us, system_offset_us(), memory_order_relaxed);
	page->magic = CLOCKPAGE_MAGIC;
}

/* Memory does not outlive the boot, so CLOCK_MONOTONIC is the one that the offset was made for. */
void clock_page_resume(struct clockpage *page)
{
	if (page->magic != CLOCKPAGE_MAGIC)
		fatal(EX_DATAERR, "the previous instance's clock page is corrupt");
	begin_run(page);
}

int64_t clock_next_offset(int64_t now_us, int64_t target_us, uint32_t elapsed_ms)
{
	int64_t step_us = (int64_t)elapsed_ms * 1000 * CLOCK_SLEW_PERCENT / 100;
	int64_t gap_us = target_us - now_us;

	if (gap_us >= -CLOCK_STEP_MAX_US && gap_us <= CLOCK_STEP_MAX_US)
		return target_us;
	return gap_us > 0 ? now_us + step_us : now_us - step_us;
}

void clock_page_update(struct supervisor *sup, uint32_t elapsed_ms)
{
	struct clockpage *page = sup->segments.clock_map;
	int64_t now_us = atomic_load_explicit(&page->offset_us, memory_order_relaxed);
	int64_t target_us = system_offset_us();
	int64_t next_us = clock_next_offset(now_us, target_us, elapsed_ms);
	bool is_slewing = next_us != target_us;

	if (is_slewing && !sup->is_slewing)
		log_warn("the system clock jumped by %.3f s; slewing the node's clock by %d %% "
			 "until they agree",
			 (double)(target_us - now_us) / 1e6, CLOCK_SLEW_PERCENT);
	if (!is_slewing && sup->is_slewing)
		log_info("the node's clock has caught up with the system clock");
	sup->is_slewing = is_slewing;
	atomic_store_explicit(&page->offset_us, next_us, memory_order_relaxed);
}
