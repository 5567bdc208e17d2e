/* Copies of short texts, many in a block. */
#include "util/kept_text.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/arena.h"

enum { TEXTS_PER_BLOCK = 64 };

struct kept_text_block {
	struct kept_text_block *next;
	unsigned used;
	char text[TEXTS_PER_BLOCK][NUM_I64_MAX];
};

const uint8_t *kept_text(struct kept_texts *t, const void *bytes, uint64_t len)
{
	struct kept_text_block *block = t->blocks;
	if (len > NUM_I64_MAX || arena_shard_of(bytes) < BH_SHARDS_MAX)
		return bytes;
	if (block == NULL || block->used == TEXTS_PER_BLOCK) {
		block = mem_alloc(sizeof(*block));
		block->next = t->blocks;
		block->used = 0;
		t->blocks = block;
	}
	char *copy = block->text[block->used++];
	memcpy(copy, bytes, len);
	return (const uint8_t *)copy;
}

void kept_text_fini(struct kept_texts *t)
{
	while (t->blocks != NULL) {
		struct kept_text_block *block = t->blocks;
		t->blocks = block->next;
		mem_free(block);
	}
}
