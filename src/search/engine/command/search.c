/* The arguments of FT.SEARCH. */
#include "command/search.h"

#include <float.h>
#include <inttypes.h>

#include "bulkhead/base/num.h"

enum { DEFAULT_LIMIT = 10, FILTERS_MAX = 1024, COLUMNS_MAX = 2048 };

static bool read_limit(struct search_request *r, struct arguments *a)
{
	int64_t offset, limit;
	if (a->left < 2)
		return search_fail(a->error, "LIMIT requires two arguments");
	if (!arguments_i64(a, "LIMIT", 0, INT64_MAX, &offset) ||
	    !arguments_i64(a, "LIMIT", 0, INT64_MAX, &limit))
		return search_fail(a->error, "LIMIT needs two numeric arguments");
	if (limit == 0 && offset != 0)
		return search_fail(a->error, "The `offset` of the LIMIT must be 0 when `num` is 0");
	r->plan.offset = (uint64_t)offset;
	r->plan.limit = (uint64_t)limit;
	uint64_t max = r->call.limits.search_results_max;
	if (r->plan.limit > max || r->plan.offset > max)
		return search_fail(a->error, "%s exceeds maximum of %" PRIu64,
				   r->plan.limit > max ? "LIMIT" : "OFFSET", max);
	return true;
}

static bool read_sort_by(struct search *s, struct arguments *a)
{
	if (s->sort_by.ptr)
		return search_fail(a->error, "Multiple SORTBY steps are not allowed");
	if (!arguments_word(a, "SORTBY", &s->sort_by))
		return false;
	s->request.plan.is_descending = !arguments_accept(a, "ASC") && arguments_accept(a, "DESC");
	return true;
}

static bool read_bound(struct arguments *a, const char *side, double *bound, bool *is_excluded)
{
	struct arg word;
	if (!arguments_word(a, "FILTER", &word))
		return false;
	*is_excluded = word.len > 0 && word.ptr[0] == '(';
	return num_parse_double((const char *)word.ptr + *is_excluded, word.len - *is_excluded,
				bound) ||
	       search_fail(a->error, "Bad %s range: %.*s", side, WORD_PRINT(word));
}

static bool read_range(struct arguments *a, struct query_range *range)
{
	return read_bound(a, "lower", &range->min, &range->excludes_min) &&
	       read_bound(a, "upper", &range->max, &range->excludes_max);
}

static bool read_circle(struct arguments *a, struct query_circle *c)
{
	struct arg unit;
	if (!arguments_double(a, "<lon>", -180, 180, &c->longitude) ||
	    !arguments_double(a, "<lat>", -90, 90, &c->latitude) ||
	    !arguments_double(a, "<radius>", DBL_MIN, FLT_MAX, &c->radius_m) ||
	    !arguments_word(a, "GEOFILTER", &unit))
		return false;
	const double metres = query_unit_metres(unit);
	c->radius_m *= metres;
	return metres > 0 || search_fail(a->error, "Unknown distance unit %.*s", WORD_PRINT(unit));
}

static bool read_filter(struct search_request *r, struct arguments *a, enum schema_type type)
{
	struct match_plan *plan = &r->plan;
	bool is_geo = type == SCHEMA_GEO;
	struct query_node node = { .kind = is_geo ? QUERY_GEO : QUERY_NUMERIC };
	struct arg name;
	if (plan->filter_count == FILTERS_MAX)
		return search_fail(a->error, "A search is limited to %d filters", FILTERS_MAX);
	if (!arguments_word(a, "FILTER", &name) ||
	    !(is_geo ? read_circle(a, &node.circle) : read_range(a, &node.range)))
		return false;
	const struct schema_field *f = request_use_field(r, name);
	if (!f)
		return search_fail(a->error, "Unknown Field '%.*s'", WORD_PRINT(name));
	if (f->type != type)
		return search_fail(a->error, "Field is not a %s field, field: %.*s",
				   is_geo ? "geo" : "numeric", WORD_PRINT(name));
	node.field = f->number;
	plan->filters = mem_realloc(plan->filters, (plan->filter_count + 1) * sizeof(node));
	plan->filters[plan->filter_count++] = node;
	return true;
}

static bool refuse_option(const struct search_request *r, const struct arguments *a)
{
	static const char *const known[] = { "EXPLAINSCORE", "EXPANDER" };
	for (size_t i = 0; i < sizeof(known) / sizeof(*known); i++)
		if (word_is(*a->next, known[i]))
			return search_fail(a->error, "Unsupported argument `%s`", known[i]);
	return search_fail(a->error, "Unknown argument `%.*s` at position %td for <main>",
			   WORD_PRINT(*a->next), a->next - r->call.args);
}

static bool read_flag(struct arguments *a, const char *keyword, bool *flag)
{
	bool is_given = arguments_accept(a, keyword);
	*flag |= is_given;
	return is_given;
}

static bool read_option(struct search *s, struct arguments *a)
{
	struct search_request *r = &s->request;
	if (arguments_accept(a, "LIMIT"))
		return read_limit(r, a);
	if (arguments_accept(a, "SORTBY"))
		return read_sort_by(s, a);
	if (arguments_accept(a, "RETURN"))
		return arguments_list(a, "RETURN", &s->returned);
	if (arguments_accept(a, "PAYLOAD"))
		return arguments_word(a, "PAYLOAD", &r->plan.payload);
	if (arguments_accept(a, "FILTER"))
		return read_filter(r, a, SCHEMA_NUMERIC);
	if (arguments_accept(a, "GEOFILTER"))
		return read_filter(r, a, SCHEMA_GEO);
	if (arguments_accept(a, "HIGHLIGHT"))
		return highlight_read(s, a, false);
	if (arguments_accept(a, "SUMMARIZE"))
		return highlight_read(s, a, true);
	if (read_flag(a, "NOCONTENT", &s->omits_content) ||
	    read_flag(a, "WITHSCORES", &r->plan.has_scores) ||
	    read_flag(a, "WITHSORTKEYS", &s->has_sort_keys) ||
	    read_flag(a, "WITHPAYLOADS", &s->has_payloads))
		return true;
	enum request_option result = request_read_option(r, a);
	return result == REQUEST_OPTION_UNKNOWN ? refuse_option(r, a)
						: result == REQUEST_OPTION_READ;
}

static bool plan_order(struct search *s, struct search_error *error)
{
	struct match_plan *plan = &s->request.plan;
	plan->order = MATCH_BY_SCORE;
	if (!s->sort_by.ptr)
		return true;
	int distance = match_find_distance(plan, s->sort_by);
	const struct schema_field *f = request_use_field(&s->request, s->sort_by);
	if (distance < 0 && !f)
		return search_fail(error, "Property `%.*s` not loaded nor in schema",
				   WORD_PRINT(s->sort_by));
	if (f && f->type == SCHEMA_VECTOR)
		return search_fail(error, "Cannot sort by the vector `%.*s`; sort by its distance",
				   WORD_PRINT(s->sort_by));
	plan->order = f ? MATCH_BY_FIELD : MATCH_BY_DISTANCE;
	plan->sort_by = f ? f->number : (uint32_t)distance;
	return true;
}

/* As in Redis, the distances come first, and then the field of SORTBY. */
static int column_rank(const struct search *s, const struct column *c)
{
	return c->distance >= 0 ? c->distance
				: MATCH_DISTANCES_MAX + !word_equals(c->name, s->sort_by);
}

static void add_column(struct search *s, struct arg source, struct arg name)
{
	for (uint32_t i = 0; i < s->column_count; i++)
		if (word_equals(s->columns[i].name, name))
			return;
	struct column c = { .name = name,
			    .distance = match_find_distance(&s->request.plan, source),
			    .is_key = word_equals(source, word_of("__key")) };
	if (c.distance < 0 && !c.is_key)
		c.source = request_select(&s->request, source);
	s->columns = mem_realloc(s->columns, (s->column_count + 1) * sizeof(c));
	uint32_t at = s->column_count++;
	for (; at > 0 && column_rank(s, &s->columns[at - 1]) > column_rank(s, &c); at--)
		s->columns[at] = s->columns[at - 1];
	s->columns[at] = c;
}

static bool plan_returned_columns(struct search *s, struct arguments *a)
{
	for (uint32_t count = 0; a->left > 0; count++) {
		struct arg source = *a->next, name;
		arguments_word(a, "RETURN", &name);
		if (arguments_accept(a, "AS") && !arguments_word(a, "AS", &name))
			return search_fail(a->error,
					   "RETURN path AS name - must be accompanied with NAME");
		if (count == COLUMNS_MAX)
			return search_fail(a->error, "RETURN is limited to %d fields", COLUMNS_MAX);
		add_column(s, source, name);
	}
	return true;
}

static void plan_default_columns(struct search *s)
{
	struct search_request *r = &s->request;
	for (uint32_t i = 0; i < r->plan.distance_count; i++)
		add_column(s, r->plan.distance_names[i], r->plan.distance_names[i]);
	if (s->sort_by.ptr)
		add_column(s, s->sort_by, s->sort_by);
	if (r->schema->is_json)
		add_column(s, word_of("$"), word_of("$"));
	else
		r->selection.has_all_fields = true;
}

static bool parse(struct search_request *r, struct arguments *args)
{
	struct search *s = (struct search *)r;
	uint64_t max = r->call.limits.search_results_max;
	r->plan.limit = max < DEFAULT_LIMIT ? max : DEFAULT_LIMIT;
	while (args->left > 0)
		if (!read_option(s, args))
			return false;
	if (!request_parse_query(r, args->error) || !plan_order(s, args->error))
		return false;
	s->omits_content |= r->plan.limit == 0 || (s->returned.next && s->returned.left == 0);
	if (s->omits_content)
		return true;
	if (!s->returned.next)
		plan_default_columns(s);
	else if (!plan_returned_columns(s, &s->returned))
		return false;
	return s->clause_count == 0 || highlight_plan(s, args->error);
}

static void fini(struct search_request *r)
{
	struct search *s = (struct search *)r;
	mem_free(s->columns);
	mem_free(s->clauses);
	mem_free(s->styles);
	excerpter_fini(&s->excerpter);
	buf_free(&s->decoded);
	buf_free(&s->reply);
}

const struct request_ops search_ops = {
	.size = sizeof(struct search),
	.parse = parse,
	.begin = search_reply_begin,
	.consume = search_reply_add,
	.finish = search_reply_finish,
	.fini = fini,
};
