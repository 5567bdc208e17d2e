/* The allocator of the Lua states. Worker only. */
#ifndef BULKHEAD_SCRIPT_BLOCKS_H
#define BULKHEAD_SCRIPT_BLOCKS_H

#include <stddef.h>

/* Like mem_realloc(). `old_size` is that of the block's last request, or 0 for NULL. With `size` 0
 * it frees the block and returns NULL. */
void *blocks_resize(void *block, size_t old_size, size_t size);
/* Frees the blocks that are kept for reuse. */
void blocks_trim(void);

#endif
