/* Two sets of real segments, as the supervisor makes them: one in which the worker is
 * interrupted, one in which successors try what they find. Between them an image in memory of
 * the tracer's own. */
#include "step.h"

#include <string.h>
#include <sys/mman.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"

enum { PAGE_BYTES = 4096, HEADER_BYTES = (sizeof(struct shardpage) + 4095) & ~4095u };

void segments_create(struct segments *s, const char *name)
{
	s->arena_fd = region_create(name, STEP_ARENA_BYTES);
	s->page_fd = region_create(name, SHARDPAGE_BYTES);
	BH_ASSERT(s->arena_fd >= 0 && s->page_fd >= 0);
	s->arena = region_map(s->arena_fd, 0, STEP_ARENA_BYTES, true);
	s->page = region_map(s->page_fd, 0, SHARDPAGE_BYTES, true);
	BH_ASSERT(s->arena && s->page);
	s->high = 0;
}

static uint64_t arena_len(const struct segments *s)
{
	uint64_t brk =
		atomic_load_explicit(&((const struct arena *)s->arena)->brk, memory_order_acquire);

	return (brk + 4095) & ~UINT64_C(4095);
}

static uint64_t undo_len(const struct segments *s)
{
	return atomic_load_explicit(&((const struct shardpage *)s->page)->undo_len,
				    memory_order_acquire);
}

/* Shared, because between two writes there is often a fork, which would make private pages be
 * copied again. */
static uint8_t *reserve(uint64_t bytes)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			    MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	BH_ASSERT(memory != MAP_FAILED);
	return memory;
}

/* Writes only pages that differ: few do, and a first write to a page is dear. */
static void copy_pages(uint8_t *to, const uint8_t *from, uint64_t len)
{
	for (uint64_t at = 0; at < len; at += PAGE_BYTES) {
		uint64_t n = len - at < PAGE_BYTES ? len - at : PAGE_BYTES;

		if (memcmp(to + at, from + at, n) != 0)
			memcpy(to + at, from + at, n);
	}
}

/* The histograms of unused command numbers, which no program reads or writes. */
enum {
	SPARE_START = offsetof(struct shardpage, stats.latency[COMMAND__COUNT]),
	SPARE_END = offsetof(struct shardpage, stats.latency[BH_COMMANDS_MAX]),
};

static void copy_header(uint8_t *to, const uint8_t *from)
{
	copy_pages(to, from, SPARE_START);
	copy_pages(to + SPARE_END, from + SPARE_END, HEADER_BYTES - SPARE_END);
}

static bool is_header_equal(const uint8_t *a, const uint8_t *b)
{
	return memcmp(a, b, SPARE_START) == 0 &&
	       memcmp(a + SPARE_END, b + SPARE_END, HEADER_BYTES - SPARE_END) == 0;
}

void image_take(struct image *image, struct segments *s)
{
	image->arena_len = arena_len(s);
	image->undo_len = undo_len(s);
	BH_ASSERT(image->arena_len <= STEP_ARENA_BYTES && image->undo_len <= SHARDPAGE_UNDO_BYTES);
	if (!image->arena) {
		image->arena = reserve(STEP_ARENA_BYTES);
		image->undo = reserve(SHARDPAGE_UNDO_BYTES);
		image->page = reserve(HEADER_BYTES);
	}
	copy_pages(image->arena, s->arena, image->arena_len);
	copy_header(image->page, s->page);
	copy_pages(image->undo, s->page + SHARDPAGE_UNDO_OFFSET, image->undo_len);
	if (image->arena_len > s->high)
		s->high = image->arena_len;
}

/* What lies in the undo area behind undo_len means nothing to anybody. */
bool image_update(struct image *image, struct segments *s)
{
	if (arena_len(s) == image->arena_len && undo_len(s) == image->undo_len &&
	    is_header_equal(image->page, s->page) &&
	    memcmp(image->undo, s->page + SHARDPAGE_UNDO_OFFSET, image->undo_len) == 0 &&
	    memcmp(image->arena, s->arena, image->arena_len) == 0)
		return false;
	image_take(image, s);
	return true;
}

void image_restore(const struct image *image, struct segments *s)
{
	uint64_t high = arena_len(s) > s->high ? arena_len(s) : s->high;

	copy_pages(s->arena, image->arena, image->arena_len);
	/* Never used memory is zero, and the allocator may count on it. */
	if (high > image->arena_len)
		BH_ASSERT(region_punch(s->arena, image->arena_len, high - image->arena_len) == 0);
	s->high = image->arena_len;
	copy_header(s->page, image->page);
	copy_pages(s->page + SHARDPAGE_UNDO_OFFSET, image->undo, image->undo_len);
}
