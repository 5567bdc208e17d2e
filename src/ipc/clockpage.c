#include "bulkhead/ipc/clockpage.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"

bool clockpage_save_refuses_writes(const struct clockpage *page, const struct settings *s)
{
	const bool has_failed =
		s->appendonly ? page->exports.has_failed && s->rdb_on_save != RDB_ON_SAVE_NO
			      : page->snapshots.has_failed;

	return has_failed && s->stop_writes_on_bgsave_error && settings_has_save_points(s) &&
	       !cluster_mode(s).is_member;
}

uint64_t clockpage_uptime_ms(const struct clockpage *page)
{
	return clock_mono_ms() - page->started_mono_ms;
}

uint64_t clockpage_age_ms(const struct clockpage *page, uint64_t event_ms)
{
	uint64_t now_ms = clock_real_ms(), uptime_ms = clockpage_uptime_ms(page);

	return event_ms <= now_ms && now_ms - event_ms < uptime_ms ? now_ms - event_ms : uptime_ms;
}

int64_t node_memory_room(const struct node_memory *m, unsigned percent)
{
	uint64_t limit = atomic_load_explicit(&m->limit, memory_order_relaxed);
	uint64_t used = atomic_load_explicit(&m->used, memory_order_relaxed);
	uint64_t without_loans = atomic_load_explicit(&m->without_loans, memory_order_relaxed);

	if (limit == 0)
		return INT64_MAX;
	if (percent <= NODE_TIGHT_PERCENT && without_loans != 0)
		used = without_loans;
	/* The setting's range keeps both far below 2^63. */
	return (int64_t)(limit / 100 * percent + limit % 100 * percent / 100) - (int64_t)used;
}
