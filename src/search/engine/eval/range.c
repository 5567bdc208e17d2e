/* Iterators over ranges of numbers, circles, and given ids.
 *
 * A tree orders its documents by value, so they must be gathered into a set before they can be read
 * by id. That is wasteful if another clause leaves few candidates, as in `@id:{7} @price:[0 +inf]`.
 * So the iterator first tests the records that it is asked about, and gathers the set only once
 * those tests have cost about as much. */
#include <stdlib.h>

#include "eval/eval.h"

enum {
	NUMBERS_PER_TEST = 64, /* gathered in the time of one test of a record */
	PLACES_PER_TEST = 8,
	BITMAP_DENSITY = 512, /* a set with fewer than one in so many ids is a sorted array */
};

struct range {
	struct iterator base;
	struct evaluation *e;
	double score;

	const struct schema_field *field;
	struct buf keys; /* struct key_range */
	struct geo_circle circle;
	uint64_t tests_left;
	struct schema_values values;

	bool is_gathered;
	uint64_t *bitmap;
	struct buf ids; /* without a bitmap */
	size_t position;
};

static const struct key_range *key_ranges(const struct range *r, size_t *count)
{
	*count = r->keys.len / sizeof(struct key_range);
	return (const void *)r->keys.data;
}

static bool test_record(struct range *r, uint32_t doc)
{
	const struct search_index *index = r->e->index;
	const struct record *record = index->table.rows[doc].record;
	if (r->field->number >= record->field_count)
		return false;
	schema_values_clear(&r->values);
	schema_values_read(&r->values, index->schema, r->field, record->document, NULL);
	size_t count, range_count;
	const double *numbers = schema_numbers(&r->values, &count);
	const struct key_range *range = key_ranges(r, &range_count);
	search_budget_spend(r->e->budget, (uint32_t)count + 1);
	for (size_t i = 0; i < count;) {
		uint64_t key = field_next_key(r->field, numbers, &i);
		if (r->field->type == SCHEMA_GEO ? geo_circle_contains(&r->circle, key)
						 : key >= range->min && key <= range->max)
			return true;
	}
	return false;
}

static int compare_ids(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
	return (x > y) - (x < y);
}

static void finish_set(struct range *r)
{
	r->is_gathered = true;
	search_budget_reserve(r->e->budget, r->ids.cap);
	if (r->ids.len > 0)
		qsort(r->ids.data, r->ids.len / sizeof(uint32_t), sizeof(uint32_t), compare_ids);
}

static void gather_keys(struct range *r, struct key_range keys)
{
	bool is_circle = r->field->type == SCHEMA_GEO;
	struct tree_cursor c =
		tree_seek(&r->e->index->fields[r->field->number].values, keys.min, 0);
	for (; c.leaf && tree_key(c) <= keys.max; tree_next(&c)) {
		uint32_t doc = tree_doc(c);
		if (c.slot == 0 && !search_budget_spend(r->e->budget, TREE_SLOTS))
			return;
		if (is_circle && !geo_circle_contains(&r->circle, tree_key(c)))
			continue;
		if (r->bitmap)
			bitmap_set(r->bitmap, doc, true);
		else
			buf_append(&r->ids, &doc, sizeof(doc));
	}
}

static void gather(struct range *r)
{
	uint32_t capacity = r->e->index->table.capacity;
	if (r->base.estimate > capacity / BITMAP_DENSITY &&
	    search_budget_reserve(r->e->budget, capacity / 8))
		r->bitmap = mem_calloc(capacity / 64, sizeof(*r->bitmap));
	size_t count;
	const struct key_range *keys = key_ranges(r, &count);
	for (size_t i = 0; i < count && search_budget_spend(r->e->budget, 4); i++)
		gather_keys(r, keys[i]);
	finish_set(r);
}

/* Returns true if the caller should test a record. Otherwise the set is ready. */
static bool take_test(struct range *r)
{
	if (!r->is_gathered && (r->tests_left-- == 0 || !search_budget_is_ok(r->e->budget)))
		gather(r);
	return !r->is_gathered;
}

static uint32_t seek(struct iterator *it, uint32_t target)
{
	struct range *r = (struct range *)it;
	const struct table *t = &r->e->index->table;
	for (; take_test(r); target++) {
		target = bitmap_next(t->indexed, target, t->last_id + 1);
		if (target == DOC_END || test_record(r, target))
			return target;
	}
	if (r->bitmap)
		return bitmap_next(r->bitmap, target, t->last_id + 1);
	const uint32_t *ids = (const void *)r->ids.data;
	for (; r->position < r->ids.len / sizeof(*ids); r->position++)
		if (ids[r->position] >= target)
			return ids[r->position];
	return DOC_END;
}

static bool contains(struct iterator *it, uint32_t doc)
{
	struct range *r = (struct range *)it;
	if (take_test(r))
		return test_record(r, doc);
	if (r->bitmap)
		return bitmap_has(r->bitmap, doc);
	return r->ids.len > 0 &&
	       bsearch(&doc, r->ids.data, r->ids.len / sizeof(doc), sizeof(doc), compare_ids);
}

static double score_range(struct iterator *it)
{
	return ((struct range *)it)->score;
}

static void fini(struct iterator *it)
{
	struct range *r = (struct range *)it;
	buf_free(&r->keys);
	schema_values_fini(&r->values);
	mem_free(r->bitmap);
	buf_free(&r->ids);
}

static struct range *create_range(struct evaluation *e, double score)
{
	static const struct iterator_ops ops = {
		.seek = seek, .score = score_range, .contains = contains, .fini = fini
	};
	struct range r = { .base = { .ops = &ops, .has_random_access = true },
			   .e = e,
			   .score = score };
	search_budget_reserve(e->budget, sizeof(r));
	return mem_memdup(&r, sizeof(r));
}

struct iterator *evaluate_ids(struct evaluation *e, struct buf *ids, double score)
{
	struct range *r = create_range(e, score);
	r->ids = *ids;
	r->base.estimate = (uint32_t)(ids->len / sizeof(uint32_t));
	finish_set(r);
	return &r->base;
}

struct iterator *evaluate_range(struct evaluation *e, const struct query_node *node)
{
	struct range *r = create_range(e, node->weight * text_score_filter(&e->text));
	r->field = &e->index->schema->fields[node->field];
	if (node->kind == QUERY_GEO) {
		const struct query_circle *c = &node->circle;
		r->circle = geo_circle_of(c->longitude, c->latitude, c->radius_m);
		geo_circle_cover(&r->circle, &r->keys);
	} else {
		struct key_range keys = { key_of_number(node->range.min) + node->range.excludes_min,
					  key_of_number(node->range.max) -
						  node->range.excludes_max };
		buf_append(&r->keys, &keys, sizeof(keys));
	}
	search_budget_reserve(e->budget, r->keys.cap);
	size_t count;
	const struct key_range *keys = key_ranges(r, &count);
	uint64_t values = 0;
	for (size_t i = 0; i < count && search_budget_spend(e->budget, 8); i++)
		values +=
			tree_count(&e->index->fields[node->field].values, keys[i].min, keys[i].max);
	r->base.estimate = values < UINT32_MAX ? (uint32_t)values : UINT32_MAX;
	r->base.is_exact =
		node->kind == QUERY_NUMERIC && !e->index->schema->is_json; /* no arrays */
	r->tests_left = values / (node->kind == QUERY_GEO ? PLACES_PER_TEST : NUMBERS_PER_TEST);
	return &r->base;
}
