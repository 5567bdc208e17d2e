/* What a shard does by itself between requests: expiry, eviction, lazy freeing, returning memory,
 * figures. All of it in bounded steps, so that no request waits longer than one step.
 */
#include <inttypes.h>
#include <sys/resource.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/script/script.h"
#include "bulkhead/store/tracking.h"
#include "bulkhead/store/tx.h"
#include "bulkhead/store/upkeep.h"
#include "worker-local.h"
#include "blocking/blocking.h"
#include "checkpoint/checkpoint.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum { EXPIRE_STEP_US = 500, LAZYFREE_STEP_US = 500 };
/* Where requests never end, upkeep gets 1/n of their time, but not much of it in one piece. */
enum { BUSY_SHARE = 4, SHARE_NS_MAX = 2000000 };
enum { RESERVE_STEPS = 8 }; /* of filling up the allocator's reserve in one turn */
/* Of the free heap and of the undo area. */
enum { IDLE_KEEP_BYTES = 64 << 10 };

static uint64_t micros(const struct timeval *t)
{
	return (uint64_t)t->tv_sec * 1000000 + (uint64_t)t->tv_usec;
}

static void publish_figures(struct worker *w)
{
	struct shard_stats *st = &w->page->stats;
	struct rusage ru;
	if (getrusage(RUSAGE_SELF, &ru) == 0) {
		st->cpu_user_us = micros(&ru.ru_utime);
		st->cpu_sys_us = micros(&ru.ru_stime);
	}
	usage_refresh(w);
	eviction_publish_rank(w);
	st->maxmemory_share = w->shard.maxmemory;
	w->overhead_bytes = arena_overhead_bytes(&w->shard);
	upkeep_publish_memory(w);
	st->resident_bytes = arena_resident_bytes(&w->shard) + mem_used();
}

/* Since the last tick; at most two periods, for when all processes were frozen nobody is found
 * guilty of that time. */
static unsigned elapsed_ms(struct worker *w)
{
	uint64_t now = clock_mono_ms(), period_ms = 1000 / (uint64_t)w->settings.hz + 1;
	uint64_t elapsed = now - w->last_tick_ms;
	w->last_tick_ms = now;
	return (unsigned)(elapsed < 2 * period_ms ? elapsed : 2 * period_ms);
}

/* Commands that could not be run to their end leave behind what they had allocated. A successor
 * begins without, and to clients that is a pause of milliseconds. */
static void look_at_lost_memory(struct worker *w)
{
	uint64_t limit = pool_limit(POOL_LEAKED, w->clock->memory.limit);
	if (w->shard.tx.lost_bytes > mem_used())
		w->shard.tx.lost_bytes =
			mem_used(); /* buffers that had an owner were freed since */
	if (w->shard.tx.lost_bytes < limit || w->is_stopping)
		return;
	log_info("commands that ran out of undo space or memory leaked %" PRIu64 " bytes; "
		 "restarting the worker to free them",
		 w->shard.tx.lost_bytes);
	w->is_stopping = true;
}

/* What stays from one request to the next is for those that follow closely. */
static void return_memory(struct worker *w)
{
	struct buf *kept[] = { &w->reply, &w->copies, &w->shard.journal.frame };
	for (size_t i = 0; i < sizeof(kept) / sizeof(*kept); i++)
		buf_trim(kept[i], SCRATCH_KEEP_BYTES);
	if (w->body.capacity > SCRATCH_KEEP_BYTES)
		request_body_fini(&w->body);
	scratch_trim();
	claim_tick(w);
}

static void return_idle_memory(struct worker *w)
{
	if (mem_peak() >= mem_used() + IDLE_KEEP_BYTES)
		mem_trim();
	BH_ASSERT(!w->shard.tx.is_open);
	(void)region_punch(w->page, SHARDPAGE_UNDO_OFFSET + IDLE_KEEP_BYTES,
			   TX_UNDO_KEEP_BYTES - IDLE_KEEP_BYTES);
}

/* A member's tick never stops, so a member counts as idle once its writes have paused. */
static void look_at_idle_member(struct worker *w, unsigned ms)
{
	struct replication *r = &w->replication;
	const bool was_idle = r->quiet_ms >= TICKER_IDLE_MS;
	const bool is_quiet =
		r->quiet_end == w->page->replica.end && !shardpage_is_in_round(w->page);
	r->quiet_end = w->page->replica.end;
	r->quiet_ms = is_quiet ? r->quiet_ms + ms : 0;
	if (r->replica == NULL || was_idle || r->quiet_ms < TICKER_IDLE_MS)
		return;
	scratch_shrink(&r->in, IDLE_KEEP_BYTES);
	scratch_shrink(&r->out, IDLE_KEEP_BYTES);
	(void)region_punch(w->page, SHARDPAGE_STAGING_OFFSET, SHARDPAGE_STAGING_BYTES);
	return_idle_memory(w);
}

static void count_time_over_maxmemory(struct worker *w, unsigned ms)
{
	struct shard_stats *st = &w->page->stats;
	if (!memory_is_over_maxmemory(&w->shard)) {
		st->over_maxmemory_ms = 0;
		return;
	}
	if (st->over_maxmemory_ms == 0)
		fence_ring(w, UINT64_MAX); /* proxies go by the pressure of idle shards too */
	st->over_maxmemory_ms += ms;
	st->over_maxmemory_total_ms += ms;
}

static void tick(void *arg)
{
	struct worker *w = arg;
	crashpage_beat(w->crash);
	shard_set_clock(&w->shard, clock_real_ms());
	upkeep_look_at_pause(w);
	w->expire_is_behind = !w->shard.expire_is_off && !w->is_paused;
	(void)upkeep_make_room(w);
	set_pressure(w, PRESSURE_FULL, !arena_has_room(&w->shard, upkeep_arena_reserve(w)));
	publish_figures(w);
	unsigned elapsed = elapsed_ms(w);
	count_time_over_maxmemory(w, elapsed);
	order_watch(w, elapsed);
	arena_tick(&w->shard, elapsed);
	waiters_tick(w);
	links_tick(w);
	log_tick(w);
	spill_file_retry(w);
	backlog_expiry_tick(w);
	feed_host_tick();
	search_host_tick(w);
	saver_tick(w);
	compressor_tick(w);
	defragger_tick(w);
	huge_pages_tick(w);
	scheduling_tick();
	w->replication.needs_maintenance = true;
	return_memory(w);
	look_at_idle_member(w, elapsed);
	look_at_lost_memory(w);
}

static bool is_short_of_memory(const struct worker *w)
{
	return w->is_tight || w->page->pressure != 0 || memory_is_over_maxmemory(&w->shard);
}

/* No event tells a worker that a pause or an import has ended, or that a long reply was read. A
 * member's tick also collects the garbage of replication. */
static bool needs_tick(const struct worker *w)
{
	return w->is_paused || w->shard.is_importing || w->shard.reply_bytes != 0 ||
	       w->replication.replica != NULL || is_short_of_memory(w) || w->defragger.is_running ||
	       waiters_need_tick(w) || saver_needs_tick(w) || log_needs_tick(w) ||
	       huge_pages_need_tick();
}

static bool prepare_idle(void *arg)
{
	struct worker *w = arg;
	if (needs_tick(w) ||
	    !expire_skip(&w->shard, (unsigned)w->settings.active_expire_effort,
			 (unsigned)w->settings.hz - 1, clock_real_ms() + TICKER_IDLE_MS))
		return false;
	return_idle_memory(w);
	return true;
}

void upkeep_start(struct worker *w)
{
	publish_figures(w);
	w->last_tick_ms = clock_mono_ms();
	w->ticker = (struct ticker){ .loop = w->loop,
				     .tick = tick,
				     .prepare_idle = prepare_idle,
				     .arg = w,
				     .is_idle = &w->crash->is_idle };
	ticker_start(&w->ticker, (unsigned)w->settings.hz);
}

static void note_freeing(struct worker *w)
{
	w->freeing_at = lazyfree_pending(&w->shard) > 0 ? memory_data_bytes(&w->shard) : 0;
}

/* While something waits to be freed, as much of it goes as requests have added: else those that
 * replace big values would fill the memory, for they leave more than a step frees. But for no
 * longer than they took: one long string weighs as much as millions of small keys. */
static void keep_up_with_requests(struct worker *w)
{
	struct shard *sh = &w->shard;
	uint64_t until = w->freeing_at != 0 ? clock_mono_ns() + w->busy_ns : 0;
	while (until != 0 && memory_data_bytes(sh) > w->freeing_at && lazyfree_step(sh, 0) &&
	       clock_mono_ns() < until)
		crashpage_beat(w->crash);
	note_freeing(w);
}

void upkeep_take_share(struct worker *w)
{
	uint64_t share_ns = w->busy_ns / BUSY_SHARE;
	uint64_t until = clock_mono_ns() + (share_ns < SHARE_NS_MAX ? share_ns : SHARE_NS_MAX);
	w->busy_ns = 0;
	while (upkeep_idle_step(w) && clock_mono_ns() < until)
		;
}

static bool may_keep_reserve(const struct worker *w)
{
	return !w->is_tight && w->usage.shortage_bytes == 0 && defragger_has_room_for_reserve(w);
}

/* Returns true if there is more to do. */
static bool maintain_reserve(struct worker *w)
{
	if (arena_reserve_is_short(&w->shard) && !claim_spare_step(w))
		return false;
	return arena_maintain(&w->shard);
}

void upkeep_busy_step(struct worker *w)
{
	keep_up_with_requests(w);
	compress_expand_hot(&w->shard);
	if (w->evict_is_behind)
		(void)upkeep_make_room(w);
	for (unsigned n = 0; n < RESERVE_STEPS && may_keep_reserve(w); n++) {
		if (!arena_reserve_is_low(&w->shard) || !maintain_reserve(w))
			break;
	}
}

bool upkeep_idle_step(struct worker *w)
{
	struct shard *sh = &w->shard;
	upkeep_look_at_pause(w);
	if (w->is_paused)
		w->expire_is_behind = w->evict_is_behind = false;
	if (w->expire_is_behind) {
		shard_set_clock(sh, clock_real_ms());
		w->expire_is_behind = expire_cycle(sh, (unsigned)w->settings.active_expire_effort,
						   EXPIRE_STEP_US);
	}
	usage_expire(w); /* another shard may have woken this one to evict */
	usage_update(w);
	if (w->evict_is_behind || usage_may_need_eviction(w)) {
		shard_set_clock(sh, clock_real_ms());
		(void)upkeep_make_room(w);
		upkeep_publish_memory(w);
	}
	bool more = lazyfree_step(sh, LAZYFREE_STEP_US);
	note_freeing(w);
	more |= eviction_assist(w);
	more |= tracking_step(sh);
	more |= compressor_step(w);
	more |= defragger_step(w);
	more |= script_idle_step();
	more |= replication_maintain(w);
	usage_publish(w);
	if (sh->wants_trim)
		sh->wants_trim = arena_trim(sh);
	else if (may_keep_reserve(w))
		more |= maintain_reserve(w);
	else if (sh->takes_stored_data)
		more |= arena_give_back(sh);
	return more || sh->wants_trim || w->expire_is_behind || w->evict_is_behind;
}
