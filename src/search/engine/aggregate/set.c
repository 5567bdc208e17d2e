#include "aggregate/aggregate.h"

#include <math.h>

#include "bulkhead/base/hash.h"

enum { BUCKETS_MIN = 4, MEMBERS_MAX = 1 << 30 };

uint64_t value_set_hash(const struct expr_value *v, uint64_t (*hash)(const void *, size_t))
{
	if (v->type == EXPR_STRING)
		return hash(v->ptr, v->len);
	if (v->type == EXPR_NUMBER) {
		const double canonical = isnan(v->number) ? NAN : v->number == 0 ? 0 : v->number;
		return ~hash(&canonical, sizeof(canonical));
	}
	uint64_t pair[2] = { v->type };
	for (uint32_t i = 0; i < v->len; i++) {
		pair[1] = value_set_hash(&v->items[i], hash);
		pair[0] = i == 0 ? pair[1] + 1 : hash(pair, sizeof(pair));
	}
	return pair[0];
}

static void link_member(struct value_set *set, struct set_member *m)
{
	struct set_member **bucket = &set->buckets[m->hash & (set->bucket_count - 1)];
	m->next_in_bucket = *bucket;
	*bucket = m;
}

/* The members and the buckets are the halves of one block. */
static bool grow(struct value_set *set, struct row_pool *pool)
{
	if (set->count == MEMBERS_MAX)
		return search_fail(&pool->budget->error, "The query has too many distinct values");
	const size_t capacity = set->count > 0 ? 2 * set->count : BUCKETS_MIN;
	set->members = row_pool_grow(pool, set->members, 2 * capacity * sizeof(*set->members));
	if (set->members == NULL)
		return false;
	set->buckets = set->members + capacity;
	set->bucket_count = (uint32_t)capacity;
	for (uint32_t i = 0; i < set->count; i++)
		link_member(set, set->members[i]);
	return true;
}

struct set_member *value_set_add(struct value_set *set, struct row_pool *pool,
				 const struct expr_value *v)
{
	if (!search_budget_spend(pool->budget, row_steps(v, 1)) ||
	    (set->count == set->bucket_count && !grow(set, pool)))
		return NULL;
	const uint64_t hash = value_set_hash(v, hash_bytes);
	struct set_member *m = set->buckets[hash & (set->bucket_count - 1)];
	for (; m != NULL; m = m->next_in_bucket) {
		if (m->hash == hash && expr_order(&m->value, v) == 0)
			return m;
	}
	m = row_pool_copy(pool, offsetof(struct set_member, value), v, 1);
	if (m != NULL) {
		m->hash = hash;
		set->members[set->count++] = m;
		link_member(set, m);
	}
	return m;
}

struct expr_value value_set_list(const struct value_set *set, struct row_pool *pool)
{
	struct expr_value *items = row_pool_take(pool, set->count * sizeof(*items));
	uint32_t count = 0;
	for (; items != NULL && count < set->count; count++)
		items[count] = set->members[count]->value;
	return (struct expr_value){ EXPR_ARRAY, count, .items = items };
}
