/* Memory for large arguments: the sparse tail of this proxy's request segment, readable by every
 * worker.
 *
 * A binary buddy allocator over 4 KiB pages whose bookkeeping is private. A block is used from
 * the moment its bytes are read off the socket until the last shard concerned has answered.
 *
 * Page faults cost five times as much as receiving an argument, so blocks keep their memory for the
 * next one. Free blocks of up to 64 KiB keep it until the node's memory is tight. Blocks of up to
 * 32 MiB become spares, within a limit and while they are asked for. All others give their memory
 * back to the kernel before they are free, the largest a slice in each turn.
 */
#include <sys/mman.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"
#include "memory/memory.h"

enum {
	PAGE_SHIFT = 12,
	ORDERS = 25,
	WARM_ORDER = 4,
	SLICE_ORDER = 11, /* larger blocks leave in slices of this size, 8 MiB */
	SPARE_ORDER = 13,
	LEAVING_SPARE = 0x80, /* beside the order of a leaving block: it is not counted as used */
	MARK_FREE = 0x80,
	MARK_USED = 0x40,
	MARK_ORDER = 0x3f
};

_Static_assert(1 << (SPARE_ORDER + PAGE_SHIFT) == SLAB_SPARE_BLOCK_MAX, "one limit");

/* Per page: a mark on the first page of a block, and the links of free blocks' lists. Page 0 is
 * never given out, so 0 ends a list and unit 0 means "no block". */
static struct {
	uint8_t *base;
	uint32_t pages;
	uint64_t used;
	uint64_t asked_pages; /* of spares and blocks in use, which have theirs in `next` */
	uint64_t peak_pages;  /* the most of them since the last trim */
	bool was_given;
	uint8_t *mark;
	uint32_t *next, *prev;
	uint32_t free[ORDERS];
	/* Blocks that give their memory back, linked by `next`, with their order in `prev`. */
	uint32_t leaving_first, leaving_last;
	uint32_t left_pages; /* of the first */
	struct {
		uint32_t first; /* linked by `prev` */
		uint32_t count;
		uint32_t fewest; /* since slab_release_idle_spares() */
	} spares[SPARE_ORDER + 1];
	uint64_t spare_pages, spare_pages_max;
} slab;

static void free_push(uint32_t page, unsigned order)
{
	uint32_t first = slab.free[order];
	slab.mark[page] = (uint8_t)(MARK_FREE | order);
	slab.next[page] = first;
	slab.prev[page] = 0;
	if (first)
		slab.prev[first] = page;
	slab.free[order] = page;
}

static void free_remove(uint32_t page, unsigned order)
{
	uint32_t next = slab.next[page], prev = slab.prev[page];
	if (prev)
		slab.next[prev] = next;
	else
		slab.free[order] = next;
	if (next)
		slab.prev[next] = prev;
	slab.mark[page] = 0;
}

/* Not from the heap: most of it is never touched, and used_memory would count it. */
static void *table_create(uint64_t bytes)
{
	void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
		       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (p == MAP_FAILED)
		fatal(EX_OSERR, "cannot map the slab tables: %m");
	return p;
}

void slab_init(uint8_t *base, uint64_t bytes)
{
	uint64_t pages = bytes >> PAGE_SHIFT;
	BH_ASSERT(pages > 1 && pages <= UINT32_MAX);
	slab.base = base;
	slab.pages = (uint32_t)pages;
	slab.mark = table_create(pages * sizeof(*slab.mark));
	slab.next = table_create(pages * sizeof(*slab.next));
	slab.prev = table_create(pages * sizeof(*slab.prev));
	/* The largest aligned blocks that fill [1, pages). */
	uint32_t page = 1;
	while (page < slab.pages) {
		unsigned order = (unsigned)__builtin_ctz(page);
		while (order >= ORDERS || (uint64_t)page + (1u << order) > slab.pages)
			order--;
		free_push(page, order);
		page += 1u << order;
	}
}

static uint64_t pages_for(uint64_t bytes)
{
	return (bytes + (1u << PAGE_SHIFT) - 1) >> PAGE_SHIFT;
}

static unsigned order_for(uint64_t bytes)
{
	uint64_t pages = pages_for(bytes);
	unsigned order = 0;
	while (order < ORDERS && ((uint64_t)1 << order) < pages)
		order++;
	return order;
}

uint64_t slab_block_bytes(uint64_t bytes)
{
	return (uint64_t)1 << (order_for(bytes) + PAGE_SHIFT);
}

static void punch(uint32_t page, unsigned order)
{
	(void)region_punch(slab.base, (uint64_t)page << PAGE_SHIFT,
			   (uint64_t)1 << (order + PAGE_SHIFT));
}

/* Neighbours are merged, so there are few free blocks, most of them large and long empty. */
void slab_trim(void)
{
	slab.peak_pages = slab.asked_pages;
	for (unsigned order = 0; order < ORDERS; order++) {
		for (uint32_t page = slab.free[order]; page; page = slab.next[page])
			punch(page, order);
	}
}

/* The block, whose mark is 0, becomes free. */
static void make_free(uint32_t page, unsigned order)
{
	while (order + 1 < ORDERS) {
		uint32_t buddy = page ^ (1u << order);
		if (buddy == 0 || buddy >= slab.pages || slab.mark[buddy] != (MARK_FREE | order))
			break;
		free_remove(buddy, order);
		page &= ~(1u << order);
		order++;
	}
	free_push(page, order);
}

static void count_given(unsigned order)
{
	slab.used -= (uint64_t)1 << (order + PAGE_SHIFT);
	proxy_stats()->slab_bytes_used = slab.used;
	slab.was_given = true;
}

/* Returns the first page of a block, or 0. */
static uint32_t take_free(unsigned want)
{
	unsigned order = want;
	while (order < ORDERS && !slab.free[order])
		order++;
	if (order >= ORDERS)
		return 0;
	uint32_t page = slab.free[order];
	free_remove(page, order);
	while (order > want) {
		order--;
		free_push(page + (1u << order), order);
	}
	slab.next[page] = 0;
	return page;
}

static uint32_t take_spare(unsigned order)
{
	uint32_t page = order <= SPARE_ORDER ? slab.spares[order].first : 0;
	if (!page)
		return 0;
	slab.spares[order].first = slab.prev[page];
	if (--slab.spares[order].count < slab.spares[order].fewest)
		slab.spares[order].fewest = slab.spares[order].count;
	slab.spare_pages -= slab.next[page];
	return page;
}

static void leave(uint32_t page, unsigned order_and_flag)
{
	slab.asked_pages -= slab.next[page];
	slab.next[page] = 0;
	slab.prev[page] = order_and_flag;
	if (slab.leaving_first)
		slab.next[slab.leaving_last] = page;
	else
		slab.leaving_first = page;
	slab.leaving_last = page;
}

static void release(uint32_t page, unsigned order)
{
	slab.asked_pages -= slab.next[page];
	if (order > WARM_ORDER)
		punch(page, order);
	make_free(page, order);
}

/* At once, for their addresses or their memory are needed. */
static void release_spares(void)
{
	for (unsigned order = 0; order <= SPARE_ORDER; order++) {
		while (slab.spares[order].first)
			release(take_spare(order), order);
	}
}

void slab_limit_spares(uint64_t bytes)
{
	slab.spare_pages_max = bytes >> PAGE_SHIFT;
	if (slab.spare_pages > slab.spare_pages_max)
		release_spares();
}

void slab_release_idle_spares(void)
{
	for (unsigned order = 0; order <= SPARE_ORDER; order++) {
		while (slab.spares[order].fewest > 0) {
			slab.spares[order].fewest--;
			leave(take_spare(order), order | LEAVING_SPARE);
		}
		slab.spares[order].fewest = slab.spares[order].count;
	}
}

uint32_t slab_take(uint64_t bytes)
{
	unsigned order = order_for(bytes);
	uint32_t page = take_spare(order), pages = (uint32_t)pages_for(bytes);
	if (!page)
		page = take_free(order);
	if (!page && slab.spare_pages > 0) {
		release_spares();
		page = take_free(order);
	}
	if (!page)
		return 0;
	slab.mark[page] = (uint8_t)(MARK_USED | order);
	if (pages > slab.next[page]) {
		slab.asked_pages += pages - slab.next[page];
		slab.next[page] = pages;
	}
	if (slab.asked_pages > slab.peak_pages)
		slab.peak_pages = slab.asked_pages;
	slab.used += (uint64_t)1 << (order + PAGE_SHIFT);
	struct proxy_stats *st = proxy_stats();
	st->slab_bytes_used = slab.used;
	if (slab.used > st->slab_bytes_peak)
		st->slab_bytes_peak = slab.used;
	return page * ((1u << PAGE_SHIFT) / SLAB_UNIT);
}

bool slab_step(void)
{
	uint32_t page = slab.leaving_first;
	if (!page)
		return false;
	unsigned order = slab.prev[page] & MARK_ORDER;
	unsigned slice_order = order < SLICE_ORDER ? order : SLICE_ORDER;
	punch(page + slab.left_pages, slice_order);
	slab.left_pages += 1u << slice_order;
	if (slab.left_pages == 1u << order) {
		slab.leaving_first = slab.next[page];
		slab.left_pages = 0;
		if (slab.prev[page] & LEAVING_SPARE)
			slab.was_given = true;
		else
			count_given(order);
		make_free(page, order);
	}
	return slab.leaving_first != 0;
}

void slab_give(uint32_t unit)
{
	uint32_t page = unit / ((1u << PAGE_SHIFT) / SLAB_UNIT);
	BH_ASSERT(page < slab.pages && slab.mark[page] & MARK_USED);
	unsigned order = slab.mark[page] & MARK_ORDER;
	slab.mark[page] = 0;
	bool is_kept = order > WARM_ORDER && order <= SPARE_ORDER &&
		       slab.spare_pages + slab.next[page] <= slab.spare_pages_max;
	if (!is_kept && order > SLICE_ORDER) {
		leave(page, order);
		return;
	}
	count_given(order);
	if (!is_kept) {
		release(page, order);
		return;
	}
	slab.spare_pages += slab.next[page];
	slab.prev[page] = slab.spares[order].first;
	slab.spares[order].first = page;
	slab.spares[order].count++;
}

bool slab_was_given(void)
{
	bool was = slab.was_given;
	slab.was_given = false;
	return was;
}

uint64_t slab_bytes_at(uint32_t unit)
{
	const uint32_t page = unit / ((1u << PAGE_SHIFT) / SLAB_UNIT);
	return (uint64_t)1 << ((slab.mark[page] & MARK_ORDER) + PAGE_SHIFT);
}

void *slab_at(uint32_t unit)
{
	return slab.base + (uint64_t)unit * SLAB_UNIT;
}

uint32_t slab_unit_of(const void *ptr)
{
	uintptr_t p = (uintptr_t)ptr, base = (uintptr_t)slab.base;
	if (p < base || p - base >= (uint64_t)slab.pages << PAGE_SHIFT ||
	    (p - base) % (1u << PAGE_SHIFT))
		return 0;
	uint32_t page = (uint32_t)((p - base) >> PAGE_SHIFT);
	return slab.mark[page] & MARK_USED ? page * ((1u << PAGE_SHIFT) / SLAB_UNIT) : 0;
}

uint64_t slab_used(void)
{
	return slab.used;
}

uint64_t slab_asked_bytes(void)
{
	return slab.asked_pages << PAGE_SHIFT;
}

uint64_t slab_freed_bytes(void)
{
	return (slab.peak_pages - slab.asked_pages) << PAGE_SHIFT;
}

uint64_t slab_touched_bytes(uint64_t bytes)
{
	return pages_for(bytes) << PAGE_SHIFT;
}
