/* FT.AGGREGATE, as the phases of a request. */
#include "aggregate/aggregate.h"

static struct aggregate *aggregate_of(struct search_request *r)
{
	return (struct aggregate *)r;
}

/* Returns how many hits can affect the reply's rows or its total. */
static uint64_t hits_needed(const struct plan *plan)
{
	uint64_t needed = plan->is_count_only ? 0 : UINT64_MAX;
	for (uint32_t i = plan->step_count; i-- > 0;) {
		const struct step *step = &plan->steps[i];
		if (step->kind == STEP_FILTER || step->kind == STEP_GROUP)
			needed = UINT64_MAX;
		else if (step->kind == STEP_ARRANGE && needed > 0)
			needed = step->input_count > 0 ? UINT64_MAX : step->offset + step->limit;
	}
	return needed;
}

/* FIRST_VALUE without BY takes Redis' oldest document. Shards have no common order of age, so a
 * group is represented by its best match instead. */
static enum match_order order_of_hits(const struct plan *plan, const struct match_plan *match)
{
	if (match->distance_count > 0)
		return MATCH_BY_DISTANCE;
	for (uint32_t i = 0; i < plan->step_count; i++)
		for (uint32_t k = 0; k < plan->steps[i].reducer_count; k++)
			if (plan->steps[i].reducers[k].reducer.takes_first_row)
				return query_has_words(match->query.root) ? MATCH_BY_SCORE
									  : MATCH_BY_KEY;
	return MATCH_BY_KEY;
}

static bool parse(struct search_request *r, struct arguments *args)
{
	struct plan *plan = &aggregate_of(r)->plan;
	if (!plan_parse(plan, r, args) || !request_parse_query(r, args->error) ||
	    !plan_bind(plan, r, args->error))
		return false;
	if (plan->has_cursor && r->plan.is_profiled)
		return search_fail(args->error, "FT.PROFILE does not support cursors");
	r->plan.order = order_of_hits(plan, &r->plan);
	r->plan.limit = hits_needed(plan);
	return true;
}

static void match(struct search_request *r, const struct search_index *index)
{
	if (!grouping_is_possible(r, &aggregate_of(r)->plan))
		paging_match(aggregate_of(r), index);
}

void aggregate_begin(struct search_request *r, const struct search_index *index)
{
	struct aggregate *a = aggregate_of(r);
	(void)index;
	const uint64_t bytes = r->budget.bytes; /* the match has reset it */
	pipeline_fini(&a->pipeline);
	r->budget.bytes = bytes;
	if (!pipeline_init(&a->pipeline, r, &a->plan) || !a->position)
		return;
	a->pipeline.reply.total = a->position->total;
	memcpy(a->pipeline.seen, a->position->seen, a->plan.step_count * sizeof(*a->pipeline.seen));
	if (pipeline_is_at_limit(&a->pipeline))
		r->consumed = r->hits.count;
}

static void begin(struct search_request *r, const struct search_index *index)
{
	struct aggregate *a = aggregate_of(r);
	aggregate_begin(r, index);
	if (search_budget_is_ok(&r->budget) && grouping_is_possible(r, &a->plan))
		grouping_match(&a->pipeline, index);
}

bool aggregate_consume(struct search_request *r, const struct hit *hit, struct arg content)
{
	struct aggregate *a = aggregate_of(r);
	a->page_hits++;
	return pipeline_add(&a->pipeline, hit, content) &&
	       (!a->plan.is_paged || paging_wants_hits(a));
}

static void finish(struct search_request *r, struct buf *out)
{
	struct aggregate *a = aggregate_of(r);
	struct reply_rows *rows = &a->pipeline.reply;
	if (!a->plan.is_paged && !pipeline_finish(&a->pipeline))
		return;
	if (a->plan.has_cursor)
		cursor_send_page(a, out);
	else if (search_budget_reserve(&r->budget, rows->bytes.len))
		reply_rows_send(rows, UINT64_MAX, r->call.resp, out);
}

void aggregate_fini(struct search_request *r)
{
	cursor_release(aggregate_of(r));
	pipeline_fini(&aggregate_of(r)->pipeline);
	plan_fini(&aggregate_of(r)->plan);
}

const struct request_ops aggregate_ops = {
	.size = sizeof(struct aggregate),
	.parse = parse,
	.match = match,
	.begin = begin,
	.consume = aggregate_consume,
	.finish = finish,
	.fini = aggregate_fini,
};
