/* The options that FT.SEARCH and FT.AGGREGATE share. */
#include "command/command.h"

static bool read_parameters(struct search_request *r, struct arguments *a)
{
	struct arguments list;
	if (r->options.params)
		return search_fail(a->error, "Multiple PARAMS are not allowed. "
					     "Parameters can be defined only once");
	if (!arguments_list(a, "PARAMS", &list))
		return false;
	if (list.left % 2)
		return search_fail(a->error, "Parameters must be specified in PARAM VALUE pairs");
	r->options.params = list.next;
	r->options.param_count = list.left / 2;
	return true;
}

static bool read_dialect(struct search_request *r, struct arguments *a)
{
	return arguments_u32(a, "DIALECT", 1, 2, &r->options.dialect) ||
	       search_fail(a->error, "DIALECT requires a non negative integer >=1 and <= 2");
}

static bool read_timeout(struct search_request *r, struct arguments *a)
{
	int64_t timeout_ms;
	if (!arguments_i64(a, "TIMEOUT", 0, INT64_MAX, &timeout_ms))
		return search_fail(a->error, "TIMEOUT requires a non negative integer");
	r->call.limits.timeout_ms = (uint64_t)timeout_ms;
	return true;
}

static bool read_language(struct search_request *r, struct arguments *a)
{
	struct arg name;
	if (!arguments_word(a, "LANGUAGE", &name))
		return false;
	r->plan.language = schema_language(name);
	return r->plan.language || search_fail(a->error, "No such language");
}

static bool read_scorer(struct search_request *r, struct arguments *a)
{
	struct arg name;
	return arguments_word(a, "SCORER", &name) &&
	       (text_scorer_parse(name, &r->plan.scorer) ||
		search_fail(a->error, "No such scorer %.*s", WORD_PRINT(name)));
}

static bool read_slop(struct search_request *r, struct arguments *a)
{
	int64_t slop;
	if (!arguments_i64(a, "SLOP", QUERY_SLOP_ANY, INT32_MAX, &slop))
		return false;
	r->options.proximity.slop = (int32_t)slop;
	return true;
}

static bool read_fields(struct search_request *r, struct arguments *a)
{
	struct arguments list;
	if (!arguments_list(a, "INFIELDS", &list))
		return false;
	r->options.in_fields = list.next;
	r->options.in_field_count = list.left;
	return list.left <= SCHEMA_FIELDS_MAX ||
	       search_fail(a->error, "INFIELDS is limited to %d fields", SCHEMA_FIELDS_MAX);
}

static bool read_keys(struct search_request *r, struct arguments *a)
{
	return arguments_list(a, "INKEYS", &r->plan.keys);
}

static bool read_format(struct search_request *r, struct arguments *a)
{
	struct arg name;
	(void)r;
	return arguments_word(a, "FORMAT", &name) &&
	       (word_is(name, "STRING") ||
		search_fail(a->error, "FORMAT %.*s is not supported", WORD_PRINT(name)));
}

static const struct {
	const char *keyword;
	bool (*read)(struct search_request *r, struct arguments *a);
} options[] = {
	{ "PARAMS", read_parameters }, { "DIALECT", read_dialect }, { "TIMEOUT", read_timeout },
	{ "LANGUAGE", read_language }, { "SCORER", read_scorer },   { "SLOP", read_slop },
	{ "INFIELDS", read_fields },   { "INKEYS", read_keys },     { "FORMAT", read_format },
};

enum request_option request_read_option(struct search_request *r, struct arguments *args)
{
	for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++)
		if (arguments_accept(args, options[i].keyword))
			return options[i].read(r, args) ? REQUEST_OPTION_READ : REQUEST_OPTION_BAD;
	if (arguments_accept(args, "VERBATIM"))
		r->options.is_verbatim = true;
	else if (arguments_accept(args, "NOSTOPWORDS"))
		r->options.keeps_stop_words = true;
	else if (arguments_accept(args, "INORDER"))
		r->options.proximity.is_ordered = true;
	/* The total is always exact, which WITHOUTCOUNT allows too. */
	else if (!arguments_accept(args, "WITHCOUNT") && !arguments_accept(args, "WITHOUTCOUNT"))
		return REQUEST_OPTION_UNKNOWN;
	return REQUEST_OPTION_READ;
}

static bool name_distances(struct search_request *r, const struct query_node *node,
			   uint32_t *clauses, struct search_error *error)
{
	for (const struct query_node *child = node->first; child; child = child->next)
		if (!name_distances(r, child, clauses, error))
			return false;
	if (node->kind != QUERY_KNN && node->kind != QUERY_VECTOR_RANGE)
		return true;
	if (++*clauses > MATCH_DISTANCES_MAX)
		return search_fail(error, "A query is limited to %d vector clauses",
				   MATCH_DISTANCES_MAX);
	struct match_plan *plan = &r->plan;
	struct arg name = node->vector.alias;
	if (name.len == 0)
		return true;
	if (schema_find(r->schema, name))
		return search_fail(error, "Property `%.*s` already exists in schema",
				   WORD_PRINT(name));
	if (match_find_distance(plan, name) >= 0)
		return search_fail(error, "Property `%.*s` specified more than once",
				   WORD_PRINT(name));
	plan->distance_names =
		mem_realloc(plan->distance_names, (plan->distance_count + 1) * sizeof(name));
	plan->distance_names[plan->distance_count++] = name;
	return true;
}

bool request_parse_query(struct search_request *r, struct search_error *error)
{
	if (!query_parse(r->schema, &r->options, r->call.args[0], &r->plan.query, error))
		return false;
	request_use_query(r, r->plan.query.root);
	return name_distances(r, r->plan.query.root, &(uint32_t){ 0 }, error);
}
