#include "util/util.h"

#include <stddef.h>

#include "bulkhead/base/mem.h"

enum { BUCKETS_MIN = 16 };

static struct table_node **bucket_of(const struct table *t, uint64_t hash)
{
	uint64_t i = hash & (2 * t->base - 1);
	return &t->buckets[i < t->used ? i : i & (t->base - 1)];
}

static void set_room(struct table *t, uint64_t cap)
{
	t->cap = cap;
	t->buckets = mem_realloc(t->buckets, cap * sizeof(t->buckets[0]));
}

static void init(struct table *t)
{
	set_room(t, BUCKETS_MIN);
	t->used = t->base = BUCKETS_MIN;
	for (unsigned i = 0; i < BUCKETS_MIN; i++)
		t->buckets[i] = NULL;
}

/* Puts a chain's nodes where they belong now. */
static void spread(struct table *t, struct table_node *chain)
{
	while (chain) {
		struct table_node *node = chain, **bucket = bucket_of(t, node->hash);
		chain = node->next;
		node->next = *bucket;
		*bucket = node;
	}
}

static void add_bucket(struct table *t)
{
	if (t->used == t->cap)
		set_room(t, 2 * t->cap);
	if (t->used == 2 * t->base)
		t->base *= 2;
	struct table_node **split = &t->buckets[t->used - t->base], *chain = *split;
	*split = NULL;
	t->buckets[t->used++] = NULL;
	spread(t, chain);
}

static void drop_bucket(struct table *t)
{
	struct table_node *chain = t->buckets[--t->used];
	if (t->used == t->base)
		t->base /= 2;
	spread(t, chain);
	if (t->used < t->cap / 4)
		set_room(t, t->cap / 2);
}

void table_add(struct table *t, struct table_node *node, uint64_t hash)
{
	if (!t->buckets)
		init(t);
	else if (t->count >= t->used)
		add_bucket(t);
	struct table_node **bucket = bucket_of(t, hash);
	node->hash = hash;
	node->next = *bucket;
	*bucket = node;
	t->count++;
}

void table_remove(struct table *t, struct table_node *node)
{
	struct table_node **at = bucket_of(t, node->hash);
	while (*at != node)
		at = &(*at)->next;
	*at = node->next;
	t->count--;
	if (t->used > BUCKETS_MIN && t->count < t->used / 4)
		drop_bucket(t);
	if (t->count == 0) {
		mem_free(t->buckets);
		*t = (struct table){ 0 };
	}
}

struct table_node *table_find(const struct table *t, uint64_t hash)
{
	struct table_node *node = t->buckets ? *bucket_of(t, hash) : NULL;
	while (node && node->hash != hash)
		node = node->next;
	return node;
}

struct table_node *table_find_next(const struct table_node *after)
{
	struct table_node *node = after->next;
	while (node && node->hash != after->hash)
		node = node->next;
	return node;
}
