/* Matches come by id, which depends on the shards. So only reducers that do not depend on the order
 * run here, and at the end the groups get the order of their first keys, as in pipeline.c. */
#include "aggregate/aggregate.h"

#include <stdlib.h>

#include "bulkhead/base/hash.h"
#include "index/index.h"

enum { RECENT_SLOTS = 1024, RECENT_KEYS_MAX = 3 };

/* Saves decoding, folding and a keyed hash for stored bytes that were seen before. A collision only
 * replaces the entry. */
struct recent {
	struct group *group;
	struct arg keys[RECENT_KEYS_MAX]; /* in a record; ptr is NULL for a missing one */
};

struct grouping {
	struct pipeline *pipeline;
	const struct search_index *index;
	struct stage *stage;
	struct recent *recent; /* NULL for too many keys or too few documents */
};

static uint32_t count_loads(const struct plan *plan)
{
	uint32_t count = 0;
	while (count < plan->step_count && plan->steps[count].kind == STEP_LOAD)
		count++;
	return count;
}

/* The index takes no changes meanwhile, so no expression may come first: it could be slow. */
bool grouping_is_possible(const struct search_request *r, const struct plan *plan)
{
	const uint32_t at = count_loads(plan);
	if (at == plan->step_count || plan->steps[at].kind != STEP_GROUP || r->plan.is_profiled ||
	    query_has_vectors(r->plan.query.root) || search_request_selection(r) != NULL)
		return false;
	for (uint32_t i = 0; i < plan->scopes[0].count; i++) {
		const enum column_origin origin = plan->scopes[0].columns[i].origin;
		if (origin != COLUMN_FIELD && origin != COLUMN_KEY)
			return false;
	}
	for (uint32_t i = 0; i < plan->steps[at].reducer_count; i++) {
		if (plan->steps[at].reducers[i].reducer.needs_order)
			return false;
	}
	return true;
}

/* The sort rank of a hash's number is that number. */
static struct expr_value load(const struct grouping *g, uint32_t column, uint32_t doc)
{
	const struct schema_field *f = g->stage->step->scope->columns[column].source.field;
	if (f != NULL && f->type == SCHEMA_NUMERIC && !g->index->schema->is_json) {
		const uint64_t *ranks = g->index->fields[f->number].sort_ranks;
		if (ranks != NULL && ranks[doc] != SORT_RANK_MISSING)
			return expr_number(number_of_key(ranks[doc]));
	}
	const struct hit hit = { .record = g->index->table.rows[doc].record };
	const struct expr_value v = pipeline_load_column(g->pipeline, column, &hit, word_of(""));
	search_budget_spend(g->pipeline->pool.budget, 1 + v.len / BYTES_PER_STEP);
	return v;
}

static struct group *find_group(const struct grouping *g, uint32_t doc)
{
	struct stage *s = g->stage;
	for (uint32_t i = 0; i < s->step->input_count; i++) {
		s->inputs[i] = load(g, s->step->inputs[i], doc);
		if (s->inputs[i].type == EXPR_MISSING)
			s->inputs[i].type = EXPR_NULL;
	}
	return pipeline_find_group(g->pipeline, s);
}

static struct group *recall_group(const struct grouping *g, uint32_t doc)
{
	const struct step *step = g->stage->step;
	const struct hit hit = { .record = g->index->table.rows[doc].record };
	struct arg keys[RECENT_KEYS_MAX] = { 0 };
	uint64_t hash = 0;
	for (uint32_t i = 0; i < step->input_count; i++) {
		const struct column *c = &step->scope->columns[step->inputs[i]];
		if (c->origin == COLUMN_KEY)
			return find_group(g, doc);
		if (request_value(&c->source, &hit, word_of(""), &keys[i]))
			hash = hash * 31 + hash_xxh3(keys[i].ptr, keys[i].len);
		search_budget_spend(g->pipeline->pool.budget, keys[i].len / BYTES_PER_STEP);
	}
	struct recent *r = &g->recent[hash % RECENT_SLOTS];
	bool is_same = r->group != NULL;
	for (uint32_t i = 0; is_same && i < step->input_count; i++)
		is_same = !keys[i].ptr == !r->keys[i].ptr && word_equals(keys[i], r->keys[i]);
	if (!is_same) {
		r->group = find_group(g, doc);
		memcpy(r->keys, keys, sizeof(keys));
	}
	return r->group;
}

static void take_matches(void *grouping, const uint32_t *docs, size_t count)
{
	enum { AHEAD = 8, LINES = 3, LINE_BYTES = 64 };
	const struct grouping *g = grouping;
	const struct table *t = &g->index->table;
	const struct step *step = g->stage->step;
	struct pipeline *p = g->pipeline;
	for (size_t i = 0; i < count; i++) {
		const uint32_t doc = docs[i];
		for (size_t line = 0; line < LINES && i + AHEAD < count; line++)
			__builtin_prefetch((const char *)t->rows[docs[i + AHEAD]].record +
					   line * LINE_BYTES);
		pipeline_begin_row(p, doc);
		struct group *group = g->recent ? recall_group(g, doc) : find_group(g, doc);
		for (uint32_t k = 0; k < step->scope->count; k++) {
			if (step->scope->columns[k].is_reduced)
				p->row[k] = load(g, k, doc);
		}
		if (!pipeline_reduce(p, step, group, p->row) ||
		    !search_budget_spend(p->pool.budget, 1 + step->scope->count))
			return;
		if (group->first_doc == 0 || table_compare(t, doc, group->first_doc) < 0)
			group->first_doc = doc;
	}
}

struct place {
	uint64_t key_rank;
	uint32_t doc;
	struct set_member *member;
};

static int compare_places(const void *left, const void *right, void *table)
{
	const struct place *a = left, *b = right;
	if (a->key_rank != b->key_rank)
		return a->key_rank < b->key_rank ? -1 : 1;
	return table_compare(table, a->doc, b->doc);
}

static void order_groups(struct value_set *groups, struct row_pool *pool, const struct table *t)
{
	struct place *places = row_pool_take(pool, groups->count * sizeof(*places));
	if (places == NULL)
		return;
	for (uint32_t i = 0; i < groups->count; i++) {
		const uint32_t doc = ((const struct group *)groups->members[i]->data)->first_doc;
		places[i] = (struct place){ t->rows[doc].key_rank, doc, groups->members[i] };
	}
	qsort_r(places, groups->count, sizeof(*places), compare_places, (void *)t);
	for (uint32_t i = 0; i < groups->count; i++)
		groups->members[i] = places[i].member;
	row_pool_give(pool, places);
}

void grouping_match(struct pipeline *p, const struct search_index *index)
{
	struct search_request *r = p->request;
	struct grouping g = { p, index, .stage = &p->stages[count_loads(p->plan)] };
	struct match_plan plan = r->plan;
	plan.sink = (struct match_sink){ take_matches, &g };
	if (g.stage->step->input_count <= RECENT_KEYS_MAX && index->table.last_id > RECENT_SLOTS)
		g.recent = row_pool_take(&p->pool, RECENT_SLOTS * sizeof(*g.recent));
	match_run(index, &plan, &r->budget, &r->hits);
	row_pool_give(&p->pool, g.recent);
	order_groups(&g.stage->groups, &p->pool, &index->table);
}
