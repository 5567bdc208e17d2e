/* Memory that counts against a request's budget, and can be freed all at once. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_MEMORY_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_MEMORY_H

#include "bulkhead/base/list.h"
#include "bulkhead/search/schema/expr.h"
#include "eval/budget.h"

/* Handling this many bytes counts as one step of the budget. */
enum { BYTES_PER_STEP = 32 };

struct row_pool {
	struct search_budget *budget;
	struct list blocks;
};

void row_pool_init(struct row_pool *pool, struct search_budget *budget);
/* Frees all blocks. The pool stays usable, and may also be all zero. */
void row_pool_clear(struct row_pool *pool);

/* Returns zeroed memory. This and the other functions return NULL once the budget has failed. */
void *row_pool_take(struct row_pool *pool, size_t bytes);
/* Frees a block; NULL is allowed. */
void row_pool_give(struct row_pool *pool, void *block);
/* Returns a block of at least `bytes` that replaces `block`, which may be NULL. It grows by
 * doubling. */
void *row_pool_grow(struct row_pool *pool, void *block, size_t bytes);
/* Returns `head_bytes` of zeros, followed by a copy of the values and all that they point to. */
void *row_pool_copy(struct row_pool *pool, size_t head_bytes, const struct expr_value *values,
		    size_t count);

/* Returns the steps that it takes to copy, hash or compare the values. */
uint32_t row_steps(const struct expr_value *values, size_t count);

#endif
