/* The stamps of recent writes into one value of a string: disjoint ranges of bits, in a sorted set
 * in HIDDEN_PATCHES. patch.h says what they mean. */
#ifndef BULKHEAD_TYPES_STRING_CRDT_RANGES_H
#define BULKHEAD_TYPES_STRING_CRDT_RANGES_H

#include "bulkhead/store/tx.h"
#include "types/string/crdt/string_cell.h"

/* A member of the sorted set, and so part of files. Its score is `from`. */
struct range {
	uint64_t from;
	uint64_t to : 63, is_unordered : 1;
	uint64_t stamp;
};

/* Copies, in ascending order. */
struct range_list {
	const struct range *range;
	size_t count;
};

static inline struct range range_make(uint64_t from, uint64_t to, uint64_t stamp, bool is_unordered)
{
	return (struct range){ from, to & INT64_MAX, is_unordered, stamp };
}

/* An older release gives the bits below a floor a stamp that is no write's. */
static inline bool range_is_placeholder(const struct range *range)
{
	return range->stamp + 1 == tx_stamp_at(tx_stamp_ms(range->stamp + 1));
}

/* Returns where the ranges of the value with this dot lie. */
struct place ranges_of(const struct object *o, uint64_t dot);

struct range_list ranges_within(const struct object *o, const struct place *ranges, uint64_t from,
				uint64_t to);
/* Returns at most `max` neighbours, from a place that `random` chooses. */
struct range_list ranges_sample(const struct object *o, const struct place *ranges, uint64_t max,
				uint64_t random);
bool ranges_have_unordered(const struct object *o, const struct place *ranges);

/* Does nothing if the range is empty. */
void ranges_add(const struct object *o, const struct place *ranges, struct range range);
/* Takes the bits in [from, to) out of a stored range. */
void ranges_cut(const struct object *o, const struct place *ranges, const struct range *range,
		uint64_t from, uint64_t to);

#endif
