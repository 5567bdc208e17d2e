/*
 * The start of a run in the clock page (ipc/clockpage.h), and the log line about a step of the
 * system clock. Every process reads that clock itself (ADR 64).
 */
#include "shm/shm-local.h"

#include <stdlib.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"

enum { LOOKS_MAX = 20, LOOK_NS_MAX = 20000, LOGGED_STEP_US = 500000 };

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
	uint8_t id[sizeof(page->run_id) / 2];
	char digits[sizeof(page->run_id) + 1];

	rand_bytes(id, sizeof(id));
	num_format_hex(digits, id, sizeof(id));
	memcpy(page->run_id, digits, sizeof(page->run_id));
	page->started_mono_ms = clock_mono_ms();
	page->node_started_ms = clock_real_ms();
	page->shutdown.is_final = page->shutdown.is_waiting = page->shutdown.until_ms = 0;
	page->start.ready_mono_ms = 0;
	page->start.catch_up = page->start.next_catch_up;
	page->start.next_catch_up = 0;
	page->is_resharding = false;
	/* Their connections ended with the previous supervisor. */
	page->import.holders = page->import.fillers = 0;
	page->import.reserved_dbs = page->import.leased_dbs = 0;
}

void clock_page_init(struct clockpage *page)
{
	begin_run(page);
	rand_bytes(page->hash_seed, sizeof(page->hash_seed));
	page->magic = CLOCKPAGE_MAGIC;
}

void clock_page_resume(struct clockpage *page)
{
	if (page->magic != CLOCKPAGE_MAGIC)
		fatal(EX_DATAERR, "the previous instance's clock page is corrupt");
	begin_run(page);
}

void clock_log_step(const struct node *node)
{
	static int64_t last_us;
	int64_t offset_us = system_offset_us();

	(void)node;
	if (last_us != 0 && llabs(offset_us - last_us) > LOGGED_STEP_US)
		log_warn("the system clock jumped by %.3f s; expiry times follow it",
			 (double)(offset_us - last_us) / 1e6);
	last_us = offset_us;
}
