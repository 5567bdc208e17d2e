/* The interface of src/proxy/memory, with a section for each file. */
#ifndef BULKHEAD_PROXY_MEMORY_MEMORY_H
#define BULKHEAD_PROXY_MEMORY_MEMORY_H

#include <stdbool.h>
#include <stddef.h>

#include "proxy.h"

/* ---- bigmem.c ---- */

/* Private memory of long arguments: pages that exist only once their bytes have arrived. */

/* NULL if there is no address space. */
void *bigmem_take(size_t bytes);

/* The memory is gone at once for its owner. Unmapping much of it takes long, so that happens a
 * slice in each turn. */
void bigmem_give(void *memory, size_t bytes);

/* Once a turn. True if there is more to unmap. */
bool bigmem_step(void);

/* ---- slab.c ---- */

/* The allocator for large arguments in the request segment. */

/* Longer blocks never keep their memory. */
enum { SLAB_SPARE_BLOCK_MAX = 32 << 20 };

void slab_init(uint8_t *base, uint64_t bytes);
/* A block of at least `bytes`; its unit number, 0 when the slab is full. */
uint32_t slab_take(uint64_t bytes);
void slab_give(uint32_t unit);
/* What a block for so many bytes takes from the slab. */
uint64_t slab_block_bytes(uint64_t bytes);
uint64_t slab_bytes_at(uint32_t unit); /* of a block in use */
void *slab_at(uint32_t unit);
/* Unit of a block that starts at `ptr`, 0 if ptr is not the start of one in use. */
uint32_t slab_unit_of(const void *ptr);
uint64_t slab_used(void);
/* The same with the spares, but without the rounding, whose pages are never touched. */
uint64_t slab_asked_bytes(void);
/* About what slab_trim() would return. */
uint64_t slab_freed_bytes(void);
/* The memory that a block for so many bytes takes. */
uint64_t slab_touched_bytes(uint64_t bytes);
/* Gives the memory of all free blocks back to the kernel. */
void slab_trim(void);
/* Sets how much memory spare blocks may keep. */
void slab_limit_spares(uint64_t bytes);
/* Frees the spare blocks that nobody has taken since the last call. */
void slab_release_idle_spares(void);
/* Once a turn: a slice of what large blocks that were given back give back to the kernel. True if
 * there is more. */
bool slab_step(void);
/* Did a block become free since the last call? Then parked clients may find room. */
bool slab_was_given(void);

#endif
