/* Moves the undo records of a large removal or replacement to the spill file (base/spill.h,
 * ADR 188). */
#ifndef BULKHEAD_STORE_UNDO_SPILL_H
#define BULKHEAD_STORE_UNDO_SPILL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/shardpage.h"

struct shard;

/* The last cache line of the shardpage's header says where the records are. */
#define UNDO_SPILL_WORDS_OFFSET (SHARDPAGE_UNDO_OFFSET - 64)

/* Sets this process' mapping of the file, or NULL. Without one, spilled records are corrupt. */
void undo_spill_use(const uint8_t *base);
/* Returns where the page's open transaction has records in the file; empty if it has none. */
struct spill_range undo_spill_find(const struct shardpage *page);

/* The rest is for the worker. */

/* Call it between the steps of a removal of any number of elements. Returns true if memory is
 * short: the steps should then change blocks in place, since their undo records go to disk. */
bool undo_spill_step(struct shard *sh);
/* Returns true if a removal should rather spill its undo than take so many bytes at once. */
bool undo_spill_is_preferred(struct shard *sh, uint64_t bytes);
/* Call it before allocating so many bytes in place of a large block, which the transaction has
 * freed and no longer reads. If both do not fit, the block's contents become undo records on disk,
 * and its memory is returned at once. */
void undo_spill_make_room(struct shard *sh, void *freed, uint64_t bytes);
/* Like arena_alloc(), for bytes that memory_allows() has refused. It makes room in the same way,
 * with all large blocks that the transaction has freed. Returns NULL if that is not enough. */
void *undo_spill_alloc(struct shard *sh, uint64_t bytes);
/* Returns the length of the open transaction's records that are in the file. */
uint64_t undo_spill_bytes(const struct shard *sh);

#endif
