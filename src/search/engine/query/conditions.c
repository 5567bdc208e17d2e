/* Parses the conditions on TAG, NUMERIC and GEO fields, and ismissing(). */
#include <math.h>

#include "query/parser.h"

/* Several words are one tag, with a blank between them. */
static struct text_pattern parse_tag(struct query_parser *p, bool keeps_case)
{
	struct query_token token =
		p->token.kind == TOKEN_PATTERN ? parser_take(p) : parser_expect_value(p);
	if (token.kind == TOKEN_PATTERN || !parser_is_at_value(p))
		return parser_pattern(p, &token, keeps_case);
	struct buf joined = { 0 };
	for (;;) {
		struct arg word = parser_unescape(p, parser_value(p, &token));
		buf_append(&joined, word.ptr, word.len);
		if (!parser_is_at_value(p))
			break;
		buf_append(&joined, " ", 1);
		token = parser_take(p);
	}
	struct arg text = { (const uint8_t *)joined.data, (uint32_t)joined.len };
	text = parser_keep(p, keeps_case ? text : parser_fold(p, text));
	buf_free(&joined);
	return (struct text_pattern){ .text = text };
}

struct query_node *query_parse_tags(struct query_parser *p, const struct query_token *name)
{
	const struct schema_field *field = parser_typed_field(p, name, SCHEMA_TAG);
	uint32_t flags = field ? field->flags : 0;
	struct query_node *any = NULL;
	parser_expect(p, '{');
	do {
		struct query_node *node = parser_field_node(p, QUERY_TAG, field);
		node->tag = parse_tag(p, flags & SCHEMA_CASESENSITIVE);
		if (node->tag.kind == TEXT_EXACT && node->tag.text.len == 0 &&
		    !(flags & SCHEMA_INDEXEMPTY))
			parser_reject_empty(p);
		any = parser_join(p, QUERY_OR, any, node);
	} while (parser_accept(p, '|'));
	parser_expect(p, '}');
	return any;
}

static struct query_node *range_node(struct query_parser *p, const struct query_token *name,
				     struct query_range range)
{
	struct query_node *node =
		parser_field_node(p, QUERY_NUMERIC, parser_typed_field(p, name, SCHEMA_NUMERIC));
	node->range = range;
	return node;
}

double query_unit_metres(struct arg name)
{
	static const char *const names[] = { "m", "km", "mi", "ft", NULL };
	static const double metres[] = { 1, 1000, 1609.34, 0.3048 };
	const int i = word_find(names, name);
	return i < 0 ? 0 : metres[i];
}

static struct query_node *parse_circle(struct query_parser *p, const struct query_token *name,
				       double longitude, double latitude)
{
	double radius = parser_number(p, NULL);
	struct query_token unit = parser_expect_value(p);
	const double metres = query_unit_metres(parser_value(p, &unit));
	if (metres == 0)
		parser_fail_at(p, &unit, "Syntax error: Invalid GeoFilter unit");
	radius *= metres;
	struct query_node *node =
		parser_field_node(p, QUERY_GEO, parser_typed_field(p, name, SCHEMA_GEO));
	if (fabs(longitude) > 180 || fabs(latitude) > 90)
		parser_fail_at(p, name, "Syntax error: Invalid GeoFilter lat/lon");
	if (radius <= 0)
		parser_fail_at(p, name, "Syntax error: Invalid GeoFilter radius");
	node->circle = (struct query_circle){ longitude, latitude, radius };
	return node;
}

/* One number is a value, two are a range, and three with a unit are a circle. */
static struct query_node *parse_numbers(struct query_parser *p, const struct query_token *name)
{
	struct query_range range = { 0 };
	range.max = range.min = parser_number(p, &range.excludes_min);
	if (p->token.kind != ']' || range.excludes_min || p->options->dialect == 1)
		range.max = parser_number(p, &range.excludes_max);
	if (p->token.kind == ']' || range.excludes_min || range.excludes_max)
		return range_node(p, name, range);
	return parse_circle(p, name, range.min, range.max);
}

struct query_node *query_parse_brackets(struct query_parser *p, const struct query_token *name)
{
	parser_expect(p, '[');
	bool is_vector = p->options->dialect > 1 && parser_accept_keyword(p, "VECTOR_RANGE");
	struct query_node *node =
		is_vector ? query_parse_vector_range(p, name) : parse_numbers(p, name);
	parser_expect(p, ']');
	if (node->kind == QUERY_NUMERIC && node->range.min > node->range.max)
		node->kind = QUERY_NOTHING;
	return node;
}

struct query_node *query_parse_comparison(struct query_parser *p, const struct query_token *name)
{
	struct arg sign = parser_take(p).text;
	double value = parser_number(p, NULL);
	struct query_range range = {
		.min = sign.ptr[0] == '<' ? -INFINITY : value,
		.max = sign.ptr[0] == '>' ? INFINITY : value,
		.excludes_min = word_is(sign, ">"),
		.excludes_max = word_is(sign, "<"),
	};
	struct query_node *node = range_node(p, name, range);
	return word_is(sign, "!=") ? parser_adopt(parser_node(p, QUERY_NOT), node) : node;
}

struct query_node *query_parse_missing(struct query_parser *p)
{
	parser_expect(p, '(');
	struct query_token name = parser_expect(p, TOKEN_FIELD);
	parser_expect(p, ')');
	const struct schema_field *field = parser_field(p, &name);
	if (field && !(field->flags & SCHEMA_INDEXMISSING))
		parser_fail_at(p, &name,
			       "'ismissing' requires defining the field with 'INDEXMISSING'");
	return parser_field_node(p, QUERY_MISSING, field);
}
