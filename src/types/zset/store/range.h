/* EFFECT_ZSET_REMOVE_RANGE (ADR 188). It names a range by its first and last member, so it also
 * fits a set that has only some of the members between them. Changes nothing. */
#ifndef BULKHEAD_TYPES_ZSET_STORE_RANGE_H
#define BULKHEAD_TYPES_ZSET_STORE_RANGE_H

#include "bulkhead/store/range.h"
#include "types/zset/store/zset.h"

/* About what the effect or the operation that removes one member takes, apart from names. */
enum { ZSET_REMOVAL_OVERHEAD = 64 };

struct zset_ends {
	struct zset_element first, last;
};

/* Fills in the effect's own fields, for n > 0 members of a tree from `rank` on. */
void zset_range_describe(const struct entry *e, uint64_t rank, uint64_t n, struct effect *ret);
struct zset_ends zset_range_ends(const struct effect *range);
/* Returns how many members lie between the ends, those included, and the rank of the first. */
uint64_t zset_range_find(const struct entry *e, const struct zset_ends *ends, uint64_t *ret_rank);

#endif
