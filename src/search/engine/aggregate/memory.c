#include "aggregate/aggregate.h"

#include "bulkhead/base/mem.h"

struct block {
	struct list link;
	size_t bytes;
	char data[];
};

enum { OVERHEAD_BYTES = sizeof(struct block) + 16 }; /* with malloc()'s */

void row_pool_init(struct row_pool *pool, struct search_budget *budget)
{
	pool->budget = budget;
	list_init(&pool->blocks);
}

void row_pool_clear(struct row_pool *pool)
{
	if (pool->budget == NULL)
		return;
	list_each_safe (it, &pool->blocks)
		row_pool_give(pool, list_container(it, struct block, link)->data);
}

void *row_pool_take(struct row_pool *pool, size_t bytes)
{
	if (!search_budget_reserve(pool->budget, bytes + OVERHEAD_BYTES))
		return NULL;
	struct block *b = mem_alloc(sizeof(*b) + bytes);
	b->bytes = bytes;
	list_append(&pool->blocks, &b->link);
	return memset(b->data, 0, bytes);
}

void row_pool_give(struct row_pool *pool, void *block)
{
	if (block == NULL)
		return;
	struct block *b = list_container(block, struct block, data);
	pool->budget->bytes -= b->bytes + OVERHEAD_BYTES;
	list_remove(&b->link);
	mem_free(b);
}

void *row_pool_grow(struct row_pool *pool, void *block, size_t bytes)
{
	if (block == NULL)
		return row_pool_take(pool, bytes);
	const size_t old = list_container(block, struct block, data)->bytes;
	if (bytes <= old)
		return block;
	void *larger = row_pool_take(pool, bytes > 2 * old ? bytes : 2 * old);
	if (larger != NULL) {
		memcpy(larger, block, old);
		row_pool_give(pool, block);
	}
	return larger;
}

static size_t row_bytes(const struct expr_value *values, size_t count)
{
	return expr_value_bytes(
		&(struct expr_value){ EXPR_ARRAY, (uint32_t)count, .items = values });
}

uint32_t row_steps(const struct expr_value *values, size_t count)
{
	const size_t steps = 1 + row_bytes(values, count) / BYTES_PER_STEP;
	return steps < UINT32_MAX ? (uint32_t)steps : UINT32_MAX;
}

/* Arrays fill the space from the front and strings from the back, so that neither needs padding. */
static struct expr_value *copy_values(const struct expr_value *from, size_t count, char **front,
				      char **back)
{
	struct expr_value *to = (void *)*front;
	*front += count * sizeof(*to);
	for (size_t i = 0; i < count; i++) {
		to[i] = from[i];
		if (from[i].type == EXPR_ARRAY) {
			to[i].items = copy_values(from[i].items, from[i].len, front, back);
		} else if (from[i].len > 0) {
			*back -= from[i].len;
			to[i].ptr = memcpy(*back, from[i].ptr, from[i].len);
		}
	}
	return to;
}

void *row_pool_copy(struct row_pool *pool, size_t head_bytes, const struct expr_value *values,
		    size_t count)
{
	const size_t bytes = head_bytes + row_bytes(values, count);
	char *block = row_pool_take(pool, bytes);
	if (block != NULL) {
		char *front = block + head_bytes, *back = block + bytes;
		copy_values(values, count, &front, &back);
	}
	return block;
}
