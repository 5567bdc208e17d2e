/* Only a shard's worker can evict its keys. A worker that finds the node over a limit compares
 * the ranks that all shards publish, and either evicts or wakes the worker with the coldest key,
 * which does the same. The published words are hints: a stale one costs a wakeup or a less than
 * ideal victim, and there is no state to recover after a crash.
 *
 * maxmemory counts data, so any eviction makes room for any shard. node-memory counts pages, and
 * each arena has its own (budget.c). A shard that exceeds its part is *short*. Eviction elsewhere
 * helps it only as far as that shard can return pages, which it publishes as *spare*:
 *
 *   1. Keys are evicted while the node's shortage exceeds what is spare.
 *   2. Shards with spare memory defragment and return it.
 *   3. Meanwhile the short shard takes new pages, and is slowed down above its borrow_limit.
 *
 * Invariant: no key is evicted for memory that is spare, that a state sync has staged, or that
 * compression can save. */
#include "memory/eviction.h"

#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/memory.h"
#include "memory/memory.h"

enum {
	NO_SHARD = BH_SHARDS_MAX,
	UNRESPONSIVE_MS = 1000,  /* a worker that ignores a wakeup for this long is passed over */
	OVERSHOOT_SHARE = 64,    /* writes are throttled above maxmemory + 1/n */
	KEYS_PER_DRAW = 32,      /* evicted under a random policy before another shard is drawn */
	WAIT_NS_PER_BYTE = 1000, /* of growth above borrow_limit, */
	WAIT_NS_MAX = 100000000, /* before one request */
};

static const struct shard_usage *usage_of(const struct worker *w, unsigned shard)
{
	return &worker_page_of(w, shard)->usage;
}

static uint64_t loop_turns(const struct worker *w, unsigned shard)
{
	return __atomic_load_n(&worker_page_of(w, shard)->stats.loop_turns, __ATOMIC_RELAXED);
}

static bool is_wakeup_pending(struct worker *w, unsigned shard)
{
	struct eviction_wakeup *last = &w->eviction.wakeups[shard];
	if (last->at_ms != 0 && last->loop_turns != loop_turns(w, shard))
		last->at_ms = 0;
	return last->at_ms != 0;
}

static bool is_responsive(struct worker *w, unsigned shard)
{
	return !is_wakeup_pending(w, shard) ||
	       clock_mono_ms() - w->eviction.wakeups[shard].at_ms < UNRESPONSIVE_MS;
}

static uint64_t evictable_keys(struct worker *w, unsigned shard)
{
	return is_responsive(w, shard) ? usage_of(w, shard)->evictable_keys : 0;
}

static void wake(struct worker *w, unsigned shard)
{
	if (is_wakeup_pending(w, shard))
		return;
	w->eviction.wakeups[shard] = (struct eviction_wakeup){ .at_ms = clock_mono_ms(),
							       .loop_turns = loop_turns(w, shard) };
	doorbell_kick(w->worker_bells[shard].fd);
}

static uint64_t spare_bytes(struct worker *w, unsigned shard)
{
	uint64_t bytes = usage_of(w, shard)->spare_bytes;
	return bytes != 0 && is_responsive(w, shard) ? bytes : 0;
}

/* Returns how much must be evicted for the stricter of the two limits. */
static uint64_t excess_bytes(struct worker *w)
{
	const struct usage *u = &w->usage;
	uint64_t covered = u->staged_bytes, excess = 0;
	for (unsigned s = 0; s < w->shards && covered < u->shortage_bytes; s++)
		covered += spare_bytes(w, s);
	if (u->shortage_bytes > covered)
		excess = u->shortage_bytes - covered;
	if (memory_is_over_maxmemory(&w->shard) && u->node_bytes >= u->maxmemory + excess)
		excess = u->node_bytes - u->maxmemory;
	return excess;
}

static bool must_evict(struct worker *w)
{
	return memory_is_over_maxmemory(&w->shard) || excess_bytes(w) > 0;
}

static bool is_far_over(const struct worker *w)
{
	uint64_t limit = w->usage.maxmemory;
	return limit != 0 && w->usage.node_bytes > limit &&
	       w->usage.node_bytes - limit > limit / OVERSHOOT_SHARE;
}

/* Returns another shard whose lazy freeing may make eviction unnecessary. */
static unsigned freeing_shard(struct worker *w)
{
	unsigned found = NO_SHARD;
	uint64_t bytes = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		if (s != w->index && usage_of(w, s)->is_freeing && is_responsive(w, s)) {
			found = s;
			bytes += usage_of(w, s)->data_bytes;
		}
	}
	return found != NO_SHARD && bytes >= excess_bytes(w) ? found : NO_SHARD;
}

/* Returns true if unresponsive shards alone fill maxmemory: emptying the others would not help. */
static bool is_futile(struct worker *w)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < w->shards; s++)
		bytes += is_responsive(w, s) ? 0 : usage_of(w, s)->data_bytes;
	return w->usage.maxmemory != 0 && bytes >= w->usage.maxmemory;
}

/* Of shards with equal ranks, the one with the most keys is chosen. */
static unsigned coldest_shard(struct worker *w)
{
	unsigned best = NO_SHARD;
	uint64_t best_rank = UINT64_MAX, best_keys = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		uint64_t keys = evictable_keys(w, s), rank = usage_of(w, s)->evict_rank;
		if (keys != 0 && (rank < best_rank || (rank == best_rank && keys > best_keys))) {
			best = s;
			best_rank = rank;
			best_keys = keys;
		}
	}
	return best;
}

/* Draws a shard in proportion to its keys. The draw is a Fibonacci hash of the node's eviction
 * count, so that all workers agree on it. */
static unsigned random_shard(struct worker *w)
{
	uint64_t total = 0, evictions = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		total += evictable_keys(w, s);
		evictions += usage_of(w, s)->evictions;
	}
	uint64_t draw = (evictions / KEYS_PER_DRAW + 1) * 0x9e3779b97f4a7c15ULL;
	uint64_t position = (uint64_t)((unsigned __int128)draw * total >> 64), seen = 0;
	unsigned drawn = NO_SHARD;
	for (unsigned s = 0; s < w->shards && seen <= position; s++) {
		uint64_t keys = evictable_keys(w, s);
		if (keys != 0)
			drawn = s;
		seen += keys;
	}
	return drawn;
}

/* Returns this shard if it is over a limit, and else the one that is shortest of node-memory. */
static unsigned short_shard(const struct worker *w)
{
	unsigned found = w->index;
	if (memory_is_over(&w->shard))
		return found;
	for (unsigned s = 0; s < w->shards; s++) {
		if (usage_of(w, s)->sample == w->budget_sample &&
		    usage_of(w, s)->grown_bytes > usage_of(w, found)->grown_bytes)
			found = s;
	}
	return found;
}

static bool is_about_as_good(struct worker *w, unsigned shard, unsigned best)
{
	const struct shard_usage *other = usage_of(w, best);
	if (evictable_keys(w, shard) <= other->evictable_keys / 2)
		return false;
	if (evict_is_random(&w->shard))
		return is_far_over(w);
	return evict_rank_is_close(&w->shard, usage_of(w, shard)->evict_rank, other->evict_rank);
}

/* Prefers the shard that needs the room, and then this one. So evenly loaded shards evict in
 * parallel, without waking each other and without moving pages. */
static unsigned choose_shard(struct worker *w)
{
	eviction_publish_rank(w);
	unsigned best = evict_is_random(&w->shard) ? random_shard(w) : coldest_shard(w);
	if (best == NO_SHARD)
		return best;
	unsigned preferred = short_shard(w);
	if (is_about_as_good(w, preferred, best))
		return preferred;
	return is_about_as_good(w, w->index, best) ? w->index : best;
}

/* A shard that grows faster than the other one evicts pauses for as long as it would have spent
 * evicting its own keys. */
static void delegate(struct worker *w, unsigned shard, uint64_t budget_us)
{
	struct eviction *e = &w->eviction;
	wake(w, shard);
	e->is_delegated = true;
	if (is_far_over(w) && w->usage.data_bytes > e->delegated_at_bytes)
		nanosleep(&(struct timespec){ .tv_nsec = (long)budget_us * 1000 }, NULL);
	e->delegated_at_bytes = w->usage.data_bytes;
}

/* Returns this shard, or else another one, that can make room by compressing. */
static unsigned compressing_shard(struct worker *w)
{
	if (compressor_can_make_room(w))
		return w->index;
	for (unsigned s = 0; s < w->shards; s++) {
		if (usage_of(w, s)->can_compress && is_responsive(w, s))
			return s;
	}
	return NO_SHARD;
}

/* Returns true if the node is still over a limit, and compression has more to do. The wait is
 * bounded because the other shard may be waiting for this one, in a two-phase commit. */
static bool await_compression(struct worker *w)
{
	uint64_t deadline = 0;
	unsigned shard;
	while ((memory_is_over(&w->shard) || must_evict(w)) &&
	       (shard = compressing_shard(w)) != NO_SHARD) {
		if (deadline == 0)
			deadline = clock_mono_ns() + WAIT_NS_MAX;
		else if (clock_mono_ns() >= deadline)
			return true;
		if (shard == w->index) {
			compressor_make_room(w);
		} else {
			wake(w, shard);
			nanosleep(&(struct timespec){ .tv_nsec = EVICT_STEP_US * 1000L }, NULL);
		}
		usage_refresh(w);
	}
	return false;
}

void eviction_announce_shortage(struct worker *w)
{
	const bool is_short = w->settings.compression && compress_is_short(&w->shard);
	for (unsigned s = 0; is_short && !w->eviction.was_short && s < w->shards; s++) {
		if (s != w->index)
			wake(w, s);
	}
	w->eviction.was_short = is_short;
}

void eviction_publish_rank(struct worker *w)
{
	store_if_changed(&w->page->usage.evict_rank, evict_rank(&w->shard));
}

enum evict_result eviction_run(struct worker *w, uint64_t budget_us)
{
	struct shard *sh = &w->shard;
	struct shard_usage *own = &w->page->usage;
	w->eviction.is_delegated = false;
	w->evict_is_behind = await_compression(w);
	if (w->evict_is_behind)
		return EVICT_OK;
	if (memory_is_over_node_limit(sh) ? sh->policy == EVICT_NONE : w->shards == 1) {
		enum evict_result result = evict_to_limit(sh, budget_us);
		w->evict_is_behind = result == EVICT_OK && memory_is_over(sh);
		usage_publish(w);
		return result;
	}
	if (!must_evict(w))
		return EVICT_OK;
	uint64_t deadline = clock_mono_ns() + budget_us * 1000;
	do {
		unsigned shard = own->is_freeing ? w->index : freeing_shard(w);
		if (shard == NO_SHARD) {
			/* In this order, because a shard can become unresponsive in between. */
			const unsigned chosen = choose_shard(w);
			shard = is_futile(w) ? NO_SHARD : chosen;
		}
		if (shard == NO_SHARD) {
			usage_refresh(w); /* another shard may just have evicted its last key */
			bool is_full =
				freeing_shard(w) == NO_SHARD && memory_is_over(sh) && must_evict(w);
			return is_full ? EVICT_FAILED : EVICT_OK;
		}
		if (shard != w->index) {
			delegate(w, shard, budget_us);
			return EVICT_OK;
		}
		if (own->is_freeing)
			(void)lazyfree_step(sh, 0);
		else if (evict_one(sh))
			store_if_changed(&own->evictions, own->evictions + 1);
		usage_refresh(w);
	} while (must_evict(w) && clock_mono_ns() < deadline);
	w->evict_is_behind = must_evict(w);
	return EVICT_OK;
}

/* Wakes the shards that have spare pages. Returns true if this one should wait for them. */
static bool request_pages(struct worker *w)
{
	if (w->usage.shortage_bytes == 0 || !memory_is_over_node_limit(&w->shard))
		return false;
	const uint64_t released = claim_take_released(w);
	if (released >= w->usage.shortage_bytes)
		return false;
	uint64_t spare = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		const uint64_t bytes = s == w->index ? 0 : spare_bytes(w, s);
		if (bytes != 0)
			wake(w, s);
		spare += bytes;
	}
	return (spare > released || w->eviction.is_delegated) &&
	       w->usage.data_bytes > w->eviction.borrow_limit + released;
}

/* The wait is in proportion to the shard's growth, so reads cause none. It is bounded because the
 * other shard may be waiting for this one, in a two-phase commit. */
void eviction_await_pages(struct worker *w)
{
	const uint64_t before = w->eviction.paced_at_bytes, data = w->usage.data_bytes;
	w->eviction.paced_at_bytes = data;
	if (!request_pages(w) || data <= before)
		return;
	const uint64_t wait_ns = (data - before) * WAIT_NS_PER_BYTE;
	const uint64_t deadline = clock_mono_ns() + (wait_ns < WAIT_NS_MAX ? wait_ns : WAIT_NS_MAX);
	do {
		crashpage_beat(w->crash);
		nanosleep(&(struct timespec){ .tv_nsec = EVICT_STEP_US * 1000L }, NULL);
		budget_look(w);
		usage_refresh(w);
		(void)eviction_run(w, EVICT_STEP_US);
	} while (request_pages(w) && clock_mono_ns() < deadline);
}

bool eviction_assist(struct worker *w)
{
	if (w->is_paused || w->usage.shortage_bytes == 0 || memory_is_over(&w->shard))
		return false;
	shard_set_clock(&w->shard, clock_real_ms());
	(void)eviction_run(w, EVICT_STEP_US);
	return w->page->usage.spare_bytes != 0 && defragger_release(w);
}
