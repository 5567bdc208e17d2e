/* Only a shard's worker can evict its keys. A worker that finds the node over maxmemory compares
 * the ranks that all shards publish, and either evicts or wakes the worker with the coldest key,
 * which does the same. The published words are hints: a stale one costs a wakeup or a less than
 * ideal victim, and there is no state to recover after a crash. */
#include "memory/eviction.h"

#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/store/memory.h"
#include "worker.h"

enum {
	NO_SHARD = BH_SHARDS_MAX,
	UNRESPONSIVE_MS = 1000, /* a worker that ignores a wakeup for this long is passed over */
	OVERSHOOT_SHARE = 64,   /* writes are throttled above maxmemory + 1/n */
	KEYS_PER_DRAW = 32,     /* evicted under a random policy before another shard is drawn */
};

static const struct shardpage *page_of(const struct worker *w, unsigned shard)
{
	return shard == w->index ? w->page : w->peers[shard].page;
}

static const struct shard_usage *usage_of(const struct worker *w, unsigned shard)
{
	return &page_of(w, shard)->usage;
}

static uint64_t loop_turns(const struct worker *w, unsigned shard)
{
	return __atomic_load_n(&page_of(w, shard)->stats.loop_turns, __ATOMIC_RELAXED);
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

static bool is_far_over(const struct worker *w)
{
	uint64_t limit = w->usage.maxmemory;
	return w->usage.node_bytes > limit && w->usage.node_bytes - limit > limit / OVERSHOOT_SHARE;
}

/* Returns another shard whose lazy freeing may make eviction unnecessary. */
static unsigned freeing_shard(struct worker *w)
{
	unsigned found = NO_SHARD;
	uint64_t remaining = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		if (s != w->index && usage_of(w, s)->is_freeing && is_responsive(w, s))
			found = s;
		else
			remaining += usage_of(w, s)->data_bytes;
	}
	return remaining <= w->usage.maxmemory ? found : NO_SHARD;
}

/* Returns true if unresponsive shards alone fill maxmemory: emptying the others would not help. */
static bool is_futile(struct worker *w)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < w->shards; s++)
		bytes += is_responsive(w, s) ? 0 : usage_of(w, s)->data_bytes;
	return bytes >= w->usage.maxmemory;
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

/* Prefers this shard if it is about as good as the best, so that evenly loaded shards evict in
 * parallel and without waking each other. */
static unsigned choose_shard(struct worker *w)
{
	const struct shard *sh = &w->shard;
	eviction_publish_rank(w);
	unsigned best = evict_is_random(sh) ? random_shard(w) : coldest_shard(w);
	if (best == NO_SHARD)
		return best;
	const struct shard_usage *own = &w->page->usage, *other = usage_of(w, best);
	if (own->evictable_keys <= other->evictable_keys / 2)
		return best;
	if (evict_is_random(sh))
		return is_far_over(w) ? w->index : best;
	return evict_rank_is_close(sh, own->evict_rank, other->evict_rank) ? w->index : best;
}

/* A shard that grows faster than the other one evicts pauses for as long as it would have spent
 * evicting its own keys. */
static void delegate(struct worker *w, unsigned shard, uint64_t budget_us)
{
	struct eviction *e = &w->eviction;
	if (!is_wakeup_pending(w, shard)) {
		e->wakeups[shard] = (struct eviction_wakeup){ .at_ms = clock_mono_ms(),
							      .loop_turns = loop_turns(w, shard) };
		doorbell_kick(w->worker_bells[shard].fd);
	}
	if (is_far_over(w) && w->usage.data_bytes > e->delegated_at_bytes)
		nanosleep(&(struct timespec){ .tv_nsec = (long)budget_us * 1000 }, NULL);
	e->delegated_at_bytes = w->usage.data_bytes;
}

void eviction_publish_rank(struct worker *w)
{
	shard_usage_set(&w->page->usage.evict_rank, evict_rank(&w->shard));
}

enum evict_result eviction_run(struct worker *w, uint64_t budget_us)
{
	struct shard *sh = &w->shard;
	struct shard_usage *own = &w->page->usage;
	if (!memory_is_over(sh))
		return EVICT_OK;
	if (w->shards == 1 || memory_is_over_node_limit(sh)) {
		enum evict_result result = evict_to_limit(sh, budget_us);
		w->evict_is_behind = result == EVICT_OK && memory_is_over(sh);
		usage_publish(w);
		return result;
	}
	uint64_t deadline = clock_mono_ns() + budget_us * 1000;
	do {
		unsigned shard = own->is_freeing ? w->index : freeing_shard(w);
		if (shard == NO_SHARD && !is_futile(w))
			shard = choose_shard(w);
		if (shard == NO_SHARD) {
			usage_refresh(w); /* another shard may just have evicted its last key */
			bool is_full = freeing_shard(w) == NO_SHARD && memory_is_over_maxmemory(sh);
			return is_full ? EVICT_FAILED : EVICT_OK;
		}
		if (shard != w->index) {
			delegate(w, shard, budget_us);
			return EVICT_OK;
		}
		if (own->is_freeing)
			(void)lazyfree_step(sh, 0);
		else if (evict_one(sh))
			shard_usage_set(&own->evictions, own->evictions + 1);
		usage_refresh(w);
	} while (memory_is_over_maxmemory(sh) && clock_mono_ns() < deadline);
	w->evict_is_behind = memory_is_over_maxmemory(sh);
	return EVICT_OK;
}
