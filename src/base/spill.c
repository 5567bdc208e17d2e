/* The file is mapped once, and a block is a range of it. New blocks go behind the last one: few
 * exist at a time and none for long, so the end soon falls back. The file ends with the last block,
 * which makes a new one all zeros. */
#include "bulkhead/base/spill.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/mem_large.h"
#include "bulkhead/base/panic.h"

enum {
	BLOCKS_MAX = 64,
	ALIGN_BYTES = 64 << 10, /* a multiple of every page size */
	/* An element is in up to four buffers, which must fit between 97 % and 99 %. */
	MEMORY_SHARE = 256,
};

struct block {
	uint64_t offset, bytes;
	bool is_freed; /* but kept */
};

static struct {
	int fd;
	uint8_t *base; /* NULL: there is no file */
	bool is_automatic;
	const void *kept;
	unsigned count;
	struct block blocks[BLOCKS_MAX]; /* by offset */
} spill;

size_t spill_threshold = SIZE_MAX;

/* ---- the file ---- */

static uint64_t end_of_blocks(void)
{
	const struct block *behind = spill.blocks + spill.count;
	return spill.count > 0 ? behind[-1].offset + behind[-1].bytes : 0;
}

static bool write_zeros(uint64_t from, uint64_t to)
{
	static uint8_t zeros[ALIGN_BYTES];
	while (from < to && pwrite(spill.fd, zeros, sizeof(zeros), (off_t)from) == sizeof(zeros))
		from += sizeof(zeros);
	return from >= to;
}

static bool cut_file(void)
{
	return ftruncate(spill.fd, (off_t)end_of_blocks()) == 0;
}

/* The space is allocated now, because a store into a hole raises SIGBUS on a full disk. */
static bool extend_file(uint64_t bytes)
{
	const uint64_t end = end_of_blocks();
	if (bytes > SPILL_FILE_BYTES_MAX - end || !cut_file())
		return false;
	if (fallocate(spill.fd, 0, (off_t)end, (off_t)bytes) == 0 ||
	    (errno == EOPNOTSUPP && write_zeros(end, end + bytes)))
		return true;
	(void)cut_file();
	return false;
}

/* Returns the space of a range that no block has any more. */
static void discard(uint64_t offset, uint64_t bytes)
{
	if (offset >= end_of_blocks())
		(void)cut_file();
	else
		(void)madvise(spill.base + offset, bytes, MADV_REMOVE);
}

/* ---- blocks ---- */

static void install(void);

static struct block *find(const void *p)
{
	struct block *b = spill.blocks;
	while (b < spill.blocks + spill.count && spill.base + b->offset != p)
		b++;
	BH_ASSERT(b < spill.blocks + spill.count);
	return b;
}

static void *block_alloc(size_t n)
{
	const struct block b = { .offset = end_of_blocks(), .bytes = roundup(n, ALIGN_BYTES) };
	if (spill.base == NULL || spill.count == BLOCKS_MAX || b.bytes < n || !extend_file(b.bytes))
		return NULL;
	spill.blocks[spill.count++] = b;
	install();
	return spill.base + b.offset;
}

static size_t block_size(const void *p)
{
	return spill_has(p) ? find(p)->bytes : 0;
}

static void block_release(void *p)
{
	struct block *b = find(p);
	const struct block gone = *b;
	b->is_freed = true;
	if (p == spill.kept)
		return;
	spill.count--;
	memmove(b, b + 1, (size_t)(spill.blocks + spill.count - b) * sizeof(*b));
	discard(gone.offset, gone.bytes);
	install();
}

static bool resize_in_place(struct block *b, size_t n)
{
	const uint64_t old = b->bytes, bytes = roundup(n, ALIGN_BYTES);
	if (bytes > old && (b != &spill.blocks[spill.count - 1] || !extend_file(bytes - old)))
		return false;
	b->bytes = bytes;
	if (bytes < old)
		discard(b->offset + bytes, old - bytes);
	return true;
}

static void *block_resize(void *p, size_t n)
{
	const bool stays = n > SPILL_BYTES_MIN;
	if (stays && resize_in_place(find(p), n))
		return p;
	void *moved = stays ? block_alloc(n) : NULL;
	if (moved == NULL)
		moved = mem_alloc(n);
	memcpy(moved, p, MIN(n, block_size(p)));
	block_release(p);
	return moved;
}

/* The allocator is installed only while it is needed, since it costs each mem_free() a call. */
static void install(void)
{
	static struct mem_large allocator = { .alloc = block_alloc,
					      .size = block_size,
					      .resize = block_resize,
					      .release = block_release };
	const bool takes_blocks = spill.is_automatic && spill_threshold < SIZE_MAX;
	allocator.bytes_min = takes_blocks ? 2 * spill_threshold + 1 : SIZE_MAX;
	mem_use_large(takes_blocks || spill.count > 0 ? &allocator : NULL);
}

/* ---- the interface ---- */

bool spill_file_covers(int fd, struct spill_range range)
{
	struct stat st;
	return range.bytes == 0 ||
	       (fstat(fd, &st) == 0 && (uint64_t)st.st_size >= range.offset + range.bytes);
}

uint8_t *spill_map(int fd, bool is_writable)
{
	void *base = mmap(NULL, SPILL_FILE_BYTES_MAX, PROT_READ | (is_writable ? PROT_WRITE : 0),
			  MAP_SHARED, fd, 0);
	if (base == MAP_FAILED)
		return NULL;
	(void)madvise(base, SPILL_FILE_BYTES_MAX, MADV_DONTDUMP);
	return base;
}

const uint8_t *spill_open(int fd, uint64_t kept_offset, uint64_t kept_bytes)
{
	struct stat st;
	BH_ASSERT(spill.base == NULL);
	spill.base = spill_map(fd, true);
	if (spill.base == NULL) {
		close(fd);
		return NULL;
	}
	spill.fd = fd;
	if (kept_bytes > 0) {
		spill.blocks[spill.count++] =
			(struct block){ kept_offset, roundup(kept_bytes, ALIGN_BYTES), true };
		spill.kept = spill.base + kept_offset;
	}
	if (fstat(fd, &st) == 0 && (uint64_t)st.st_size > end_of_blocks())
		(void)cut_file();
	install();
	return spill.base;
}

void spill_set_node_memory(uint64_t bytes)
{
	spill_threshold = bytes != 0 ? MAX(bytes / MEMORY_SHARE, SPILL_BYTES_MIN) : SIZE_MAX;
}

bool spill_reserve(struct buf *b, size_t n)
{
	const size_t cap = MAX(b->len + b->len / 2 + n, SPILL_BYTES_MIN + 1);
	if (spill_has(b->data) && n <= b->cap - b->len)
		return true;
	if (!spill_has(b->data) || !resize_in_place(find(b->data), cap)) {
		char *moved = block_alloc(cap);
		if (moved == NULL)
			return false;
		if (b->len > 0)
			memcpy(moved, b->data, b->len);
		mem_free(b->data);
		b->data = moved;
	}
	b->cap = cap;
	return true;
}

bool spill_set_automatic(bool is_on)
{
	const bool was_on = spill.is_automatic;
	spill.is_automatic = is_on;
	if (spill.base != NULL && is_on != was_on)
		install();
	return was_on;
}

bool spill_is_in_use(void)
{
	return spill.count > 0;
}

bool spill_has(const void *p)
{
	return spill.base != NULL && (uintptr_t)p - (uintptr_t)spill.base < SPILL_FILE_BYTES_MAX;
}

void spill_keep(const void *block)
{
	void *before = (void *)(uintptr_t)spill.kept;
	spill.kept = block;
	if (before != NULL && before != block && find(before)->is_freed)
		block_release(before);
}
