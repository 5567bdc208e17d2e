/* Copies of texts, many in a block. */
#include "util/util.h"

#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "exec/exec.h"

enum { BLOCK_BYTES = 1536 };

struct kept_text_block {
	struct kept_text_block *next;
	uint64_t left;
	uint8_t bytes[];
};

static const uint8_t *copy_of(struct kept_texts *t, const void *bytes, uint64_t len)
{
	struct kept_text_block *block = t->blocks;
	if (block == NULL || block->left < len) {
		block = mem_alloc(sizeof(*block) + MAX(len, BLOCK_BYTES));
		block->next = t->blocks;
		block->left = MAX(len, BLOCK_BYTES);
		t->blocks = block;
	}
	block->left -= len;
	return memcpy(block->bytes + block->left, bytes, len);
}

const uint8_t *kept_text(struct kept_texts *t, const void *bytes, uint64_t len)
{
	if (len > NUM_I64_MAX || arena_shard_of(bytes) < BH_SHARDS_MAX)
		return bytes;
	return copy_of(t, bytes, len);
}

bool kept_copy(struct exec *x, struct kept_texts *t, const uint8_t **bytes, uint64_t len)
{
	if (!memory_allows_heap(x->sh, len)) {
		exec_abort(x, ERR_OOM_NODE);
		return false;
	}
	*bytes = copy_of(t, *bytes, len);
	return true;
}

void kept_text_fini(struct kept_texts *t)
{
	while (t->blocks != NULL) {
		struct kept_text_block *block = t->blocks;
		t->blocks = block->next;
		mem_free(block);
	}
}
