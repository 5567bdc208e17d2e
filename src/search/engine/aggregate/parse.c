/* Reads the steps of FT.AGGREGATE. Their names are resolved later (bind.c), because the query can
 * yield some, and it depends on options that may come last. */
#include "aggregate/aggregate.h"

#include <ctype.h>
#include <inttypes.h>

struct parser {
	struct plan *plan;
	struct search_request *request;
	struct arguments *args;
};

struct arg plan_bare_name(struct arg word)
{
	return word.len > 0 && *word.ptr == '@' ? (struct arg){ word.ptr + 1, word.len - 1 } : word;
}

static struct step *add_step(struct parser *p, enum step_kind kind)
{
	struct plan *plan = p->plan;
	const uint32_t n = plan->step_count;
	if (n == AGGREGATE_STEPS_MAX) {
		search_fail(p->args->error, "An aggregation has at most %u steps", n);
		return NULL;
	}
	struct step *steps = row_pool_grow(&plan->pool, plan->steps, (n + 1) * sizeof(*steps));
	if (steps == NULL)
		return NULL;
	plan->steps = steps;
	plan->step_count++;
	steps[n] = (struct step){ .kind = kind, .scope = &plan->scopes[plan->grouping_count] };
	return &steps[n];
}

static bool parse_load(struct parser *p)
{
	if (p->plan->grouping_count > 0)
		return search_fail(p->args->error,
				   "LOAD cannot be applied after projectors or reducers");
	const bool is_all = arguments_accept(p->args, "*");
	struct step *step = add_step(p, is_all ? STEP_LOAD_ALL : STEP_LOAD);
	return step != NULL && (is_all || arguments_list(p->args, "LOAD", &step->names));
}

static bool parse_expression(struct parser *p, enum step_kind kind)
{
	struct step *step = add_step(p, kind);
	if (step == NULL || !arguments_word(p->args, "APPLY/FILTER", &step->alias))
		return false;
	step->expr = expr_parse(step->alias, p->args->error);
	if (step->expr == NULL ||
	    !search_budget_reserve(&p->request->budget, expr_bytes(step->expr)))
		return false;
	return kind == STEP_FILTER || !arguments_accept(p->args, "AS") ||
	       arguments_word(p->args, "AS", &step->alias);
}

/* Redis' name for a result without AS, such as __generated_aliasquantileprice,0.5. */
static bool generate_alias(struct parser *p, struct arg name, struct arguments list,
			   struct arg *ret)
{
	struct buf text = { 0 };
	buf_append_str(&text, "__generated_alias");
	buf_append(&text, name.ptr, name.len);
	for (uint32_t i = 0; i < list.left; i++) {
		const struct arg word = plan_bare_name(list.next[i]);
		buf_append(&text, ",", i > 0);
		buf_append(&text, word.ptr, word.len);
	}
	uint8_t *alias = row_pool_take(&p->plan->pool, text.len);
	for (size_t i = 0; alias != NULL && i < text.len; i++)
		alias[i] = (uint8_t)tolower((uint8_t)text.data[i]);
	*ret = (struct arg){ alias, (uint32_t)text.len };
	buf_free(&text);
	return alias != NULL;
}

static bool parse_reduce(struct parser *p, struct step *step)
{
	struct arg name;
	struct arguments list;
	step->reducers = row_pool_grow(&p->plan->pool, step->reducers,
				       (step->reducer_count + 1) * sizeof(*step->reducers));
	if (step->reducers == NULL || !arguments_word(p->args, "REDUCE", &name) ||
	    !arguments_list(p->args, "REDUCE", &list))
		return false;
	struct named_reducer *named = &step->reducers[step->reducer_count++];
	struct arguments rest = list;
	if (!reducer_parse(name, &rest, &named->reducer))
		return false;
	return arguments_accept(p->args, "AS") ? arguments_word(p->args, "AS", &named->name)
					       : generate_alias(p, name, list, &named->name);
}

static bool parse_groupby(struct parser *p)
{
	if (p->plan->grouping_count == AGGREGATE_GROUPINGS_MAX)
		return search_fail(p->args->error, "An aggregation has at most %d GROUPBY steps",
				   AGGREGATE_GROUPINGS_MAX);
	struct step *step = add_step(p, STEP_GROUP);
	p->plan->grouping_count++;
	bool is_good = step != NULL && arguments_list(p->args, "GROUPBY", &step->names);
	while (is_good && arguments_accept(p->args, "REDUCE"))
		is_good = parse_reduce(p, step);
	return is_good;
}

/* As in Redis, the SORTBY and LIMIT of a scope are one step, at the place of the earlier one. */
static struct step *arrange_step(struct parser *p)
{
	struct step *steps = p->plan->steps;
	for (uint32_t i = p->plan->step_count; i-- > 0 && steps[i].kind != STEP_GROUP;) {
		if (steps[i].kind == STEP_ARRANGE)
			return &steps[i];
	}
	return add_step(p, STEP_ARRANGE);
}

static bool parse_sortby(struct parser *p)
{
	struct step *step = arrange_step(p);
	if (step != NULL && step->names.next != NULL)
		return search_fail(p->args->error, "Multiple SORTBY steps are not allowed. Sort "
						   "multiple fields in a single step");
	if (step == NULL || !arguments_list(p->args, "SORTBY", &step->names))
		return false;
	int64_t limit = (int64_t)step->limit;
	if (arguments_accept(p->args, "MAX") &&
	    !arguments_i64(p->args, "MAX", 0, INT64_MAX, &limit))
		return false;
	step->limit = limit > 0 ? (uint64_t)limit : AGGREGATE_SORTED_ROWS;
	return true;
}

static bool parse_limit(struct parser *p)
{
	const uint64_t most = p->request->call.limits.aggregate_results_max;
	int64_t offset, limit;
	if (!arguments_i64(p->args, "LIMIT", 0, INT64_MAX, &offset) ||
	    !arguments_i64(p->args, "LIMIT", 0, INT64_MAX, &limit))
		return false;
	if (limit == 0 && offset != 0)
		return search_fail(p->args->error,
				   "The `offset` of the LIMIT must be 0 when `num` is 0");
	if ((uint64_t)limit > most)
		return search_fail(p->args->error, "LIMIT exceeds maximum of %" PRIu64, most);
	if (limit == 0) {
		p->plan->is_count_only = true;
		return true;
	}
	struct step *step = arrange_step(p);
	if (step == NULL)
		return false;
	step->offset = (uint64_t)offset;
	step->limit = (uint64_t)limit;
	return true;
}

static bool parse_cursor(struct parser *p)
{
	struct plan *plan = p->plan;
	plan->has_cursor = true;
	plan->page_rows = CURSOR_PAGE_ROWS;
	plan->idle_ms = UINT32_MAX;
	for (bool is_good = true; is_good;) {
		if (arguments_accept(p->args, "COUNT"))
			is_good = arguments_u32(p->args, "COUNT", 1, UINT32_MAX, &plan->page_rows);
		else if (arguments_accept(p->args, "MAXIDLE"))
			is_good = arguments_u32(p->args, "MAXIDLE", 1, UINT32_MAX, &plan->idle_ms);
		else
			return true;
	}
	return false;
}

static bool parse_clause(struct parser *p)
{
	struct arguments *args = p->args;
	if (arguments_accept(args, "LOAD"))
		return parse_load(p);
	if (arguments_accept(args, "APPLY"))
		return parse_expression(p, STEP_APPLY);
	if (arguments_accept(args, "FILTER"))
		return parse_expression(p, STEP_FILTER);
	if (arguments_accept(args, "GROUPBY"))
		return parse_groupby(p);
	if (arguments_accept(args, "SORTBY"))
		return parse_sortby(p);
	if (arguments_accept(args, "LIMIT"))
		return parse_limit(p);
	if (arguments_accept(args, "WITHCURSOR"))
		return parse_cursor(p);
	if (arguments_accept(args, "ADDSCORES")) {
		p->request->plan.has_scores = true;
		return true;
	}
	const enum request_option outcome = request_read_option(p->request, args);
	if (outcome == REQUEST_OPTION_UNKNOWN)
		search_fail(args->error, "Unknown argument `%.*s` at position %u for <main>",
			    WORD_PRINT(*args->next), p->request->call.count - args->left);
	return outcome == REQUEST_OPTION_READ;
}

bool plan_parse(struct plan *plan, struct search_request *r, struct arguments *args)
{
	struct parser p = { plan, r, args };
	row_pool_init(&plan->pool, &r->budget);
	while (args->left > 0) {
		if (!parse_clause(&p))
			return false;
	}
	return true;
}

static const char *const hybrid_clauses[] = { "LOAD",  "APPLY",  "FILTER",  "GROUPBY", "SORTBY",
					      "LIMIT", "PARAMS", "TIMEOUT", "FORMAT",  NULL };

/* Adds the defaults. The hits come best first, so a LIMIT alone sorts them by score. */
static bool complete_hybrid(struct parser *p, bool shows_score, bool is_sorted)
{
	static const struct arg loaded[] = { { (const uint8_t *)"__key", sizeof("__key") - 1 },
					     { (const uint8_t *)"__score",
					       sizeof("__score") - 1 } };
	struct plan *plan = p->plan;
	bool has_load = false;
	for (const struct step *s = plan->steps + 1; s < plan->steps + plan->step_count; s++) {
		has_load |= s->kind == STEP_LOAD || s->kind == STEP_LOAD_ALL;
		if (!is_sorted && s->kind == STEP_ARRANGE && s->names.left > 0)
			return search_fail(p->args->error, "NOSORT is not allowed with SORTBY");
	}
	if (!has_load)
		plan->steps[0].names =
			(struct arguments){ loaded, 1 + shows_score, p->args->error };
	struct step *last = is_sorted ? arrange_step(p) : NULL;
	if (last != NULL && last->limit == 0)
		last->limit = AGGREGATE_SORTED_ROWS;
	return last != NULL || !is_sorted;
}

bool plan_parse_hybrid(struct plan *plan, struct search_request *r, struct arguments *args,
		       bool shows_score)
{
	struct parser p = { plan, r, args };
	row_pool_init(&plan->pool, &r->budget);
	plan->is_hybrid = true;
	bool is_sorted = true, is_good = add_step(&p, STEP_LOAD) != NULL;
	while (is_good && args->left > 0) {
		if (arguments_accept(args, "NOSORT"))
			is_sorted = false;
		else if (word_find(hybrid_clauses, *args->next) >= 0)
			is_good = parse_clause(&p);
		else
			return search_fail(args->error, "Unsupported argument `%.*s` in FT.HYBRID",
					   WORD_PRINT(*args->next));
	}
	return is_good && complete_hybrid(&p, shows_score, is_sorted);
}

void plan_fini(struct plan *plan)
{
	for (uint32_t i = 0; i < plan->step_count; i++)
		expr_destroy(plan->steps[i].expr);
	row_pool_clear(&plan->pool);
}
