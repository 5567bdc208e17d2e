/* The allocator's own tables, as they lie in the arena, and the functions its files share.
 *
 *   0        struct arena_heap: header, lists of chunks
 *   4 KiB    chunk table: 64 bytes per chunk of the segment
 *   …        bitmap table: 512 bytes per chunk, one bit per block, 1 = allocated
 *   …        residency table: 1 byte per chunk
 *   …        chunks
 *
 * The tables are as long as the segment needs at its full size, and sparse like everything else.
 * The chunks of the header and the tables are one run of kind CHUNK_TABLES at the beginning.
 *
 * Everything is [tx], except the residency table and brk. Those two tell about the machine's
 * memory, which a rollback does not restore: they only ever claim too much, are raised before the
 * memory is used, and lowered by arena_maintain() after it was given back.
 */
#ifndef BULKHEAD_STORE_ARENA_ARENA_LOCAL_H
#define BULKHEAD_STORE_ARENA_ARENA_LOCAL_H

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"

#if defined(__SANITIZE_ADDRESS__)
#define ARENA_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define ARENA_ASAN 1
#endif
#endif

#ifdef ARENA_ASAN
#include <sanitizer/asan_interface.h>
#define ARENA_POISON(p, n) __asan_poison_memory_region((p), (n))
#define ARENA_UNPOISON(p, n) __asan_unpoison_memory_region((p), (n))
/* Unusable end of every block, so that an overrun does not reach the next one. */
#define ARENA_REDZONE 16u
#else
#define ARENA_POISON(p, n) ((void)0)
#define ARENA_UNPOISON(p, n) ((void)0)
#define ARENA_REDZONE 0u
#endif

#if defined(ARENA_ASAN) || defined(BH_UNDO_CHECK)
#define ARENA_TRACKS_FRESH 1
#endif

enum {
	ARENA_PAGE_BYTES = 4096,
	ARENA_CHUNK_SHIFT = 16,
	ARENA_CHUNK_PAGES = ARENA_CHUNK_BYTES / ARENA_PAGE_BYTES,
	ARENA_GRAIN = 8, /* alignment */
	ARENA_BLOCK_MIN = 16,
	ARENA_CLASSES = 65,
	ARENA_BITMAP_WORDS = ARENA_CHUNK_BYTES / ARENA_BLOCK_MIN / 64,
	ARENA_BINS = 96,
};
_Static_assert(1u << ARENA_CHUNK_SHIFT == ARENA_CHUNK_BYTES, "shift");
_Static_assert(ARENA_BITMAP_WORDS == 64, "one summary bit per word in a uint64_t");

enum chunk_kind {
	CHUNK_INNER = 0, /* inside a run, or at and after `end` */
	CHUNK_TAIL,      /* last of a run of two and more; `run` is the index of its head */
	CHUNK_TABLES,    /* head of the header's and tables' run */
	CHUNK_SMALL,     /* blocks of one class; always a run of one */
	CHUNK_LARGE,     /* head of a large block */
	CHUNK_WARM,      /* head of a free run whose pages may be resident */
	CHUNK_COLD,      /* head of a free run without resident pages */
};

struct chunk {
	uint8_t kind;
	uint8_t class;  /* CHUNK_SMALL */
	uint16_t epoch; /* CHUNK_SMALL: hot.epoch when it last joined the list of its class */
	uint32_t run;   /* of a head: chunks in the run */
	/* list of a size class (CHUNK_SMALL that is not full) or of a bin (free); 0 ends */
	uint32_t prev, next;
	uint64_t full_words; /* CHUNK_SMALL: bitmap words without a free block */
	uint64_t used_words; /* CHUNK_SMALL: bitmap words with an allocated block */
	uint64_t pages;      /* CHUNK_LARGE: pages of the block */
	uint64_t reserved[3];
};
_Static_assert(sizeof(struct chunk) == 64, "one cache line per chunk");

struct chunk_list {
	uint32_t head, tail;
};

/* Free runs of one temperature by length. */
struct chunk_bins {
	uint64_t occupied[(ARENA_BINS + 63) / 64];
	uint32_t head[ARENA_BINS];
};

/* What nearly every transaction changes: saved once per transaction as a whole. */
struct arena_hot {
	uint64_t used;        /* usable bytes of all blocks */
	uint64_t large_pages; /* in large blocks */
	uint64_t slack;       /* see arena_slack_bytes() */
	uint32_t small_chunks;
	uint32_t warm_chunks;
	uint32_t end;   /* chunks from here on were never part of a run, or no longer are */
	uint32_t epoch; /* counts defragmentation passes */
};

struct arena_heap {
	struct arena pub;
	uint64_t unwritten_bytes; /* [tx] */
	_Alignas(64) struct arena_hot hot;
	uint32_t chunk_count;                     /* of the whole segment */
	uint32_t table_chunks;                    /* header and tables */
	uint64_t bitmap_offset;                   /* of the bitmap table in the segment */
	uint64_t resident_offset;                 /* of the residency table */
	struct chunk_list partial[ARENA_CLASSES]; /* chunks with a free block */
	struct chunk_bins warm, cold;
};
#define ARENA_CHUNK_TABLE_OFFSET 4096u
_Static_assert(sizeof(struct arena_heap) <= ARENA_CHUNK_TABLE_OFFSET, "header area");

/* A block size. */
struct size_class {
	uint16_t bytes;
	uint16_t blocks;  /* per chunk */
	uint32_t inverse; /* offset * inverse >> 32 is offset / bytes for every offset in a chunk */
	uint64_t last_full; /* the last bitmap word in use, all its blocks allocated */
	uint32_t words;     /* bitmap words in use */
	uint32_t pad0;
};
extern const struct size_class arena_class[ARENA_CLASSES];
/* Index: size in grains, rounded up. */
extern const uint8_t arena_class_of[ARENA_SMALL_MAX / ARENA_GRAIN + 1];

static inline unsigned class_for(size_t bytes)
{
	return arena_class_of[(bytes + ARENA_GRAIN - 1) / ARENA_GRAIN];
}

static inline struct arena_heap *heap_of(const struct shard *sh)
{
	return (struct arena_heap *)sh->arena;
}

static inline struct chunk *chunk_at(struct arena_heap *h, uint32_t index)
{
	return (struct chunk *)((uint8_t *)h + ARENA_CHUNK_TABLE_OFFSET) + index;
}

static inline uint64_t *bitmap_of(struct arena_heap *h, uint32_t index)
{
	return (uint64_t *)((uint8_t *)h + h->bitmap_offset) + (size_t)index * ARENA_BITMAP_WORDS;
}

/* First pages of the chunk that may be resident, 0 … ARENA_CHUNK_PAGES. */
static inline uint8_t *resident_of(struct arena_heap *h, uint32_t index)
{
	return (uint8_t *)h + h->resident_offset + index;
}

static inline uint8_t *chunk_memory(struct arena_heap *h, uint32_t index)
{
	return (uint8_t *)h + ((uint64_t)index << ARENA_CHUNK_SHIFT);
}

/* Index of the chunk that holds `ptr`; UINT32_MAX if it is no chunk with blocks. */
static inline uint32_t chunk_of(const struct arena_heap *h, const void *ptr)
{
	uint64_t index = ((uintptr_t)ptr - (uintptr_t)h) >> ARENA_CHUNK_SHIFT;
	return index < h->hot.end ? (uint32_t)index : UINT32_MAX;
}

/* Called before every change of h->hot. */
static inline void touch_hot(struct shard *sh)
{
	if (sh->arena_tx_header == sh->tx.id)
		return;
	tx_touch(sh, &heap_of(sh)->hot, sizeof(struct arena_hot));
	sh->arena_tx_header = sh->tx.id;
}

/* kind, class, run, prev, next */
static inline void touch_links(struct shard *sh, struct chunk *c)
{
	tx_touch(sh, c, offsetof(struct chunk, full_words));
}

/* --- arena_chunks.c: runs of chunks
 * ------------------------------------------------------------ */

/* Takes a run of n chunks, warm before cold before new, and marks it as `kind`, not in any list.
 * Panics when the address space is exhausted. */
uint32_t chunks_take(struct shard *sh, uint32_t n, enum chunk_kind kind);
/* A chunk of which at most `pages` pages are resident: a warm one, if one is found soon, or a cold
 * one. 0 if there is none. */
uint32_t chunks_take_fitting(struct shard *sh, unsigned pages, enum chunk_kind kind);
/* chunks_take() without warm runs; 0 if the address space is exhausted. */
uint32_t chunks_take_cold(struct shard *sh, uint32_t n, enum chunk_kind kind);
/* Frees a run that chunks_take() gave. */
void chunks_give(struct shard *sh, uint32_t first);
/* Makes the run `first` n chunks longer if the ones behind it are free. */
bool chunks_extend(struct shard *sh, uint32_t first, uint32_t n);
/* The last n chunks of the warm run `first`, whose pages were just given back, become cold. */
void chunks_cool(struct shard *sh, uint32_t first, uint32_t n);
/* Head of a warm run among the longest, 0 if there is none. */
uint32_t chunks_longest_warm(struct arena_heap *h);
/* A number of contiguous chunks that can surely be had. */
uint64_t chunks_room(struct arena_heap *h);
unsigned chunks_bin(uint32_t n);
/* The first `pages` pages of the run are about to be used; those among the first `pages_now`
 * that are not resident are made so in one go. */
void chunks_use(struct arena_heap *h, uint32_t first, uint64_t pages, uint64_t pages_now);
/* Gives back what is resident behind the first `pages` pages of the run, in the chunk where they
 * end. */
void chunks_drop_tail(struct arena_heap *h, uint32_t first, uint64_t pages);

/* --- arena_small.c, arena_large.c: blocks
 * ------------------------------------------------------- */

void *small_alloc(struct shard *sh, unsigned class);
void small_release(struct shard *sh, uint32_t index, void *block);
/* The empty chunks that classes keep for their next block go back to the runs. */
void small_give_empty(struct shard *sh);
/* Limits arena_should_move() to the chunks that have a free block now. A chunk that gets one later
 * cannot be emptied, because the pass has left some of its blocks behind. */
void small_begin_pass(struct shard *sh);
/* Number of the block at `ptr` in a chunk of this class, or -1 if no block begins there. */
int small_block_number(const struct size_class *class, const void *ptr);

void *large_alloc(struct shard *sh, uint64_t bytes);
void large_release(struct shard *sh, uint32_t index, void *block);
bool large_grow(struct shard *sh, uint32_t index, uint64_t bytes);

/* --- called by tx.c
 * ----------------------------------------------------------------------------- */

/* Hand one block, or those of tx.freed, back, in the open transaction. */
void arena_release(struct shard *sh, void *block);
void arena_apply_frees(struct shard *sh);
/* Images are restored, the records still there: pages that what was undone had made resident in
 * cold chunks go back to the kernel. The arguments are undo_len and fresh_count before it. */
void arena_rolled_back(struct shard *sh, uint64_t undo_from, size_t fresh_from);
/* Marks all free memory for AddressSanitizer, after a successor took over. */
void arena_poison_free(struct shard *sh);

#endif
