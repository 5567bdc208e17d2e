/* Allocation that keeps its owner's total up to date. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_HEAP_BYTES_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_HEAP_BYTES_H

#include <malloc.h>

#include "bulkhead/base/mem.h"

/* Returns the size of a block with the allocator's header, which matters for small ones. */
static inline size_t heap_bytes(void *block)
{
	return block ? malloc_usable_size(block) + sizeof(size_t) : 0;
}

static inline void *counted_realloc(size_t *total, void *block, size_t size)
{
	*total -= heap_bytes(block);
	block = mem_realloc(block, size);
	*total += heap_bytes(block);
	return block;
}

static inline void counted_free(size_t *total, void *block)
{
	*total -= heap_bytes(block);
	mem_free(block);
}

#endif
