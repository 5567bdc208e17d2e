/* The arguments of FT.HYBRID:
 *
 *   [2] SEARCH query [SCORER name] [YIELD_SCORE_AS name]
 *   VSIM @field $parameter [KNN n … | RANGE n …] [FILTER [n] query …] [YIELD_SCORE_AS name]
 *   [COMBINE RRF n … | COMBINE LINEAR n …] [YIELD_SCORE_AS name]
 *   the steps of an aggregation
 *
 * PARAMS comes last, so the queries and the vector are resolved at the end. */
#include <float.h>
#include <sys/param.h>

#include "aggregate/aggregate.h"
#include "bulkhead/base/num.h"

enum { DEFAULT_K = 10, DEFAULT_WINDOW = 20, DEFAULT_CONSTANT = 60 };
#define DEFAULT_ALPHA 0.3
#define DEFAULT_BETA 0.7

struct parser {
	struct hybrid *h;
	struct search_request *request;
	struct search_error *error;
	struct arg text, filter; /* ptr is NULL without FILTER */
};

static bool refuse(const struct arguments *a, const char *clause)
{
	return search_fail(a->error, "Unknown argument `%.*s` in %s", WORD_PRINT(*a->next), clause);
}

static bool read_alias(struct parser *p, struct arguments *a, enum hybrid_score score)
{
	if (p->h->aliases[score].ptr != NULL)
		return search_fail(a->error, "YIELD_SCORE_AS specified more than once");
	return arguments_word(a, "YIELD_SCORE_AS", &p->h->aliases[score]);
}

static bool read_aliases(struct parser *p, struct arguments *a, enum hybrid_score score)
{
	while (arguments_accept(a, "YIELD_SCORE_AS"))
		if (!read_alias(p, a, score))
			return false;
	return true;
}

static bool read_count(struct arguments *a, const char *option, uint64_t *ret)
{
	int64_t count = 0;
	const bool is_good = arguments_i64(a, option, 1, INT64_MAX, &count);
	*ret = (uint64_t)count;
	return is_good;
}

static bool read_search(struct parser *p, struct arguments *a)
{
	arguments_accept(a, "2"); /* the number of rankings */
	if (!arguments_accept(a, "SEARCH"))
		return search_fail(a->error,
				   "SEARCH keyword is required, for one of two subqueries");
	bool is_good = arguments_word(a, "SEARCH", &p->text);
	while (is_good && !arguments_accept(a, "VSIM")) {
		if (a->left == 0)
			return search_fail(a->error, "VSIM argument is required");
		if (word_is(*a->next, "SCORER"))
			is_good = request_read_option(p->request, a) == REQUEST_OPTION_READ;
		else if (arguments_accept(a, "YIELD_SCORE_AS"))
			is_good = read_alias(p, a, HYBRID_TEXT);
		else
			return refuse(a, "SEARCH");
	}
	return is_good;
}

static bool read_knn(struct query_vector *v, struct arguments *a)
{
	struct arguments list;
	bool is_good = arguments_list(a, "KNN", &list);
	v->k = 0;
	while (is_good && list.left > 0) {
		if (arguments_accept(&list, "K"))
			is_good = read_count(&list, "K", &v->k);
		else if (arguments_accept(&list, "EF_RUNTIME"))
			is_good = arguments_u32(&list, "EF_RUNTIME", 1, SCHEMA_EF_MAX,
						&v->ef_runtime);
		/* It divides K among shards, and one index has all vectors. */
		else if (arguments_accept(&list, "SHARD_K_RATIO"))
			is_good = arguments_double(&list, "SHARD_K_RATIO", DBL_MIN, 1,
						   &(double){ 0 });
		else
			return refuse(&list, "KNN");
	}
	return is_good && (v->k > 0 || search_fail(a->error, "Missing required argument K"));
}

static bool read_range(struct query_vector *v, struct arguments *a)
{
	struct arguments list;
	bool is_good = arguments_list(a, "RANGE", &list);
	v->radius = -1;
	while (is_good && list.left > 0) {
		if (arguments_accept(&list, "RADIUS"))
			is_good = arguments_double(&list, "RADIUS", 0, DBL_MAX, &v->radius);
		else if (arguments_accept(&list, "EPSILON"))
			is_good = arguments_double(&list, "EPSILON", DBL_MIN, DBL_MAX, &v->epsilon);
		else
			return refuse(&list, "RANGE");
	}
	return is_good &&
	       (v->radius >= 0 || search_fail(a->error, "Missing required argument RADIUS"));
}

static bool read_policy(struct query_vector *v, struct arguments *a)
{
	if (arguments_accept(a, "ADHOC"))
		v->policy = VECTOR_POLICY_EXACT;
	else if (arguments_accept(a, "BATCHES"))
		v->policy = VECTOR_POLICY_GRAPH;
	else
		return search_fail(a->error, "POLICY must be ADHOC or BATCHES");
	return true;
}

/* Older clients send the query without a count. */
static bool read_filter(struct parser *p, struct arguments *a)
{
	struct query_vector *v = &p->h->vector.vector;
	struct arguments list;
	if (a->left == 0 ||
	    !num_parse_u64((const char *)a->next->ptr, a->next->len, &(uint64_t){ 0 }))
		return arguments_word(a, "FILTER", &p->filter);
	bool is_good =
		arguments_list(a, "FILTER", &list) && arguments_word(&list, "FILTER", &p->filter);
	while (is_good && list.left > 0) {
		if (arguments_accept(&list, "POLICY"))
			is_good = read_policy(v, &list);
		else if (arguments_accept(&list, "BATCH_SIZE"))
			is_good = arguments_u32(&list, "BATCH_SIZE", 1, UINT32_MAX, &v->batch_size);
		else
			return refuse(&list, "FILTER");
	}
	return is_good;
}

static bool read_vsim(struct parser *p, struct arguments *a)
{
	struct query_node *node = &p->h->vector;
	struct arg name, parameter;
	if (!arguments_word(a, "VSIM", &name) || !arguments_word(a, "VSIM", &parameter))
		return false;
	if (!word_starts_with(name, word_of("@")))
		return search_fail(a->error, "Missing @ prefix for vector field name");
	if (!word_starts_with(parameter, word_of("$")))
		return search_fail(a->error, "Invalid vector argument, expected a parameter name "
					     "starting with $");
	const struct schema_field *field = request_use_field(p->request, plan_bare_name(name));
	if (field == NULL || field->type != SCHEMA_VECTOR)
		return search_fail(a->error, "Expected a VECTOR field, but got `%.*s`",
				   WORD_PRINT(name));
	*node = (struct query_node){
		.kind = arguments_accept(a, "RANGE") ? QUERY_VECTOR_RANGE : QUERY_KNN,
		.field = field->number,
		.vector = { .parameter = { parameter.ptr + 1, parameter.len - 1 },
			    .alias = name,
			    .k = DEFAULT_K },
	};
	if (node->kind == QUERY_KNN ? arguments_accept(a, "KNN") && !read_knn(&node->vector, a)
				    : !read_range(&node->vector, a))
		return false;
	if (field->vector.algorithm != SCHEMA_HNSW &&
	    (node->vector.ef_runtime > 0 || node->vector.epsilon > 0))
		return search_fail(a->error, "EF_RUNTIME and EPSILON need an HNSW field");
	return (!arguments_accept(a, "FILTER") || read_filter(p, a)) &&
	       read_aliases(p, a, HYBRID_VECTOR);
}

static bool read_combine(struct parser *p, struct arguments *a)
{
	struct hybrid *h = p->h;
	h->is_linear = arguments_accept(a, "LINEAR");
	if (!h->is_linear && !arguments_accept(a, "RRF"))
		return search_fail(a->error, "COMBINE needs the method RRF or LINEAR");
	const char *method = h->is_linear ? "LINEAR" : "RRF";
	struct arguments list;
	bool has_alpha = false, has_beta = false, is_good = arguments_list(a, method, &list);
	while (is_good && list.left > 0) {
		if (arguments_accept(&list, "WINDOW"))
			is_good = read_count(&list, "WINDOW", &h->window);
		else if (arguments_accept(&list, "YIELD_SCORE_AS"))
			is_good = read_alias(p, &list, HYBRID_COMBINED);
		else if (!h->is_linear && arguments_accept(&list, "CONSTANT"))
			is_good = arguments_double(&list, "CONSTANT", 0, DBL_MAX, &h->constant);
		else if (h->is_linear && arguments_accept(&list, "ALPHA"))
			is_good = has_alpha = arguments_double(&list, "ALPHA", -DBL_MAX, DBL_MAX,
							       &h->weights[HYBRID_TEXT]);
		else if (h->is_linear && arguments_accept(&list, "BETA"))
			is_good = has_beta = arguments_double(&list, "BETA", -DBL_MAX, DBL_MAX,
							      &h->weights[HYBRID_VECTOR]);
		else
			return refuse(&list, method);
	}
	if (is_good && has_alpha != has_beta)
		return search_fail(a->error, "Missing value for %s", has_alpha ? "BETA" : "ALPHA");
	return is_good && read_aliases(p, a, HYBRID_COMBINED);
}

static bool parse_query(struct parser *p, const char *clause, struct arg text, struct query *ret)
{
	if (!query_parse(p->request->schema, &p->request->options, text, ret, p->error))
		return false;
	request_use_query(p->request, ret->root);
	return !query_has_vectors(ret->root) ||
	       search_fail(p->error, "Vector expressions are not allowed in FT.HYBRID %s", clause);
}

static bool find_vector(struct parser *p)
{
	const struct query_options *o = &p->request->options;
	struct query_vector *v = &p->h->vector.vector;
	const uint32_t bytes = p->request->schema->fields[p->h->vector.field].vector.bytes;
	for (uint32_t i = 0; i < o->param_count; i++)
		if (word_equals(o->params[2 * i], v->parameter))
			v->blob = o->params[2 * i + 1];
	if (v->blob.ptr == NULL)
		return search_fail(p->error, "No such parameter `%.*s`", WORD_PRINT(v->parameter));
	return v->blob.len == bytes ||
	       search_fail(
		       p->error,
		       "Error parsing vector similarity query: query vector blob size (%u) does "
		       "not match index's expected size (%u).",
		       v->blob.len, bytes);
}

/* The filter is the child of a KNN, and is intersected with a range. */
static void link_filter(struct hybrid *h)
{
	h->vector_root = &h->vector;
	if (h->vector.kind == QUERY_KNN) {
		h->vector.vector.k = MIN(h->vector.vector.k, h->window);
		h->vector.first = h->filter.root;
		h->vector.child_count = h->filter.root != NULL;
	} else if (h->filter.root != NULL) {
		h->vector.next = h->filter.root;
		h->filtered_range = (struct query_node){ .kind = QUERY_AND,
							 .child_count = 2,
							 .first = &h->vector,
							 .proximity.slop = QUERY_SLOP_ANY };
		h->vector_root = &h->filtered_range;
	}
}

static bool name_scores(struct parser *p)
{
	struct match_plan *plan = &p->request->plan;
	plan->distance_names = mem_alloc(sizeof(p->h->aliases));
	for (const struct arg *name = p->h->aliases; name < p->h->aliases + HYBRID_SCORES; name++) {
		if (name->ptr == NULL)
			continue;
		if (schema_find(p->request->schema, *name) != NULL)
			return search_fail(p->error, "Property `%.*s` already exists in schema",
					   WORD_PRINT(*name));
		plan->distance_names[plan->distance_count++] = *name;
	}
	return true;
}

bool hybrid_parse(struct search_request *r, struct arguments *args)
{
	struct hybrid *h = (struct hybrid *)r;
	struct plan *plan = &h->aggregate.plan;
	struct parser p = { .h = h, .request = r, .error = args->error };
	*args = (struct arguments){ r->call.args, r->call.count, p.error }; /* no query is first */
	h->window = DEFAULT_WINDOW;
	h->constant = DEFAULT_CONSTANT;
	h->weights[HYBRID_TEXT] = DEFAULT_ALPHA;
	h->weights[HYBRID_VECTOR] = DEFAULT_BETA;
	r->options.dialect = 2;
	r->call.limits.aggregate_results_max = r->call.limits.search_results_max;
	if (!read_search(&p, args) || !read_vsim(&p, args) ||
	    (arguments_accept(args, "COMBINE") && !read_combine(&p, args)) ||
	    !plan_parse_hybrid(plan, r, args, h->aliases[HYBRID_COMBINED].ptr == NULL) ||
	    !parse_query(&p, "SEARCH", p.text, &r->plan.query) ||
	    (p.filter.ptr != NULL && !parse_query(&p, "VSIM FILTER", p.filter, &h->filter)) ||
	    !find_vector(&p))
		return false;
	link_filter(h);
	return name_scores(&p) && plan_bind(plan, r, p.error);
}
