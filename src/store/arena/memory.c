#include "bulkhead/store/memory.h"

#include "bulkhead/store/arena.h"

uint64_t memory_data_bytes(const struct shard *sh)
{
	return arena_used_bytes(sh) - sh->reply_bytes;
}

bool memory_is_over_maxmemory(const struct shard *sh)
{
	return sh->maxmemory != 0 && memory_data_bytes(sh) > sh->maxmemory;
}

bool memory_is_over_node_limit(const struct shard *sh)
{
	return sh->node_limit != 0 && memory_data_bytes(sh) > sh->node_limit;
}

bool memory_is_over(const struct shard *sh)
{
	return memory_is_over_maxmemory(sh) || memory_is_over_node_limit(sh);
}

bool memory_allows(const struct shard *sh, uint64_t bytes)
{
	uint64_t used = arena_used_bytes(sh);

	return sh->node_ceiling == 0 ||
	       (used <= sh->node_ceiling && bytes <= sh->node_ceiling - used);
}

void memory_spend(struct shard *sh, uint64_t bytes)
{
	if (sh->node_ceiling != 0)
		sh->node_ceiling = sh->node_ceiling > bytes ? sh->node_ceiling - bytes : 1;
}
