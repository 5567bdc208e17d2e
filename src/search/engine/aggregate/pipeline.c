/* Pushes each row through the steps until one removes or keeps it. Only GROUPBY, SORTBY and the
 * reply keep anything, so a hit's content is needed for a moment only. At the end, GROUPBY and
 * SORTBY push their rows through the steps after them.
 *
 * Hits come in an order that depends only on the data. Groups keep the order of their first rows,
 * and sorting is stable. So the reply does not depend on the shard count.
 */
#include "aggregate/aggregate.h"

#include <inttypes.h>

void pipeline_begin_row(struct pipeline *p, size_t number)
{
	const struct search_budget *budget = p->pool.budget;
	expr_heap_clear(&p->heap);
	p->heap.bytes_max =
		budget->bytes < budget->bytes_max ? budget->bytes_max - budget->bytes : 0;
	p->row_number = number;
}

static bool evaluate(struct pipeline *p, struct stage *s, const struct expr_value *row,
		     struct expr_value *ret)
{
	struct search_budget *budget = p->pool.budget;
	const struct step *step = s->step;
	for (uint32_t i = 0; i < step->input_count; i++)
		s->inputs[i] = row[step->inputs[i]];
	/* Each part of the expression may read all inputs. */
	const uint64_t steps =
		expr_bytes(step->expr) / BYTES_PER_STEP * row_steps(s->inputs, step->input_count);
	if (search_budget_spend(budget, steps < UINT32_MAX ? (uint32_t)steps : UINT32_MAX) &&
	    expr_eval(step->expr, s->inputs, &p->heap, ret, &budget->error))
		return true;
	budget->lacks_memory |= p->heap.has_refused;
	return false;
}

struct group *pipeline_find_group(struct pipeline *p, struct stage *s)
{
	const struct step *step = s->step;
	const struct expr_value keys = { EXPR_ARRAY, step->input_count, .items = s->inputs };
	const size_t bytes = sizeof(struct group) + step->reducer_count * sizeof(union accumulator);
	struct set_member *member = value_set_add(&s->groups, &p->pool, &keys);
	if (member != NULL && member->data == NULL)
		member->data = row_pool_take(&p->pool, bytes);
	return member != NULL ? member->data : NULL;
}

bool pipeline_reduce(struct pipeline *p, const struct step *step, struct group *group,
		     const struct expr_value *row)
{
	for (uint32_t i = 0; group != NULL && i < step->reducer_count; i++) {
		if (!reducer_add(&step->reducers[i].reducer, &group->accumulators[i], &p->pool,
				 row))
			return false;
	}
	return group != NULL;
}

/* Chooses the keys from `key` on. With an array as a key, the row joins the group of each item. */
static bool add_to_groups(struct pipeline *p, struct stage *s, const struct expr_value *row,
			  uint32_t key)
{
	if (key == s->step->input_count)
		return pipeline_reduce(p, s->step, pipeline_find_group(p, s), row);
	struct expr_value v = row[s->step->inputs[key]];
	if (v.type == EXPR_MISSING || (v.type == EXPR_ARRAY && v.len == 0))
		v.type = EXPR_NULL;
	for (uint32_t i = 0; i < (v.type == EXPR_ARRAY ? v.len : 1); i++) {
		s->inputs[key] = v.type == EXPR_ARRAY ? v.items[i] : v;
		if (!add_to_groups(p, s, row, key + 1))
			return false;
	}
	return true;
}

static bool add_to_reply(struct pipeline *p, const struct expr_value *row)
{
	const struct plan *plan = p->plan;
	const uint64_t most = p->request->call.limits.aggregate_results_max;
	if (plan->is_count_only)
		return true;
	if (p->reply.count == most && !plan->has_cursor)
		return search_fail(&p->pool.budget->error,
				   "The result exceeds MAXAGGREGATERESULTS of %" PRIu64
				   " rows; use LIMIT or WITHCURSOR",
				   most);
	return reply_rows_add(&p->reply, p->request, &plan->scopes[plan->grouping_count], row);
}

/* Runs the steps from `first` on. Returns false if the budget has failed. */
static bool push(struct pipeline *p, uint32_t first, struct expr_value *row)
{
	struct expr_value verdict;
	if (!search_budget_spend(p->pool.budget, 1 + p->plan->step_count - first))
		return false;
	for (struct stage *s = p->stages + first; s < p->stages + p->plan->step_count; s++) {
		const struct step *step = s->step;
		switch (step->kind) {
		case STEP_APPLY:
			if (!evaluate(p, s, row, &row[step->output]))
				return false;
			break;
		case STEP_FILTER:
			if (!evaluate(p, s, row, &verdict))
				return false;
			if (expr_is_true(&verdict))
				break;
			p->reply.total--;
			return true;
		case STEP_GROUP:
			return add_to_groups(p, s, row, 0);
		case STEP_ARRANGE:
			if (step->input_count > 0 || p->is_preselecting)
				return sorter_add(&s->sorter, row, p->row_number);
			const uint64_t seen = ++p->seen[s - p->stages];
			if (seen <= step->offset || seen > step->offset + step->limit)
				return true;
			break;
		default: /* all columns were loaded at the start */
			break;
		}
	}
	return add_to_reply(p, row);
}

bool pipeline_add(struct pipeline *p, const struct hit *hit, struct arg content)
{
	pipeline_begin_row(p, (size_t)(hit - p->request->hits.at));
	hits_prefetch(&p->request->hits, p->row_number, 3);
	return pipeline_load(p, hit, content) && push(p, 0, p->row);
}

/* Runs the steps up to a SORTBY or LIMIT without content, so that only the hits that it keeps are
 * read from the shards. Those pass the same steps again, in their old order. */
static bool preselect(struct pipeline *p, struct sorter *sorter)
{
	struct hits *hits = &p->request->hits;
	bool *is_kept = row_pool_take(&p->pool, hits->count * sizeof(bool));
	if (is_kept == NULL)
		return false;
	p->is_preselecting = true;
	for (size_t i = 0; i < hits->count; i++) {
		if (!pipeline_add(p, &hits->at[i], word_of("")))
			return false;
	}
	p->is_preselecting = false;
	for (; sorter->count > 0; sorter->count--) {
		is_kept[sorter->rows[sorter->count - 1]->number] = true;
		row_pool_give(&p->pool, sorter->rows[sorter->count - 1]);
	}
	size_t first = hits->count;
	for (size_t i = hits->count; i-- > 0;) {
		if (is_kept[i]) {
			const struct hit kept = hits->at[i];
			hits->at[i] = hits->at[--first];
			hits->at[first] = kept;
		}
	}
	p->request->consumed = first;
	row_pool_give(&p->pool, is_kept);
	return true;
}

bool pipeline_init(struct pipeline *p, struct search_request *r, const struct plan *plan)
{
	*p = (struct pipeline){ .request = r, .plan = plan, .reply.total = r->hits.total };
	row_pool_init(&p->pool, &r->budget);
	p->row = row_pool_take(&p->pool, plan->scopes[0].count * sizeof(*p->row));
	p->seen = row_pool_take(&p->pool, plan->step_count * sizeof(*p->seen));
	p->stages = row_pool_take(&p->pool, plan->step_count * sizeof(*p->stages));
	if (p->stages == NULL)
		return false;
	for (uint32_t i = 0; i < plan->step_count; i++) {
		const struct step *step = &plan->steps[i];
		p->stages[i] = (struct stage){
			.step = step,
			.inputs = row_pool_take(&p->pool, step->input_count * sizeof(*p->row)),
			.sorter = { .step = step, .pool = &p->pool },
		};
	}
	for (uint32_t i = 0; i < plan->steps_without_content && !plan->is_paged; i++) {
		const struct step *step = &plan->steps[i];
		if (step->kind == STEP_ARRANGE && step->offset + step->limit < r->hits.count &&
		    search_request_selection(r) != NULL)
			return preselect(p, &p->stages[i].sorter);
	}
	return search_budget_is_ok(&r->budget);
}

bool pipeline_is_at_limit(const struct pipeline *p)
{
	for (uint32_t i = 0; i < p->plan->step_count; i++) {
		const struct step *step = &p->plan->steps[i];
		if (step->kind == STEP_ARRANGE && p->seen[i] >= step->offset + step->limit)
			return true;
	}
	return false;
}

static bool push_groups(struct pipeline *p, struct stage *s, uint32_t next)
{
	const struct step *step = s->step;
	const size_t row_bytes = step->scope[1].count * sizeof(struct expr_value);
	struct expr_value *row = row_pool_take(&p->pool, row_bytes);
	p->reply.total = s->groups.count;
	for (uint32_t g = 0; row != NULL && g < s->groups.count; g++) {
		const struct set_member *group = s->groups.members[g];
		union accumulator *accumulators = ((struct group *)group->data)->accumulators;
		pipeline_begin_row(p, g);
		memset(row, 0, row_bytes);
		memcpy(row, group->value.items, step->input_count * sizeof(*row));
		for (uint32_t i = 0; i < step->reducer_count; i++) {
			if (!reducer_result(&step->reducers[i].reducer, &accumulators[i], &p->pool,
					    &row[step->input_count + i]))
				return false;
		}
		if (!push(p, next, row))
			return false;
	}
	return row != NULL;
}

static bool push_sorted(struct pipeline *p, struct stage *s, uint32_t next)
{
	bool is_good = sorter_finish(&s->sorter);
	for (size_t i = s->step->offset; is_good && i < s->sorter.count; i++) {
		pipeline_begin_row(p, i);
		is_good = push(p, next, s->sorter.rows[i]->values);
		row_pool_give(&p->pool, s->sorter.rows[i]);
	}
	return is_good;
}

bool pipeline_finish(struct pipeline *p)
{
	bool is_good = search_budget_is_ok(p->pool.budget);
	for (uint32_t i = 0; is_good && i < p->plan->step_count; i++) {
		struct stage *s = &p->stages[i];
		if (s->step->kind == STEP_GROUP)
			is_good = push_groups(p, s, i + 1);
		else if (s->step->kind == STEP_ARRANGE)
			is_good = push_sorted(p, s, i + 1);
	}
	row_pool_clear(&p->pool);
	return is_good;
}

void pipeline_fini(struct pipeline *p)
{
	if (p->request == NULL)
		return;
	buf_free(&p->reply.bytes);
	row_pool_clear(&p->pool);
	expr_heap_fini(&p->heap);
	buf_free(&p->scratch);
	term_finder_fini(&p->terms);
	*p = (struct pipeline){ 0 };
}
