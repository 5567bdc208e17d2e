#include "column.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/search/vector/index.h"

#define MAPPED_BYTES_MIN ((size_t)256 << 10)
#define PAGE_BYTES_MAX ((size_t)64 << 10)
#define HUGE_PAGE_BYTES ((size_t)2 << 20)
/* A smaller column ends in small pages, so that rounding wastes at most 3 %. */
#define ROUNDED_BYTES_MIN (32 * HUGE_PAGE_BYTES)

static atomic_size_t mapped_bytes;

size_t vector_mapped_bytes(void)
{
	return mapped_bytes;
}

static size_t round_up(size_t n, size_t unit)
{
	return (n + unit - 1) / unit * unit;
}

static void *check_mapping(void *p, size_t bytes)
{
	if (p == MAP_FAILED)
		fatal(EX_OSERR, "out of memory: cannot map %zu bytes for a vector index: %s", bytes,
		      strerror(errno));
	return p;
}

/* Returns a mapping at a multiple of the huge page size, so that huge pages move there whole. */
static void *map_aligned(size_t bytes, int protection)
{
	char *p = check_mapping(mmap(NULL, bytes + HUGE_PAGE_BYTES, protection,
				     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
				bytes);
	size_t head = round_up((uintptr_t)p, HUGE_PAGE_BYTES) - (uintptr_t)p;
	if (head)
		munmap(p, head);
	munmap(p + head + bytes, HUGE_PAGE_BYTES - head);
	return p + head;
}

static void *remap(const struct column *c, size_t bytes)
{
	if (bytes < c->bytes) {
		munmap((char *)c->data + bytes, c->bytes - bytes);
		return c->data;
	}
	/* Small pages at the end are copied once there is space for a huge page in their place. */
	size_t tail = bytes / HUGE_PAGE_BYTES > c->bytes / HUGE_PAGE_BYTES
			      ? c->bytes % HUGE_PAGE_BYTES
			      : 0;
	size_t moved = c->bytes - tail;
	char *from = c->data, *to = map_aligned(bytes, PROT_NONE);
	check_mapping(mremap(from, moved, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, to), bytes);
	if (tail) {
		memcpy(to + moved, from + moved, tail);
		munmap(from + moved, tail);
	}
	return to;
}

static void *copy(const struct column *c, size_t bytes)
{
	void *to = NULL;
	if (bytes)
		to = bytes < MAPPED_BYTES_MIN ? mem_alloc(bytes)
					      : map_aligned(bytes, PROT_READ | PROT_WRITE);
	if (bytes >= HUGE_PAGE_BYTES)
		madvise(to, bytes, MADV_HUGEPAGE);
	if (bytes && c->bytes)
		memcpy(to, c->data, bytes < c->bytes ? bytes : c->bytes);
	if (c->bytes < MAPPED_BYTES_MIN)
		mem_free(c->data);
	else
		munmap(c->data, c->bytes);
	return to;
}

void column_resize(struct column *c, size_t bytes)
{
	if (bytes >= MAPPED_BYTES_MIN)
		bytes = round_up(bytes,
				 bytes < ROUNDED_BYTES_MIN ? PAGE_BYTES_MAX : HUGE_PAGE_BYTES);
	if (bytes == c->bytes)
		return;
	bool was_mapped = c->bytes >= MAPPED_BYTES_MIN, is_mapped = bytes >= MAPPED_BYTES_MIN;
	bool keeps_page_size = (c->bytes >= HUGE_PAGE_BYTES) == (bytes >= HUGE_PAGE_BYTES);
	c->data = was_mapped && is_mapped && keeps_page_size ? remap(c, bytes) : copy(c, bytes);
	mapped_bytes += (is_mapped ? bytes : 0) - (was_mapped ? c->bytes : 0);
	c->bytes = bytes;
}
