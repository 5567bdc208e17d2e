/* What counts against which limit.
 *
 *   used     memory in blocks of the arena, as the allocator rounded them
 *   replies  the part of it that holds replies which their proxy has not read yet
 *   data     used - replies: keys, values, their tables
 *
 * maxmemory is for the data: a client that reads slowly, or an allocator that keeps pages, must not
 * cost others their keys. INFO says the same: used_memory_dataset is the data of all shards, and
 * used_memory less mem_not_counted_for_evict is that number again.
 *
 * What maxmemory leaves out, node-memory counts. The worker turns what is left of it into the two
 * limits of bytes below (worker/memory/budget.c), because only it knows how much of the machine's
 * memory its arena holds already.
 *
 * Unused parts of chunks count nowhere here: removing a key moves its bytes from "used" to "unused
 * part of a chunk" until the chunk is empty, so a fragmented arena would evict far more than it
 * has to. Worker only.
 */
#ifndef BULKHEAD_STORE_MEMORY_H
#define BULKHEAD_STORE_MEMORY_H

#include "bulkhead/store/shard.h"

uint64_t memory_data_bytes(const struct shard *sh);
/* The data is over what other shards leave of maxmemory or node-memory: keys have to go. */
bool memory_is_over(const struct shard *sh);
/* The same for maxmemory alone. */
bool memory_is_over_maxmemory(const struct shard *sh);
/* The same for node-memory alone. */
bool memory_is_over_node_limit(const struct shard *sh);
/* May a request take so many bytes at once, here or in buffers on their way to the client? */
bool memory_allows(const struct shard *sh, uint64_t bytes);
/* So many bytes go to another process's memory: until node-memory is measured again there is that
 * much less to take. */
void memory_spend(struct shard *sh, uint64_t bytes);

#endif
