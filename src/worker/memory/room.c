/* What requests and background maintenance both need: free memory, and the pause and memory
 * figures.
 */
#include "memory/memory.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/mesh/routes.h"
#include "bulkhead/script/script.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/upkeep.h"
#include "request/request.h"

/* 1/n of the arena is kept for what cannot be refused: parts of multis. */
enum { ARENA_RESERVE_SHARE = 64 };
enum {
	/* History is dropped from 1/n below a limit, since a full shard cannot drop the others'. */
	NEAR_SHARE = 8,
	EXPIRE_STEP_US = 500,
	RETRY_MS = 10, /* after a step that found little of it */
};

void upkeep_publish_memory(struct worker *w)
{
	struct shard_stats *st = &w->page->stats;
	script_follow(&w->shard);
	usage_publish(w);
	st->used_memory_dataset = memory_data_bytes(&w->shard);
	st->reply_bytes = w->shard.reply_bytes;
	st->lazyfree_pending = lazyfree_pending(&w->shard);
	st->used_memory = arena_used_bytes(&w->shard) + mem_used();
	st->active_bytes = st->used_memory + w->overhead_bytes;
	const struct scripts *scripts = scripts_of(&w->shard);
	st->eval_lua_bytes = script_eval_bytes();
	st->function_lua_bytes = script_function_bytes();
	st->script_bytes = scripts->text_bytes;
	st->library_bytes = scripts->library_bytes;
	st->scripts = scripts->texts.count;
	st->libraries = scripts->library_count - scripts->index_count - scripts->alias_count;
	st->functions = scripts->function_count;
	if (st->used_memory > st->used_memory_peak)
		st->used_memory_peak = st->used_memory;
	if (!memory_is_over_maxmemory(&w->shard))
		set_pressure(w, PRESSURE_OOM, false); /* a removal made room */
}

/* A full server must be able to start from its own save, and a replica to hold what its master
 * holds. */
static bool copies_a_dataset(const struct worker *w)
{
	return w->clock->import.is_loading || w->settings.replicaof[0];
}

void upkeep_look_at_pause(struct worker *w)
{
	ownership_refresh();
	if (w->hold.is_on)
		hold_follow_leadership(w);
	w->is_paused = proxypage_is_paused(w->proxypages, w->proxy_count) ||
		       log_words_refusal(&w->page->log) != 0 ||
		       gate_has(w->page, GATE_HOLDING | GATE_MERGING) ||
		       atomic_load_explicit(&w->clock->is_resharding, memory_order_relaxed);
	/* A replica also leaves expiry to its master between two followers (ADR 265). */
	w->shard.is_importing =
		w->settings.import_mode ||
		(w->settings.replicaof[0] && w->settings.replica_read_only) ||
		atomic_load_explicit(&w->clock->import.holders, memory_order_relaxed) > 0;
	w->shard.takes_stored_data =
		w->shard.is_importing || w->clock->import.fillers > 0 || copies_a_dataset(w);
}

static bool is_all_fenced(const struct worker *w)
{
	const struct write_fence *fence = &w->shard.fence;
	return fence->is_in_use && partset_is_empty(&ownership_routes()->writable);
}

static bool is_near_limit(const struct worker *w)
{
	const struct shard *sh = &w->shard;
	uint64_t bytes = memory_data_bytes(sh);
	return w->is_full ||
	       (sh->maxmemory != 0 && bytes + w->settings.maxmemory / NEAR_SHARE > sh->maxmemory) ||
	       (sh->node_limit != 0 && bytes + bytes / NEAR_SHARE > sh->node_limit);
}

/* The history that a replica keeps for absent members gives way to clients' data (ADR 82). Near a
 * memory limit this lets background work drop it, and above one it drops some at once. Returns true
 * if there is more, so that no key has to be evicted and no write refused yet. */
static bool history_make_room(struct worker *w)
{
	struct replication *r = &w->replication;
	struct shard *sh = &w->shard;
	if (r->replica == NULL || !is_near_limit(w) || !replica_note_shortage(r->replica) ||
	    !memory_is_over(sh) || sh->now_ms - r->little_history_ms < RETRY_MS)
		return false;
	uint64_t before = memory_data_bytes(sh);
	bool has_more = !sh->expire_is_off && expire_cycle(sh, 1, EXPIRE_STEP_US);
	has_more |= replica_maintain(r->replica);
	has_more &= memory_data_bytes(sh) < before || lazyfree_pending(sh) > 0;
	r->little_history_ms = has_more || !memory_is_over(sh) ? 0 : sh->now_ms;
	return has_more;
}

enum evict_result upkeep_make_room(struct worker *w)
{
	struct shard *sh = &w->shard;
	enum evict_result result = EVICT_OK;
	bool is_maxmemory = false;
	w->evict_is_behind = false;
	budget_look(w);
	usage_update(w);
	if (w->is_paused)
		return EVICT_OK;
	eviction_announce_shortage(w);
	compressor_await_dictionary(w);
	w->evict_is_behind = history_make_room(w);
	eviction_await_pages(w);
	if (is_all_fenced(w)) { /* its primary evicts, and refuses what does not fit */
		set_pressure(w, PRESSURE_OOM, false);
		set_pressure(w, PRESSURE_NODE, w->is_full);
		return EVICT_OK;
	}
	if (memory_is_over(sh) && !w->evict_is_behind) {
		result = eviction_run(w, EVICT_STEP_US);
		is_maxmemory = memory_is_over_maxmemory(sh);
	}
	defragger_keep_up(w);
	if (budget_grant_to_cache(w) && !is_maxmemory)
		result = EVICT_OK;
	if (result == EVICT_FAILED && is_maxmemory && copies_a_dataset(w))
		result = EVICT_OK; /* node-memory still applies */
	set_pressure(w, PRESSURE_OOM, result == EVICT_FAILED && is_maxmemory);
	set_pressure(w, PRESSURE_NODE, w->is_full || (result == EVICT_FAILED && !is_maxmemory));
	return result;
}

uint64_t upkeep_arena_reserve(const struct worker *w)
{
	return w->arena_bytes / ARENA_RESERVE_SHARE;
}

void serve_look_around(struct worker *w)
{
	shard_set_clock(&w->shard, clock_real_ms());
	upkeep_look_at_pause(w);
	usage_expire(w);
}
