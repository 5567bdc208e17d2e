/* The buckets of a dict, for the files of the dict itself and for the direct reader.
 *
 *   0   tag[11]     a byte of each item's hash; 0: the slot is free, and its contents mean nothing
 *   11  is_chained  1 if the last slot holds the next bucket
 *   12  low[11]     bits 3-34 of each item's offset in the arena
 *   56  high        bits 35-38, four bits per slot
 *
 * A chain is kept dense: every bucket but its last is full, and the last has at least two items,
 * because a single one would fit in the slot that names its bucket.
 *
 *   hash bits  63…56 tag            … 0 bucket: level bits, one more in buckets already split */
#ifndef BULKHEAD_STORE_CONTAINER_DICT_LOCAL_H
#define BULKHEAD_STORE_CONTAINER_DICT_LOCAL_H

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "bulkhead/store/dict.h"

enum {
	DICT_SLOTS = 11,
	DICT_CHAIN_SLOT = DICT_SLOTS - 1,
	DICT_ALL_SLOTS = (1 << DICT_SLOTS) - 1,
	DICT_ALIGN_SHIFT = 3, /* items are aligned to 8 bytes */
	DICT_SEGMENT_SHIFT = 6,
	DICT_SEGMENT_BUCKETS = 1 << DICT_SEGMENT_SHIFT,
	DICT_LEVEL_MAX = 31,
	DICT_TAG_SHIFT = 56,
};

struct dict_bucket {
	uint8_t tag[DICT_SLOTS];
	uint8_t is_chained;
	uint32_t low[DICT_SLOTS];
	uint64_t high;
};
_Static_assert(sizeof(struct dict_bucket) == 64, "one cache line");
_Static_assert(BH_ARENA_STRIDE == 1ull << (DICT_ALIGN_SHIFT + 32 + 4), "a slot spans an arena");
_Static_assert(BH_ARENA_BASE % BH_ARENA_STRIDE == 0, "a bucket's address gives its arena");

static inline uint64_t dict_tag(uint64_t hash)
{
	uint64_t tag = hash >> DICT_TAG_SHIFT;
	return tag != 0 ? tag : 1;
}

/* Returns a mask of the slots whose tag is `tag`. */
static inline uint64_t dict_match(const struct dict_bucket *b, uint64_t tag)
{
#ifdef __SSE2__
	__m128i equal = _mm_cmpeq_epi8(_mm_loadu_si128((const void *)b), _mm_set1_epi8((char)tag));
	return (unsigned)_mm_movemask_epi8(equal) & DICT_ALL_SLOTS;
#else
	const uint64_t ones = 0x0101010101010101ull, low = 0x7f * ones;
	uint64_t words[2], mask = 0;
	__builtin_memcpy(words, b, sizeof(words));
	for (unsigned i = 0; i < 2; i++) {
		uint64_t x = words[i] ^ tag * ones;
		uint64_t zero = ~(((x & low) + low) | x | low);      /* 0x80 in each zero byte */
		mask |= zero * 0x0002040810204081ull >> 56 << 8 * i; /* gathers those bits */
	}
	return mask & DICT_ALL_SLOTS;
#endif
}

/* Returns a mask of the slots that hold an item. */
static inline uint64_t dict_used(const struct dict_bucket *b)
{
	return dict_match(b, 0) ^ DICT_ALL_SLOTS;
}

/* Slot of the lowest bit of such a mask. */
static inline unsigned dict_slot(uint64_t mask)
{
	return (unsigned)__builtin_ctzll(mask);
}

/* Returns a slot's pointer. `b` may be a private copy; `near` is any address in its arena. */
static inline void *dict_item_near(const struct dict_bucket *b, unsigned slot, const void *near)
{
	uint64_t offset = ((b->high >> 4 * slot & 15) << 32 | b->low[slot]) << DICT_ALIGN_SHIFT;
	return (void *)(((uintptr_t)near & ~(BH_ARENA_STRIDE - 1)) | offset);
}

static inline void *dict_item(const struct dict_bucket *b, unsigned slot)
{
	return dict_item_near(b, slot, b);
}

/* The caller has touched the bucket. */
static inline void dict_set_item(struct dict_bucket *b, unsigned slot, const void *item)
{
	uint64_t ref = (uintptr_t)item >> DICT_ALIGN_SHIFT;
	b->low[slot] = (uint32_t)ref;
	b->high = (b->high & ~(15ull << 4 * slot)) | (ref >> 32 & 15) << 4 * slot;
}

/* The next bucket of the chain, or NULL. */
static inline struct dict_bucket *dict_next(const struct dict_bucket *b)
{
	return b->is_chained ? dict_item(b, DICT_CHAIN_SLOT) : NULL;
}

static inline uint64_t dict_index_of(uint32_t level, uint32_t split, uint64_t hash)
{
	uint64_t index = hash & ((1ull << level) - 1);
	return index >= split ? index : hash & ((2ull << level) - 1);
}

/* Number of buckets without the overflow buckets; 0 if there is no table. */
static inline uint64_t dict_buckets(const struct dict *d)
{
	return d->table == NULL ? 0 : (1ull << d->level) + d->split;
}

/* Buckets that a segment with n has room for: little more, so that small tables are small. */
static inline uint64_t dict_room(uint64_t n)
{
	uint64_t step = n <= 4 ? 1 : n <= 16 ? 4 : 8;
	return (n + step - 1) / step * step;
}

static inline struct dict_bucket *dict_bucket_at(const struct dict *d, uint64_t index)
{
	if (d->directory_cap == 0)
		return (struct dict_bucket *)d->table + index;
	struct dict_bucket *const *directory = d->table;
	return directory[index >> DICT_SEGMENT_SHIFT] + (index & (DICT_SEGMENT_BUCKETS - 1));
}

static inline struct dict_bucket *dict_bucket_of(const struct dict *d, uint64_t hash)
{
	return dict_bucket_at(d, dict_index_of(d->level, d->split, hash));
}

/* dict_find() for a type known at compile time, so that its functions are inlined. */
static inline __attribute__((always_inline)) void *dict_find_inline(const struct dict *d,
								    const struct dict_type *type,
								    uint64_t hash, const void *key,
								    size_t len)
{
	if (d->count == 0)
		return NULL;
	uint64_t tag = dict_tag(hash);
	for (const struct dict_bucket *b = dict_bucket_of(d, hash); b != NULL; b = dict_next(b)) {
		for (uint64_t m = dict_match(b, tag); m != 0; m &= m - 1) {
			void *item = dict_item(b, dict_slot(m));
			if (type->equal(item, key, len))
				return item;
		}
	}
	return NULL;
}

struct census;

/* dict_verify() for a check that claims each item from `census`, which it also prefetches. */
bool dict_verify_for_census(const struct dict *d, const struct dict_type *type,
			    const struct dict_check *check, const struct census *census,
			    const char **ret_why);

#endif
