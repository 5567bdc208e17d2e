/* This shard's part in node-memory.
 *
 * The supervisor measures the whole node a few times a second (supervisor/shm/memory.c). Each
 * measurement becomes two limits for this shard, good until the next one:
 *
 *   node_limit    = what the arena holds now + its part of the room below the 90 % line
 *   node_ceiling  = the same with the 97 % line
 *
 * Over the line the room is negative, and its part is as large as the arena's part in all arenas.
 * Below it a shard may take what the others have not (usage.c), so that together they cannot take
 * more than there is until the supervisor looks again, however late that is. Of the 97 % line each
 * may take half at once, and a large request may claim the rest (claim.c).
 *
 * What the arena holds includes its free pages and the unused parts of its chunks. They are room,
 * because using them takes nothing from the machine; and they keep a fragmented arena, which gives
 * nothing back however much is evicted, from being emptied for that. Chunk ends that no block fits
 * are left out, and defragger.c makes the rest usable for every size.
 *
 * Invariant: no key is evicted while the shard is within its *allowance*, the data that fits once
 * all memory that can be returned has been (supervisor/shm/allowance.c). Such memory only keeps the
 * data from growing. Over the 97 % line, the allowance is the limit, whatever the arena holds.
 */

#include <inttypes.h>
#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "worker-local.h"
#include "memory/memory.h"

/* Above NODE_TIGHT_PERCENT, so that all data that a node accepts can be loaded again. */
enum { LOAD_PERCENT = 95 };
/* A replica must hold what a full node of its size holds, beside the requests that bring it. */
enum { COPY_PERCENT = 94 };
enum { LOAD_STEP_BYTES = 64 << 10 }; /* of growth between two checks */
/* Up to here a shard may take pages before other shards have returned them (eviction.c). */
enum { BORROW_PERCENT = 93 };

/* What the data of all shards may grow by per measurement while transient memory fills the node.
 * Without it, caching the text of a script would evict a key. */
enum { TIGHT_GROWTH_BYTES = 64 << 10 };

/* `base` bytes and this arena's part of the room; at least 1, because 0 is no limit. */
static uint64_t limit_for(uint64_t base, int64_t room, unsigned divisor, uint64_t own, uint64_t all)
{
	if (room == INT64_MAX)
		return 0;
	if (room >= 0)
		return base + (uint64_t)room / divisor + 1;
	if (own > all || all == 0)
		all = own;
	uint64_t part = own ? (uint64_t)((unsigned __int128)(uint64_t)-room * own / all) : 0;
	return base > part ? base - part : 1;
}

/* The room below `percent` of node-memory, given a claim_correction(). */
static int64_t room_below(const struct node_memory *m, unsigned percent, int64_t correction)
{
	int64_t room = node_memory_room(m, percent);
	return room == INT64_MAX ? room : room - correction;
}

static unsigned data_percent(const struct worker *w)
{
	if (w->clock->import.is_loading)
		return LOAD_PERCENT;
	return w->shard.takes_stored_data ? COPY_PERCENT : NODE_TIGHT_PERCENT;
}

/* The same, less what is promised to data and reserved for indexes. */
static int64_t room_for_data(const struct worker *w, const struct node_memory *m, unsigned percent,
			     int64_t correction)
{
	const int64_t room = room_below(m, percent, correction);
	if (room == INT64_MAX)
		return room;
	const uint64_t reserved = w->search_page ? w->search_page->reserved_bytes : 0;
	return room - (int64_t)(ledger_promised(&w->claim.ledger) + reserved);
}

/* Returns node_limit for a node over the 90 % line, where the arena may keep `part_bytes`. */
static uint64_t data_to_keep(const struct worker *w, uint64_t part_bytes)
{
	const uint64_t allowance = w->clock->allowance_bytes[w->index];
	const uint64_t grown = memory_data_bytes(&w->shard) + TIGHT_GROWTH_BYTES / w->shards;
	/* A copy cannot wait until other shards have returned their free pages. */
	const uint64_t margin =
		allowance / NODE_TIGHT_PERCENT * (data_percent(w) - NODE_TIGHT_PERCENT);
	const uint64_t keep =
		margin != 0 && !w->is_full ? allowance + margin : MIN(allowance, grown);
	return w->is_full && allowance != 0 ? keep : MAX(keep, part_bytes);
}

static void apply(struct worker *w, const struct node_memory *m)
{
	struct shard *sh = &w->shard;
	const int64_t correction = claim_correction(w);
	int64_t tight = room_for_data(w, m, data_percent(w), correction);
	const int64_t spare =
		room_for_data(w, m, NODE_TIGHT_PERCENT, correction); /* for free pages */
	int64_t full = room_below(m, NODE_FULL_PERCENT, correction);
	const uint64_t held = arena_held_bytes(sh) - arena_slack_bytes(sh);
	const uint64_t own = MAX(held, memory_data_bytes(sh));
	const uint64_t all = m->arenas + ledger_promised(&w->claim.ledger);
	w->is_tight = tight < 0;
	w->is_full = full < 0;
	sh->node_limit = limit_for(own, tight, 1, own, all);
	if (w->is_tight)
		sh->node_limit = data_to_keep(w, sh->node_limit);
	usage_publish_overhead(w);
	w->usage.held_bytes = w->is_tight ? sh->node_limit : own;
	w->usage.room_bytes = tight > 0 && tight != INT64_MAX ? (uint64_t)tight : 0;
	w->usage.is_current = false;
	w->defragger.footprint_limit = limit_for(own, spare, w->shards, own, all);
	sh->node_part_bytes = atomic_load_explicit(&m->limit, memory_order_relaxed) / w->shards;
	spill_set_node_memory(sh->node_part_bytes * w->shards);
	sh->rest.spare_bytes_max =
		w->is_tight ? 0 : pool_limit(POOL_WORKER_SPARE, sh->node_part_bytes);
	sh->node_ceiling = limit_for(held, full, w->shards > 1 ? 2 : 1, own, all);
	w->eviction.borrow_limit =
		limit_for(own, room_below(m, BORROW_PERCENT, correction), 2, own, all);
	if (w->eviction.borrow_limit < own)
		w->eviction.borrow_limit = own;
	claim_restart(w, correction, held, full > 0 && w->shards > 1 ? (uint64_t)full / 2 : 0);
	if (spare < 0)
		sh->wants_trim = true;
}

void budget_look(struct worker *w)
{
	const struct node_memory *m = &w->clock->memory;
	uint64_t sample = atomic_load_explicit(&m->sample, memory_order_acquire);
	if (sample == w->budget_sample)
		return;
	w->budget_sample = sample;
	apply(w, m);
}

bool budget_can_evict(const struct worker *w)
{
	if (w->shard.policy == EVICT_NONE)
		return false;
	bool can_evict = settings_is_cache(&w->settings) || w->page->usage.evictable_keys != 0;
	for (unsigned s = 0; s < w->shards && !can_evict; s++)
		can_evict = s != w->index && w->peers[s].page->usage.evictable_keys != 0;
	return can_evict;
}

bool budget_grant_to_cache(struct worker *w)
{
	struct shard *sh = &w->shard;
	sh->account.granted_bytes = 0;
	if (!budget_can_evict(w) ||
	    atomic_load_explicit(&w->clock->memory.is_stuck, memory_order_relaxed))
		return false;
	sh->account.granted_bytes = memory_taken_bytes(sh) + NODE_SMALL_WRITE_BYTES;
	w->is_full = false;
	return true;
}

void budget_note_release(struct worker *w)
{
	const struct shard *sh = &w->shard;
	if (arena_held_bytes(sh) - arena_slack_bytes(sh) < sh->node_ceiling)
		w->is_full = false;
}

bool budget_data_fits(struct worker *w, uint64_t limit)
{
	static uint64_t checked;
	const struct node_memory *m = &w->clock->memory;
	uint64_t data = memory_data_bytes(&w->shard);
	if (limit == 0 || data / LOAD_STEP_BYTES == checked / LOAD_STEP_BYTES)
		return true;
	checked = data;
	/* After a crash the old figure stays, so that other shards do not take this one's room. */
	if (data > w->page->usage.data_bytes)
		store_if_changed(&w->page->usage.data_bytes, data);
	uint64_t total = data + m->shardpages + m->replies + m->requests + m->pages +
			 m->page_tables + m->private;
	for (unsigned s = 0; s < w->shards; s++)
		total += s == w->index ? 0 : w->peers[s].page->usage.data_bytes;
	return total <= limit / 100 * LOAD_PERCENT;
}

void budget_check_load(struct worker *w)
{
	if (budget_data_fits(w, w->go.load_limit))
		return;
	worker_format(w); /* the memory would outlive this process */
	store_if_changed(&w->page->usage.data_bytes, 0);
	fatal(EX_CONFIG,
	      "cannot recover shard %u: the data does not fit into the %" PRIu64
	      " MiB of this machine or cgroup; raise the limit (MemoryMax=). The files are intact",
	      w->index, w->go.load_limit >> 20);
}

uint64_t budget_blob_limit(const struct worker *w)
{
	return w->is_tight ? WORKER_BLOB_LIMIT_TIGHT : WORKER_BLOB_LIMIT;
}
