/* Sets of partitions. Empty when zeroed. */
#ifndef BULKHEAD_MESH_PARTSET_H
#define BULKHEAD_MESH_PARTSET_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum { PARTSET_WORDS = BH_PARTITIONS / 64 };

struct partset {
	uint64_t word[PARTSET_WORDS];
};

static inline bool partset_has(const struct partset *set, unsigned p)
{
	return set->word[p / 64] >> p % 64 & 1;
}

static inline void partset_add(struct partset *set, unsigned p)
{
	set->word[p / 64] |= 1ull << p % 64;
}

static inline void partset_remove(struct partset *set, unsigned p)
{
	set->word[p / 64] &= ~(1ull << p % 64);
}

/* Returns the first member from `p` on, or BH_PARTITIONS. */
static inline unsigned partset_next(const struct partset *set, unsigned p)
{
	for (; p < BH_PARTITIONS; p = (p | 63) + 1) {
		uint64_t rest = set->word[p / 64] >> p % 64;
		if (rest != 0)
			return p + (unsigned)__builtin_ctzll(rest);
	}
	return BH_PARTITIONS;
}

static inline bool partset_is_empty(const struct partset *set)
{
	return (set->word[0] | set->word[1] | set->word[2] | set->word[3]) == 0;
}

/* The body may change the set. */
#define PARTSET_RANGE(p, set, first, end) \
	for (unsigned p = partset_next(set, first); p < (end); p = partset_next(set, p + 1))
#define PARTSET_EACH(p, set) PARTSET_RANGE (p, set, 0, BH_PARTITIONS)

static inline unsigned partset_count(const struct partset *set)
{
	unsigned count = 0;
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		count += (unsigned)__builtin_popcountll(set->word[i]);
	return count;
}

static inline void partset_join(struct partset *set, const struct partset *other)
{
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		set->word[i] |= other->word[i];
}

static inline struct partset partset_all(void)
{
	return (struct partset){ { UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX } };
}

static inline struct partset partset_without(struct partset set, const struct partset *other)
{
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		set.word[i] &= ~other->word[i];
	return set;
}

static inline struct partset partset_common(struct partset set, const struct partset *other)
{
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		set.word[i] &= other->word[i];
	return set;
}

static inline bool partset_equals(const struct partset *a, const struct partset *b)
{
	return ((a->word[0] ^ b->word[0]) | (a->word[1] ^ b->word[1]) | (a->word[2] ^ b->word[2]) |
		(a->word[3] ^ b->word[3])) == 0;
}

static inline bool partset_includes(const struct partset *set, const struct partset *other)
{
	const struct partset rest = partset_without(*other, set);
	return partset_is_empty(&rest);
}

#endif
