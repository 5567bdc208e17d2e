/* Scripts make many small strings and tables, which the collector frees in bursts that overflow
 * malloc's own cache. Lua tells the size of what it frees, so a list per size keeps them for reuse.
 *
 * Invariant: a small block has all the bytes of its size class.
 */
#include "blocks.h"

#include <string.h>

#include "bulkhead/base/mem.h"

enum { CLASS_BYTES = 16, CLASSES = 17, SMALL_MAX = CLASS_BYTES * (CLASSES - 1) };
#ifdef __SANITIZE_ADDRESS__
enum { KEPT_BYTES_MAX = 0 }; /* the sanitizer must see every free */
#else
enum { KEPT_BYTES_MAX = 256 << 10 };
#endif

struct free_block {
	struct free_block *next;
};

static struct free_block *kept[CLASSES];
static size_t kept_bytes;

static size_t class_of(size_t size)
{
	return (size + CLASS_BYTES - 1) / CLASS_BYTES;
}

static void *take(size_t size)
{
	if (size > SMALL_MAX)
		return mem_alloc(size);
	const size_t number = class_of(size);
	struct free_block *block = kept[number];
	if (block == NULL)
		return mem_alloc(number * CLASS_BYTES);
	kept[number] = block->next;
	kept_bytes -= number * CLASS_BYTES;
	return block;
}

static void give(struct free_block *block, size_t size)
{
	const size_t number = class_of(size);
	if (size > SMALL_MAX || kept_bytes + number * CLASS_BYTES > KEPT_BYTES_MAX) {
		mem_free(block);
		return;
	}
	block->next = kept[number];
	kept[number] = block;
	kept_bytes += number * CLASS_BYTES;
}

__attribute__((noinline)) static void *move(void *block, size_t old_size, size_t size)
{
	if (old_size > SMALL_MAX && size > SMALL_MAX)
		return mem_realloc(block, size);
	if (class_of(old_size) == class_of(size))
		return block;
	void *moved = take(size);
	memcpy(moved, block, old_size < size ? old_size : size);
	give(block, old_size);
	return moved;
}

void *blocks_resize(void *block, size_t old_size, size_t size)
{
	if (size > 0)
		return block == NULL ? take(size) : move(block, old_size, size);
	if (block != NULL)
		give(block, old_size);
	return NULL;
}

void blocks_trim(void)
{
	for (size_t number = 0; number < CLASSES; number++) {
		while (kept[number] != NULL)
			mem_free(take(number * CLASS_BYTES));
	}
}
