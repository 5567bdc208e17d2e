/* Each worker publishes its usage in its shardpage and derives its limits from the others'.
 *
 * Usage is published before replies and read after requests arrive, so a command sees the memory
 * that any acknowledged command took or freed. Concurrent writers can exceed a limit by
 * REFRESH_BYTES and one request each. */

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "worker.h"

enum { REPLICA_MARGIN_SHARE = 8 };
enum { REFRESH_BYTES = 2048 };
enum { SPARE_STEP_BYTES = 4096 }; /* so that the published word seldom changes */
/* A refresh reads a cache line that each other shard keeps writing. This far from all limits, it is
 * needed less often. */
enum { ROOMY_BYTES = 1 << 30, ROOMY_TRACKED_KEYS = 100000 };
enum { ROOMY_REFRESH_BYTES = 256 << 10, ROOMY_REFRESH_MS = 10 };

static bool shares_node_memory(const struct worker *w)
{
	return w->shard.node_limit != 0 && w->shard.policy != EVICT_NONE;
}

static uint64_t spare_bytes(struct worker *w)
{
	if (!shares_node_memory(w))
		return 0;
	uint64_t bytes = num_excess(w->usage.held_bytes, defragger_least_footprint(w));
	return bytes - bytes % SPARE_STEP_BYTES;
}

/* The chunks that defragmentation releases take their ends along. */
void usage_publish_overhead(struct worker *w)
{
	const struct shard *sh = &w->shard;
	const uint64_t slack = arena_slack_bytes(sh), gaps = arena_fragmented_bytes(sh);
	const uint64_t tables = arena_overhead_bytes(sh) - slack - gaps;
	const uint64_t least = defragger_least_footprint(w);
	const double kept = (double)least / (double)(arena_used_bytes(sh) + gaps + 1);
	store_if_changed(&w->page->claim.overhead_bytes, tables + (uint64_t)(kept * (double)slack));
	store_if_changed(&w->page->claim.stuck_bytes, least - memory_data_bytes(sh));
}

void usage_publish(struct worker *w)
{
	const struct shard *sh = &w->shard;
	struct shard_usage *own = &w->page->usage;
	uint64_t data = memory_data_bytes(sh);
	store_if_changed(&own->data_bytes, data);
	store_if_changed(&w->page->claim.unwritten_bytes, arena_unwritten_bytes(sh));
	claim_note_growth(w);
	if (w->is_tight)
		usage_publish_overhead(w);
	store_if_changed(&own->spare_bytes, spare_bytes(w));
	store_if_changed(&own->can_compress, compressor_can_make_room(w));
	store_if_changed(&own->is_freeing, lazyfree_pending(sh) != 0);
	/* CLIENT PAUSE does not count: it ends for all shards at once, before idle ones notice. */
	bool can_evict = log_words_refusal(&w->page->log) == 0;
	store_if_changed(&own->evictable_keys, can_evict ? evict_candidate_count(sh) : 0);
	store_if_changed(&own->tracked_keys, w->page->tracked_keys);
	store_if_changed(&own->grown_bytes, num_excess(data, w->usage.held_bytes));
	store_if_changed(&own->sample, w->budget_sample);
}

/* When the table is full, the shards that track more than an equal share give way. */
static void limit_tracked_keys(struct worker *w, uint64_t others)
{
	BH_ASSERT(w->shards > 0);
	uint64_t limit = (uint64_t)w->settings.tracking_table_max_keys;
	uint64_t share = limit / w->shards + (w->index < limit % w->shards);
	uint64_t left = num_excess(limit, others);
	w->shard.tracked_keys_max = left > share ? left : share;
	w->shard.limits_tracked_keys = limit != 0;
}

void usage_refresh(struct worker *w)
{
	struct usage *u = &w->usage;
	struct shard *sh = &w->shard;
	uint64_t data = 0, grown = 0, tracked = 0, staged = w->page->usage.staged_bytes;
	usage_publish(w);
	u->has_old_sample = false;
	sh->others_unwritten = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		if (s == w->index)
			continue;
		const struct shard_usage *other = &w->peers[s].page->usage;
		data += other->data_bytes;
		tracked += other->tracked_keys;
		staged += other->staged_bytes;
		sh->others_unwritten += w->peers[s].page->claim.unwritten_bytes;
		if (other->sample == w->budget_sample)
			grown += other->grown_bytes;
		else if (other->sample > w->budget_sample && other->grown_bytes != 0)
			u->has_old_sample = true;
	}
	u->staged_bytes = staged;
	u->shortage_bytes = 0;
	if (shares_node_memory(w))
		u->shortage_bytes = num_excess(grown + w->page->usage.grown_bytes, u->room_bytes);
	u->is_current = true;
	u->data_bytes = memory_data_bytes(sh);
	data += searchpage_charge(w->search_page, u->data_bytes + data);
	u->node_bytes = u->data_bytes + data;
	/* A staged copy replaces data, so no key is evicted and no write refused for it. */
	uint64_t limit = u->maxmemory = w->settings.maxmemory;
	/* The same keys can take a little more room on a replica than on its master. */
	if (w->settings.replicaof[0] && limit < UINT64_MAX / 2)
		limit = u->maxmemory += limit / REPLICA_MARGIN_SHARE;
	if (limit != 0 && staged <= UINT64_MAX - limit)
		limit = u->maxmemory += staged;
	/* A limit is at least 1, because 0 means that there is none. */
	sh->maxmemory = limit == 0 ? 0 : num_excess(limit - 1, data) + 1;
	if (u->room_bytes != 0)
		sh->node_limit = u->held_bytes + num_excess(u->room_bytes, grown) + 1;
	limit_tracked_keys(w, tracked);
	u->refreshed_ms = clock_mono_ms();
	u->is_roomy = (limit == 0 || num_excess(limit, u->node_bytes) >= ROOMY_BYTES) &&
		      !w->is_tight &&
		      (u->room_bytes == 0 || num_excess(u->room_bytes, grown) >= ROOMY_BYTES) &&
		      (!sh->limits_tracked_keys ||
		       sh->tracked_keys_max >= w->page->tracked_keys + ROOMY_TRACKED_KEYS);
}

void usage_expire(struct worker *w)
{
	struct usage *u = &w->usage;
	if (!u->is_roomy || clock_mono_ms() - u->refreshed_ms >= ROOMY_REFRESH_MS)
		u->is_current = false;
}

void usage_update(struct worker *w)
{
	uint64_t step = w->usage.is_roomy ? ROOMY_REFRESH_BYTES : REFRESH_BYTES;
	bool has_grown = memory_data_bytes(&w->shard) > w->usage.data_bytes + step;
	if (has_grown || !w->usage.is_current || memory_is_over(&w->shard))
		usage_refresh(w);
}

bool usage_may_need_eviction(const struct worker *w)
{
	return memory_is_over_maxmemory(&w->shard) || w->usage.shortage_bytes != 0 ||
	       (shares_node_memory(w) && w->usage.has_old_sample);
}
