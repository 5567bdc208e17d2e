/* Parses KNN and VECTOR_RANGE. */
#include "bulkhead/base/num.h"
#include "query/parser.h"

#define BAD_QUERY "Error parsing vector similarity query: "

/* Consumes the parameter that holds the vector, and returns a node with it. */
static struct query_node *parse_vector(struct query_parser *p, enum query_kind kind,
				       const struct query_token *name)
{
	struct query_token token = parser_expect(p, TOKEN_PARAMETER);
	const struct schema_field *field = parser_typed_field(p, name, SCHEMA_VECTOR);
	struct query_node *node = parser_field_node(p, kind, field);
	node->vector.blob = parser_parameter(p, &token);
	node->vector.parameter = parser_keep(p, token.text);
	if (field && node->vector.blob.len != field->vector.bytes)
		parser_fail(
			p,
			BAD_QUERY
			"query vector blob size (%u) does not match index's expected size (%u).",
			node->vector.blob.len, field->vector.bytes);
	return node;
}

struct query_node *query_parse_vector_range(struct query_parser *p, const struct query_token *name)
{
	double radius = parser_number(p, NULL);
	struct query_node *node = parse_vector(p, QUERY_VECTOR_RANGE, name);
	if (radius < 0)
		parser_fail(p, BAD_QUERY "negative radius (%g) given in a range query", radius);
	node->vector.radius = radius;
	return node;
}

static uint64_t parse_k(struct query_parser *p)
{
	struct query_token token = parser_expect_value(p);
	struct arg text = parser_value(p, &token);
	int64_t k;
	if (num_parse_i64((const char *)text.ptr, text.len, &k) && k >= 0)
		return k;
	if (token.is_parameter)
		parser_fail(p, "Invalid numeric value (%.*s) for parameter `%.*s`",
			    WORD_PRINT(text), WORD_PRINT(token.text));
	else
		parser_fail_at(p, &token, "Syntax error");
	return 0;
}

static void parse_knn_options(struct query_parser *p, struct query_node *node)
{
	while (p->token.kind == TOKEN_WORD) {
		struct arg name = parser_take(p).text;
		struct query_token token = parser_expect_value(p);
		struct arg value = parser_value(p, &token);
		if (word_is(name, "AS") && node->vector.alias.len == 0)
			node->vector.alias = parser_keep(p, value);
		else if (!parser_set_vector_option(p, node, name, value))
			parser_reject_vector_option(p, "Invalid option");
	}
}

static struct arg default_alias(struct query_parser *p, struct arg field)
{
	struct buf *name = &p->folded;
	buf_clear(name);
	buf_append_str(name, "__");
	buf_append(name, field.ptr, field.len);
	buf_append_str(name, "_score");
	return parser_keep(p, (struct arg){ (const uint8_t *)name->data, (uint32_t)name->len });
}

struct query_node *query_parse_knn(struct query_parser *p, struct query_node *filter)
{
	if (p->options->dialect == 1 || !parser_accept(p, '[') || !parser_accept_keyword(p, "KNN"))
		parser_reject(p);
	uint64_t k = parse_k(p);
	struct query_token name = parser_expect(p, TOKEN_FIELD);
	struct query_node *node = parser_adopt(parse_vector(p, QUERY_KNN, &name), filter);
	node->vector.k = k;
	parse_knn_options(p, node);
	parser_expect(p, ']');
	if (parser_accept(p, TOKEN_ARROW))
		query_parse_attributes(p, node);
	if (node->vector.alias.len == 0)
		node->vector.alias = default_alias(p, parser_unescape(p, name.text));
	return node;
}
