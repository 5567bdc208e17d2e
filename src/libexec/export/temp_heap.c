/* Maps each large heap block from a temporary file. A WAL frame, a single effect and the RDB
 * encoding of a value are each one buffer, and can be as large as the dataset. Few exist at a time,
 * and they are read and written in sequence. */
#include <sys/mman.h>
#include <sys/param.h>
#include <sysexits.h>

#include "bulkhead/base/mem_large.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "export-local.h"

enum {
	ORDINARY_BYTES = 2 << 20, /* the capacity of the readers' buffers */
	MEMORY_SHARE = 8,
};

static struct {
	void *base; /* NULL: unused */
	size_t bytes;
} blocks[TEMP_HEAP_BLOCKS];

/* Returns the block's index, or TEMP_HEAP_BLOCKS. */
static unsigned find(const void *base)
{
	unsigned i = 0;
	while (i < TEMP_HEAP_BLOCKS && blocks[i].base != base)
		i++;
	return i;
}

static void *block_alloc(size_t n)
{
	const unsigned i = find(NULL);
	if (i == TEMP_HEAP_BLOCKS)
		return NULL;
	if (n > temp_room())
		temp_exhausted();
	blocks[i].base = temp_map(TEMP_HEAP + i, 0, n);
	blocks[i].bytes = n;
	return blocks[i].base;
}

static size_t block_size(const void *p)
{
	const unsigned i = find(p);
	return i < TEMP_HEAP_BLOCKS ? blocks[i].bytes : 0;
}

static void *block_resize(void *p, size_t n)
{
	const unsigned i = find(p);
	BH_ASSERT(i < TEMP_HEAP_BLOCKS);
	if (n > blocks[i].bytes && n - blocks[i].bytes > temp_room())
		temp_exhausted();
	temp_resize(TEMP_HEAP + i, n);
	blocks[i].base = mremap(p, blocks[i].bytes, n, MREMAP_MAYMOVE);
	if (blocks[i].base == MAP_FAILED)
		fatal(EX_OSERR, "cannot map a temporary file: %m");
	blocks[i].bytes = n;
	return blocks[i].base;
}

static void block_release(void *p)
{
	const unsigned i = find(p);
	BH_ASSERT(i < TEMP_HEAP_BLOCKS);
	region_unmap(p, blocks[i].bytes);
	temp_resize(TEMP_HEAP + i, 0);
	blocks[i].base = NULL;
}

void temp_heap_install(uint64_t memory)
{
	static struct mem_large allocator = { .alloc = block_alloc,
					      .size = block_size,
					      .resize = block_resize,
					      .release = block_release };
	allocator.bytes_min = MAX(memory / MEMORY_SHARE, ORDINARY_BYTES) + 1;
	mem_use_large(&allocator);
}
