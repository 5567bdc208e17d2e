/* The buckets of a dict, for the files of the dict itself and for the direct reader.
 *
 *   tags     byte 0 … 6: tag of slot 0 … 6, 0 = free; byte 7: 1 if slot 6 holds the next bucket
 *   slot[7]  items; what lies in a free slot means nothing
 *
 * A chain is kept dense: every bucket but its last is full, and the last has at least two items,
 * because a single one would fit in the slot that names its bucket.
 *
 *   hash bits  63…56 tag            … 0 bucket: level bits, one more in buckets already split */
#ifndef BULKHEAD_STORE_CONTAINER_DICT_LOCAL_H
#define BULKHEAD_STORE_CONTAINER_DICT_LOCAL_H

#include "bulkhead/store/dict.h"

enum {
	DICT_SLOTS = 7,
	DICT_CHAIN_SLOT = DICT_SLOTS - 1,
	DICT_SEGMENT_SHIFT = 6,
	DICT_SEGMENT_BUCKETS = 1 << DICT_SEGMENT_SHIFT,
	DICT_LEVEL_MAX = 31,
};
#define DICT_CHAINED (1ull << 56)
#define DICT_TAGS 0x00ffffffffffffffull
#define DICT_TAG_TOPS 0x0080808080808080ull

struct dict_bucket {
	uint64_t tags;
	void *slot[DICT_SLOTS];
};
_Static_assert(sizeof(struct dict_bucket) == 64, "one cache line");

static inline uint64_t dict_tag(uint64_t hash)
{
	uint64_t tag = hash >> 56;
	return tag != 0 ? tag : 1;
}

/* 0x80 in byte i if the tag of slot i is `tag`. Exact: no carry crosses from byte to byte. */
static inline uint64_t dict_match(uint64_t tags, uint64_t tag)
{
	const uint64_t low = ~DICT_TAG_TOPS & DICT_TAGS;
	uint64_t x = (tags ^ (tag * 0x0001010101010101ull)) & DICT_TAGS;
	return ~(((x & low) + low) | x) & DICT_TAG_TOPS;
}

/* 0x80 in byte i if slot i holds an item. */
static inline uint64_t dict_used(uint64_t tags)
{
	return ~dict_match(tags, 0) & DICT_TAG_TOPS;
}

/* Slot of the lowest bit of such a mask. */
static inline unsigned dict_slot(uint64_t mask)
{
	return (unsigned)__builtin_ctzll(mask) >> 3;
}

static inline bool dict_is_chained(const struct dict_bucket *b)
{
	return (b->tags & DICT_CHAINED) != 0;
}

/* The next bucket of the chain, or NULL. */
static inline struct dict_bucket *dict_next(const struct dict_bucket *b)
{
	return dict_is_chained(b) ? b->slot[DICT_CHAIN_SLOT] : NULL;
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
		for (uint64_t m = dict_match(b->tags, tag); m != 0; m &= m - 1) {
			void *item = b->slot[dict_slot(m)];
			if (type->equal(item, key, len))
				return item;
		}
	}
	return NULL;
}

#endif
