/* Private memory of long arguments: pages that exist only once their bytes have arrived. */
#ifndef BULKHEAD_PROXY_MEMORY_BIGMEM_H
#define BULKHEAD_PROXY_MEMORY_BIGMEM_H

#include <stdbool.h>
#include <stddef.h>

/* NULL if there is no address space. */
void *bigmem_take(size_t bytes);

/* The memory is gone at once for its owner. Unmapping much of it takes long, so that happens a
 * slice in each turn. */
void bigmem_give(void *memory, size_t bytes);

/* Once a turn. True if there is more to unmap. */
bool bigmem_step(void);

#endif
