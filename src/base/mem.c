/*
 * The process-private heap: libc's allocator, never out of memory, and counted. The count is what
 * the allocator really gave (malloc_usable_size), so INFO and client limits see slack too.
 */
#include "bulkhead/base/mem.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem_large.h"
#include "bulkhead/base/panic.h"

/* The lengths from which libc maps a block by itself; it accepts no more than the second. */
enum { MMAP_FROM_MIN = 4 << 20, MMAP_FROM_MAX = 32 << 20 };
/* malloc() takes blocks up to this length from a per-thread cache; calloc() does not. */
enum { THREAD_CACHE_BYTES_MAX = 1024 };

static atomic_size_t used_bytes, peak_bytes;
static atomic_size_t recent_peak_bytes; /* since mem_take_idle_bytes(); at most peak_bytes */
static _Thread_local const struct mem_large *large;

/* Two threads at once may miss a peak by what the other adds: it is a hint. */
static void count(size_t added, size_t removed)
{
	size_t before =
		atomic_fetch_add_explicit(&used_bytes, added - removed, memory_order_relaxed);
	size_t now = before + added - removed;
	if (added <= removed ||
	    now <= atomic_load_explicit(&recent_peak_bytes, memory_order_relaxed))
		return;
	atomic_store_explicit(&recent_peak_bytes, now, memory_order_relaxed);
	if (now > atomic_load_explicit(&peak_bytes, memory_order_relaxed))
		atomic_store_explicit(&peak_bytes, now, memory_order_relaxed);
}

_Noreturn static void out_of_memory(size_t n)
{
	fatal(EX_OSERR, "out of memory: cannot allocate %zu bytes (%zu in use)", n, mem_used());
}

void mem_use_large(const struct mem_large *allocator)
{
	large = allocator;
}

static void *alloc_large(size_t n)
{
	return large && n >= large->bytes_min ? large->alloc(n) : NULL;
}

static bool is_large(const void *p)
{
	return large && p && large->size(p) != 0;
}

void mem_free(void *p)
{
	if (!p)
		return; /* often, and counting it would cost a locked instruction */
	if (is_large(p)) {
		large->release(p);
		return;
	}
	count(0, malloc_usable_size(p));
	free(p);
}

void *mem_alloc(size_t n)
{
	void *p = alloc_large(n);

	if (p)
		return p;
	p = malloc(n ? n : 1);
	if (!p)
		out_of_memory(n);
	count(malloc_usable_size(p), 0);
	return p;
}

void *mem_calloc(size_t n, size_t size)
{
	size_t total;
	void *p;

	if (__builtin_mul_overflow(n, size, &total))
		fatal(EX_OSERR, "out of memory: cannot allocate %zu times %zu bytes", n, size);
	if (total <= THREAD_CACHE_BYTES_MAX)
		return memset(mem_alloc(total), 0, total);
	p = alloc_large(total);
	if (p)
		return p;
	p = calloc(1, total);
	if (!p)
		out_of_memory(total);
	count(malloc_usable_size(p), 0);
	return p;
}

void *mem_realloc(void *p, size_t n)
{
	if (is_large(p))
		return large->resize(p, n ? n : 1);
	size_t before = malloc_usable_size(p);
	void *q = alloc_large(n);

	if (q) {
		if (p)
			memcpy(q, p, before < n ? before : n);
		mem_free(p);
		return q;
	}
	q = realloc(p, n ? n : 1);
	if (!q)
		out_of_memory(n);
	count(malloc_usable_size(q), before);
	return q;
}

char *mem_strdup(const char *s)
{
	return mem_memdup(s, strlen(s) + 1);
}

void *mem_memdup(const void *p, size_t n)
{
	void *copy = mem_alloc(n);

	if (n)
		memcpy(copy, p, n);
	return copy;
}

size_t mem_used(void)
{
	return atomic_load_explicit(&used_bytes, memory_order_relaxed);
}

void mem_keep_freed(void)
{
	enum { KEEP_AT_TOP = 256 << 20, GROW_BY = 1 << 20 };
	(void)mallopt(M_MMAP_THRESHOLD, MMAP_FROM_MIN);
	(void)mallopt(M_TRIM_THRESHOLD, KEEP_AT_TOP);
	(void)mallopt(M_TOP_PAD, GROW_BY);
}

void mem_afford(size_t bytes)
{
	static size_t current = MMAP_FROM_MIN;
	size_t from = bytes / 2 < MMAP_FROM_MAX ? bytes / 2 : MMAP_FROM_MAX;

	if (from < MMAP_FROM_MIN)
		from = MMAP_FROM_MIN;
	if (from != current)
		(void)mallopt(M_MMAP_THRESHOLD, (int)from);
	current = from;
}

void mem_map_tables(void)
{
	enum { MAPPED_FROM = 256 << 10 };
	(void)mallopt(M_MMAP_THRESHOLD, MAPPED_FROM);
	(void)mallopt(M_TRIM_THRESHOLD, 2 * MAPPED_FROM);
}

size_t mem_take_idle_bytes(void)
{
	size_t peak = mem_peak();
	size_t needed =
		atomic_exchange_explicit(&recent_peak_bytes, mem_used(), memory_order_relaxed);

	return peak > needed ? peak - needed : 0;
}

size_t mem_peak(void)
{
	return atomic_load_explicit(&peak_bytes, memory_order_relaxed);
}

void mem_trim(void)
{
	(void)malloc_trim(0);
	atomic_store_explicit(&peak_bytes, mem_used(), memory_order_relaxed);
	atomic_store_explicit(&recent_peak_bytes, mem_peak(), memory_order_relaxed);
}
