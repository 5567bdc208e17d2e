/* A hash set of values that keeps the order of insertion, so that no result depends on the hash. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_SET_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_SET_H

#include "aggregate/memory.h"

struct set_member {
	struct set_member *next_in_bucket;
	uint64_t hash;
	void *data; /* the caller's; initially NULL */
	struct expr_value value;
};

/* All zero is empty. Its memory is the pool's. */
struct value_set {
	struct set_member **members, **buckets;
	uint32_t count, bucket_count;
};

/* Returns the member that equals `v`, after adding a copy if there was none. Returns NULL if the
 * budget has failed. */
struct set_member *value_set_add(struct value_set *set, struct row_pool *pool,
				 const struct expr_value *v);

/* Returns the members as an array, which is empty if the budget has failed. */
struct expr_value value_set_list(const struct value_set *set, struct row_pool *pool);

/* Values that expr_order() finds equal have the same hash. */
uint64_t value_set_hash(const struct expr_value *v, uint64_t (*hash)(const void *, size_t));

#endif
