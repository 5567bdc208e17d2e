/* node-memory, as worker/memory/budget.c and worker/replication.c apply it to merges. Only the
 * shards' data counts, including staged copies, and it is measured before each request. */
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/upkeep.h"
#include "sim.h"

/* A partition keeps its table of hidden databases once it has had a copy. These take 1 MiB on a
 * node of any size, so they are left out of the scaled-down limits. */
static uint64_t table_bytes(const struct shard *sh)
{
	uint64_t count = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		count += hidden_slot_count(&sh->arena->root->replicated[p]);
	return count * sizeof(void *);
}

uint64_t node_data_bytes(const struct node *n)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < n->shards; i++)
		bytes += memory_data_bytes(&n->worker[i].h.sh) - table_bytes(&n->worker[i].h.sh);
	return bytes;
}

/* Returns what the other shards leave of that share of node-memory; at least 1. */
static uint64_t shard_limit(const struct worker *w, unsigned percent)
{
	const uint64_t limit = w->node->memory_bytes * percent / 100;
	const uint64_t own = memory_data_bytes(&w->h.sh), all = node_data_bytes(w->node);
	return limit + own > all ? limit + own - all : 1;
}

enum refusal worker_begin_request(struct worker *w, uint64_t bytes)
{
	struct shard *sh = &w->h.sh;
	if (w->node->memory_bytes != 0) {
		sh->node_part_bytes = w->node->memory_bytes / w->node->shards;
		sh->node_limit = shard_limit(w, NODE_TIGHT_PERCENT);
		sh->node_ceiling = shard_limit(w, NODE_FULL_PERCENT);
		if (memory_data_bytes(sh) + bytes > sh->node_limit)
			(void)lazyfree_step(sh, NO_BUDGET_US);
		sh->account.heap_bytes = mem_used();
	}
	if (sim.now_us < w->pressure_until_us)
		return w->pressure;
	return memory_allows(sh, bytes) ? REFUSAL_NONE : REFUSAL_MEMORY;
}

/* All nodes share one heap, so the ceiling is valid only for one request. */
void worker_end_request(struct worker *w)
{
	w->h.sh.node_ceiling = 0;
}
