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
 * node_ceiling limits everything that requests take: blocks, the growth of the private heap (reply
 * buffers, Lua, watched keys, the WAL frame) and the undo area. Small requests use that room
 * freely. Any other reserves in the node's ledger (ipc/ledger.h), and may then use all that no
 * other process has reserved. Every function below that allows memory also reserves it.
 *
 * Unused parts of chunks count nowhere here: removing a key moves its bytes from "used" to "unused
 * part of a chunk" until the chunk is empty, so a fragmented arena would evict far more than it
 * has to. Worker only.
 */
#ifndef BULKHEAD_STORE_MEMORY_H
#define BULKHEAD_STORE_MEMORY_H

#include "bulkhead/base/pools.h"
#include "bulkhead/store/shard.h"

uint64_t memory_data_bytes(const struct shard *sh);
/* The data is over what other shards leave of maxmemory or node-memory: keys have to go. */
bool memory_is_over(const struct shard *sh);
/* The same for maxmemory alone. */
bool memory_is_over_maxmemory(const struct shard *sh);
/* The same for node-memory alone. */
bool memory_is_over_node_limit(const struct shard *sh);
/* What counts against node_ceiling. */
uint64_t memory_taken_bytes(const struct shard *sh);
/* What is left below node_ceiling; UINT64_MAX without a limit. */
uint64_t memory_room(const struct shard *sh);
/* May a request take so many bytes more, here or in buffers on their way to the client? */
bool memory_allows(struct shard *sh, uint64_t bytes);
/* The same for a block that is larger than it has to be, and must not make any key go. */
bool memory_has_spare(struct shard *sh, uint64_t bytes);
/* Returns true if a new value with so many unwritten bytes leaves room to write all such bytes of
 * the node, or is stored data. Reserves nothing: they count against no other write, and evict no
 * key. */
bool memory_may_promise(const struct shard *sh, uint64_t bytes);
/* Like memory_allows(), for the private heap, to which the arena's free pages are of no use. */
bool memory_allows_heap(struct shard *sh, uint64_t bytes);
/* Reserves `bytes` outside the arena, below the line of the pool. The reservation lasts until the
 * request ends, or else until the next tick. What was allocated by then stays counted. */
bool memory_reserve(struct shard *sh, enum pool pool, uint64_t bytes);
/* Reserves memory that stays with the client after the request. A full cache grants each
 * request a little, which must not add up. */
bool memory_allows_keeping(struct shard *sh, uint64_t bytes);
/* Called before the open transaction takes so many bytes in the arena and outside it. A client's
 * large transaction that does not fit ends by tx_out_of_room(), unless it must not be refused. */
void memory_enforce(struct shard *sh, uint64_t arena_bytes, uint64_t other_bytes);
/* The slow half of memory_allows_reply(). */
bool memory_allows_long_reply(struct shard *sh, const struct buf *reply, uint64_t more);

/* Shorter replies are never refused, so that a full node still answers. */
enum { MEMORY_LONG_REPLY_BYTES = 16 << 10 };

/* May `reply` grow by `more` bytes, and then be copied on its way to the client? */
static inline bool memory_allows_reply(struct shard *sh, const struct buf *reply, uint64_t more)
{
	return reply->len + more < MEMORY_LONG_REPLY_BYTES ||
	       memory_allows_long_reply(sh, reply, more);
}

/* So many bytes go to another process's memory: until node-memory is measured again there is that
 * much less to take. */
void memory_spend(struct shard *sh, uint64_t bytes);

#endif
