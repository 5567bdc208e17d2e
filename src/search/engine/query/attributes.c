/* Parses the attributes of an expression, and the options of vector queries. */
#include <math.h>
#include <sys/param.h>

#include "bulkhead/base/num.h"
#include "query/parser.h"

#define INVALID_VALUE "Invalid value was given"
#define SPECIFIED_TWICE "Parameter was specified twice"
#define NOT_HYBRID "hybrid query attributes were sent for a non-hybrid query"

void parser_reject_vector_option(struct query_parser *p, const char *reason)
{
	parser_fail(p, "Error parsing vector similarity parameters: %s", reason);
}

static void require(struct query_parser *p, bool condition, const char *reason)
{
	if (!condition)
		parser_reject_vector_option(p, reason);
}

static bool read_finite(struct arg text, double *ret)
{
	return num_parse_double((const char *)text.ptr, text.len, ret) && isfinite(*ret);
}

static void set_count(struct query_parser *p, struct arg value, uint32_t max, uint32_t *option)
{
	uint64_t count = 0;
	num_parse_u64((const char *)value.ptr, value.len, &count);
	require(p, *option == 0, SPECIFIED_TWICE);
	require(p, count > 0 && count <= max, INVALID_VALUE);
	*option = (uint32_t)count;
}

bool parser_set_vector_option(struct query_parser *p, struct query_node *node, struct arg name,
			      struct arg value)
{
	struct query_vector *v = &node->vector;
	bool is_hnsw = p->schema->fields[node->field].vector.algorithm == SCHEMA_HNSW;
	if (word_is(name, "EF_RUNTIME")) {
		require(p, is_hnsw && node->kind == QUERY_KNN, "Invalid option");
		set_count(p, value, SCHEMA_EF_MAX, &v->ef_runtime);
	} else if (word_is(name, "EPSILON")) {
		require(p, is_hnsw, "Invalid option");
		require(p, node->kind == QUERY_VECTOR_RANGE,
			"range query attributes were sent for a non-range query");
		require(p, v->epsilon == 0, SPECIFIED_TWICE);
		require(p, read_finite(value, &v->epsilon) && v->epsilon > 0, INVALID_VALUE);
	} else if (word_is(name, "BATCH_SIZE")) {
		require(p, node->child_count > 0, NOT_HYBRID);
		set_count(p, value, UINT32_MAX, &v->batch_size);
	} else if (word_is(name, "HYBRID_POLICY")) {
		require(p, node->child_count > 0, NOT_HYBRID);
		require(p, v->policy == VECTOR_POLICY_AUTO, SPECIFIED_TWICE);
		require(p, word_is(value, "BATCHES") || word_is(value, "ADHOC_BF"),
			"invalid hybrid policy was given");
		v->policy = word_is(value, "BATCHES") ? VECTOR_POLICY_GRAPH : VECTOR_POLICY_EXACT;
	} else {
		return false;
	}
	if (v->policy == VECTOR_POLICY_EXACT) {
		require(p, v->batch_size == 0, "'batch size' is irrelevant for 'ADHOC_BF' policy");
		require(p, v->ef_runtime == 0, "'EF_RUNTIME' is irrelevant for 'ADHOC_BF' policy");
	}
	return true;
}

static bool read_boolean(struct arg text, bool *ret)
{
	*ret = word_is(text, "true") || word_is(text, "1");
	return *ret || word_is(text, "false") || word_is(text, "0");
}

static bool read_slop(struct arg text, int32_t *ret)
{
	int64_t slop;
	if (!num_parse_i64((const char *)text.ptr, text.len, &slop) || slop < QUERY_SLOP_ANY)
		return false;
	*ret = (int32_t)MIN(slop, INT32_MAX);
	return true;
}

/* Returns false if the value is not valid. */
static bool set_attribute(struct query_parser *p, struct query_node *node, struct arg name,
			  struct arg value)
{
	/* Only an intersection has distances, and a phrase's are fixed. */
	struct query_proximity unused;
	struct query_proximity *proximity =
		node->kind == QUERY_AND && !node->is_phrase ? &node->proximity : &unused;
	bool is_vector = node->kind == QUERY_KNN || node->kind == QUERY_VECTOR_RANGE;
	if (word_is(name, "weight"))
		return read_finite(value, &node->weight) && node->weight >= 0;
	if (word_is(name, "slop"))
		return read_slop(value, &proximity->slop);
	if (word_is(name, "inorder"))
		return read_boolean(value, &proximity->is_ordered);
	if (is_vector && word_is(name, "yield_distance_as")) {
		if (node->vector.alias.len > 0)
			parser_fail(p,
				    "Distance field was specified twice for vector query: "
				    "%.*s and %.*s",
				    WORD_PRINT(node->vector.alias), WORD_PRINT(value));
		node->vector.alias = parser_keep(p, value);
		return value.len > 0;
	}
	if (!is_vector || !parser_set_vector_option(p, node, name, value))
		parser_fail(p, "Invalid attribute %.*s", WORD_PRINT(name));
	return true;
}

void query_parse_attributes(struct query_parser *p, struct query_node *node)
{
	if (!node)
		node = parser_node(p, QUERY_NOTHING);
	node->is_closed = true;
	parser_expect(p, '{');
	do {
		if (p->token.kind != TOKEN_PARAMETER)
			continue;
		struct arg name = parser_take(p).text;
		parser_expect(p, ':');
		struct query_token token = parser_expect_value(p);
		struct arg value = parser_value(p, &token);
		if (!set_attribute(p, node, name, value))
			parser_fail(p, "Invalid value (%.*s) for `%.*s`", WORD_PRINT(value),
				    WORD_PRINT(name));
	} while (parser_accept(p, ';'));
	parser_expect(p, '}');
}
