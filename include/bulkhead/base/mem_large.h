/* Another allocator for the large blocks of base/mem.h. mem_used() does not count its blocks. */
#ifndef BULKHEAD_BASE_MEM_LARGE_H
#define BULKHEAD_BASE_MEM_LARGE_H

#include <stddef.h>

struct mem_large {
	size_t bytes_min; /* shorter blocks come from libc */
	/* Returns `n` zeroed bytes, or NULL to leave the block to libc. */
	void *(*alloc)(size_t n);
	/* Returns the length of a block of this allocator, and 0 for any other pointer. */
	size_t (*size)(const void *p);
	void *(*resize)(void *p, size_t n);
	void (*release)(void *p);
};

/* Installs the allocator for the calling thread, which alone may resize and free its blocks. NULL
 * removes one that has no blocks. */
void mem_use_large(const struct mem_large *allocator);

#endif
