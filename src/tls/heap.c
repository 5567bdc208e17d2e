/* OpenSSL's heap, in mappings that are excluded from core dumps.
 *
 * OpenSSL's own secure heap is not enough for that: the PEM decoder's buffers and the Montgomery
 * contexts of the RSA primes are ordinary allocations.
 *
 * There are four size classes per power of two, each with a free list. Their memory is reused but
 * not returned to the kernel, so it is bounded by the peak number of connections. A larger block
 * is a mapping of its own.
 *
 * Each thread has a heap, so that an event loop never waits for a lock of a background thread. A
 * block that another thread frees goes back to its owner through a lock-free stack. A thread that
 * has used OpenSSL must therefore not end.
 */
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>

#include "bulkhead/base/panic.h"

#include "tls-local.h"

enum {
	BLOCK_MIN_LOG2 = 6,
	BLOCK_MAX_LOG2 = 15,
	BLOCK_MIN = 1 << BLOCK_MIN_LOG2,
	BLOCK_MAX = 1 << BLOCK_MAX_LOG2,
	CLASSES = 4 * (BLOCK_MAX_LOG2 - BLOCK_MIN_LOG2) + 1,
	CHUNK_BYTES = 1 << 20,
	STACK_WIPE_BYTES = 32 << 10,
};

struct block {
	_Alignas(16) size_t bytes; /* including this header */
	union {
		struct heap *owner;
		struct block *next_free;
	};
};

struct heap {
	struct block *free[CLASSES];
	_Atomic(struct block *) returned; /* by other threads, of any class */
	char *chunk;
	size_t chunk_left;
};

static _Thread_local struct heap heap;
static atomic_size_t used;

static void *map_undumped(size_t bytes)
{
	void *base = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (base == MAP_FAILED)
		return NULL;
	if (madvise(base, bytes, MADV_DONTDUMP) != 0) {
		munmap(base, bytes);
		return NULL;
	}
	return base;
}

static size_t class_of(size_t bytes)
{
	size_t log2;

	if (bytes <= BLOCK_MIN)
		return 0;
	log2 = (size_t)(63 - __builtin_clzl(bytes - 1));
	return 4 * (log2 - BLOCK_MIN_LOG2) + ((bytes - 1) >> (log2 - 2)) % 4 + 1;
}

static size_t class_bytes(size_t index)
{
	return (4 + index % 4) << (index / 4 + BLOCK_MIN_LOG2 - 2);
}

static void give_block(struct block *block)
{
	block->next_free = heap.free[class_of(block->bytes)];
	heap.free[class_of(block->bytes)] = block;
}

static void return_block(struct heap *owner, struct block *block)
{
	block->next_free = atomic_load(&owner->returned);
	while (!atomic_compare_exchange_weak(&owner->returned, &block->next_free, block))
		;
}

static void collect_returned(void)
{
	for (struct block *block = atomic_exchange(&heap.returned, NULL), *next; block;
	     block = next) {
		next = block->next_free;
		give_block(block);
	}
}

static struct block *take_block(size_t index)
{
	struct block *block;

	if (!heap.free[index])
		collect_returned();
	block = heap.free[index];
	if (block) {
		heap.free[index] = block->next_free;
		return block;
	}
	if (heap.chunk_left < class_bytes(index)) {
		char *chunk = map_undumped(CHUNK_BYTES);

		if (!chunk)
			return NULL;
		heap.chunk = chunk;
		heap.chunk_left = CHUNK_BYTES;
	}
	heap.chunk_left -= class_bytes(index);
	return (void *)(heap.chunk + heap.chunk_left);
}

static void *heap_alloc(size_t len, const char *file, int line)
{
	size_t bytes = len + sizeof(struct block);
	struct block *block;

	(void)file;
	(void)line;
	if (bytes < len)
		return NULL;
	block = bytes > BLOCK_MAX ? map_undumped(bytes) : take_block(class_of(bytes));
	if (!block)
		return NULL;
	block->bytes = bytes > BLOCK_MAX ? bytes : class_bytes(class_of(bytes));
	block->owner = &heap;
	atomic_fetch_add_explicit(&used, block->bytes, memory_order_relaxed);
	return block + 1;
}

static void heap_free(void *p, const char *file, int line)
{
	struct block *block;

	(void)file;
	(void)line;
	if (!p)
		return;
	block = (struct block *)p - 1;
	atomic_fetch_sub_explicit(&used, block->bytes, memory_order_relaxed);
	if (block->bytes > BLOCK_MAX)
		munmap(block, block->bytes);
	else if (block->owner == &heap)
		give_block(block);
	else
		return_block(block->owner, block);
}

static void *heap_realloc(void *p, size_t len, const char *file, int line)
{
	size_t capacity;
	void *moved;

	if (!p)
		return heap_alloc(len, file, line);
	if (len == 0) {
		heap_free(p, file, line);
		return NULL;
	}
	capacity = ((struct block *)p - 1)->bytes - sizeof(struct block);
	if (len <= capacity)
		return p;
	moved = heap_alloc(len, file, line);
	if (moved) {
		memcpy(moved, p, capacity);
		heap_free(p, file, line);
	}
	return moved;
}

void tls_heap_install(void)
{
	if (!CRYPTO_set_mem_functions(heap_alloc, heap_realloc, heap_free))
		panic("OpenSSL was used before tls_init()");
}

size_t tls_memory_used(void)
{
	return atomic_load_explicit(&used, memory_order_relaxed);
}

__attribute__((noinline)) void tls_wipe_stack(void)
{
	char below[STACK_WIPE_BYTES];

	explicit_bzero(below, sizeof(below));
}
