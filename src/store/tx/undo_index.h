/* An index of the undo records that were written since a savepoint. */
#ifndef BULKHEAD_STORE_TX_UNDO_INDEX_H
#define BULKHEAD_STORE_TX_UNDO_INDEX_H

#include "bulkhead/store/tx.h"

struct undo_index {
	struct shard *sh;
	uint64_t from; /* the savepoint's undo_len */
	uint32_t
		*slots; /* a hash table of the first record of each range: its end in words, or 0 */
	unsigned slot_bits;
	uint8_t *new_chunks; /* a bit for each chunk of a large block that was allocated since */
	uint32_t chunk_count;
};

/* Returns false if node-memory has no room for it. Nothing may be allocated while it exists. */
bool undo_index_init(struct undo_index *index, struct shard *sh, uint64_t from);
/* Returns true if the address lies in a block that was allocated since the savepoint. */
bool undo_index_is_new(const struct undo_index *index, const void *address);
/* Drops the records that a rollback to the savepoint does not need, and frees the index. */
void undo_index_compact(struct undo_index *index);

#endif
