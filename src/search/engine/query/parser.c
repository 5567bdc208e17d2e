/* The tools of the query parser: tokens, parameters, errors, memory and nodes. */
#include "query/parser.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"

struct query_parameter {
	struct arg name, value;
};

void query_fini(struct query *query)
{
	expr_heap_fini(&query->heap);
	*query = (struct query){ 0 };
}

static int compare_parameters(const void *left, const void *right)
{
	const struct query_parameter *a = left, *b = right;
	return word_compare(a->name, b->name);
}

static void sort_parameters(struct query_parser *p)
{
	const struct arg *given = p->options->params;
	size_t count = p->options->param_count;
	p->parameters = mem_alloc(count * sizeof(*p->parameters));
	for (size_t i = 0; i < count; i++)
		p->parameters[i] = (struct query_parameter){ given[2 * i], given[2 * i + 1] };
	qsort(p->parameters, count, sizeof(*p->parameters), compare_parameters);
	for (size_t i = 1; i < count; i++)
		if (word_equals(p->parameters[i - 1].name, p->parameters[i].name))
			parser_fail(p, "Duplicate parameter `%.*s`",
				    WORD_PRINT(p->parameters[i].name));
}

static void exceed_limit(struct query_parser *p, int limit, const char *unit)
{
	parser_fail(p, "Syntax error at offset %u: the query has more than %d %s", p->token.offset,
		    limit, unit);
}

static void count_bytes(struct query_parser *p, uint32_t bytes)
{
	p->bytes += bytes;
	if (p->bytes > QUERY_BYTES_MAX)
		exceed_limit(p, QUERY_BYTES_MAX, "bytes");
}

void parser_init(struct query_parser *p)
{
	p->query.heap.bytes_max = SIZE_MAX;
	p->token.text = p->last_word = word_of("");
	count_bytes(p, p->text.len);
	sort_parameters(p);
	parser_take(p);
}

void parser_fini(struct query_parser *p)
{
	mem_free(p->parameters);
	stop_words_fini(&p->stop_words);
	buf_free(&p->unescaped);
	buf_free(&p->folded);
}

void parser_fail(struct query_parser *p, const char *format, ...)
{
	if (p->has_failed)
		return;
	va_list values;
	va_start(values, format);
	vsnprintf(p->error->text, sizeof(p->error->text), format, values);
	va_end(values);
	for (char *c = p->error->text; *c; c++)
		if (iscntrl((uint8_t)*c))
			*c = ' ';
	p->has_failed = true;
	p->token =
		(struct query_token){ .kind = TOKEN_END, .end = p->text.len, .text = word_of("") };
}

void parser_fail_at(struct query_parser *p, const struct query_token *token, const char *problem)
{
	struct arg near =
		token->kind >= TOKEN_WORD || p->last_word.len == 0 ? token->text : p->last_word;
	parser_fail(p, "%s at offset %u near %.*s", problem, token->offset, WORD_PRINT(near));
}

void parser_reject(struct query_parser *p)
{
	parser_fail_at(p, &p->token, "Syntax error");
}

void parser_reject_empty(struct query_parser *p)
{
	parser_fail(
		p,
		"Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
}

struct query_token parser_take(struct query_parser *p)
{
	struct query_token token = p->token;
	if (token.kind >= TOKEN_WORD)
		p->last_word = token.text;
	p->token = query_lex(p->text, p->options->dialect, &token);
	return token;
}

int parser_peek(const struct query_parser *p)
{
	return query_lex(p->text, p->options->dialect, &p->token).kind;
}

bool parser_accept(struct query_parser *p, int kind)
{
	if (p->token.kind != kind)
		return false;
	parser_take(p);
	return true;
}

bool parser_accept_keyword(struct query_parser *p, const char *keyword)
{
	return word_is(p->token.text, keyword) && parser_accept(p, TOKEN_WORD);
}

struct query_token parser_expect(struct query_parser *p, int kind)
{
	if (p->token.kind != kind)
		parser_reject(p);
	return parser_take(p);
}

bool parser_is_at_value(const struct query_parser *p)
{
	int kind = p->token.kind;
	return kind == TOKEN_WORD || kind == TOKEN_NUMBER || kind == TOKEN_QUOTED ||
	       kind == TOKEN_PARAMETER;
}

struct query_token parser_expect_value(struct query_parser *p)
{
	if (!parser_is_at_value(p))
		parser_reject(p);
	return parser_take(p);
}

struct arg parser_parameter(struct query_parser *p, const struct query_token *token)
{
	struct query_parameter key = { .name = token->text };
	const struct query_parameter *found = bsearch(&key, p->parameters, p->options->param_count,
						      sizeof(key), compare_parameters);
	if (p->options->dialect == 1)
		parser_fail_at(p, token, "Syntax error");
	else if (!found)
		parser_fail(p, "No such parameter `%.*s`", WORD_PRINT(token->text));
	return found ? found->value : word_of("");
}

struct arg parser_value(struct query_parser *p, const struct query_token *token)
{
	if (!token->is_parameter)
		return token->text;
	struct arg value = parser_parameter(p, token);
	count_bytes(p, value.len);
	return p->has_failed ? word_of("") : value;
}

double parser_number(struct query_parser *p, bool *is_excluded)
{
	double sign = 1, value = 0;
	if (is_excluded)
		*is_excluded = parser_accept(p, '(');
	while (parser_accept(p, '-'))
		sign = -sign;
	struct query_token token =
		parser_expect(p, p->token.is_parameter ? TOKEN_PARAMETER : TOKEN_NUMBER);
	struct arg text = parser_value(p, &token);
	if (is_excluded && text.len > 0 && text.ptr[0] == '(') {
		*is_excluded = true;
		text = (struct arg){ text.ptr + 1, text.len - 1 };
	}
	if (num_parse_double((const char *)text.ptr, text.len, &value))
		return sign * value;
	if (token.is_parameter)
		parser_fail(p, "Invalid numeric value (%.*s) for parameter `%.*s`",
			    WORD_PRINT(text), WORD_PRINT(token.text));
	else
		parser_fail_at(p, &token, "Syntax error: number out of range");
	return 0;
}

struct arg parser_unescape(struct query_parser *p, struct arg text)
{
	if (text.len == 0 || !memchr(text.ptr, '\\', text.len))
		return text;
	uint32_t len = 0;
	buf_reserve(&p->unescaped, text.len);
	for (uint32_t i = 0; i < text.len; i++) {
		i += query_is_escape(text, i);
		p->unescaped.data[len++] = (char)text.ptr[i];
	}
	return (struct arg){ (const uint8_t *)p->unescaped.data, len };
}

struct arg parser_fold(struct query_parser *p, struct arg text)
{
	buf_clear(&p->folded);
	text_fold(text, &p->folded);
	return (struct arg){ (const uint8_t *)p->folded.data, (uint32_t)p->folded.len };
}

struct arg parser_keep(struct query_parser *p, struct arg text)
{
	if (text.len == 0)
		return word_of("");
	void *copy = expr_heap_take(&p->query.heap, text.len);
	return (struct arg){ memcpy(copy, text.ptr, text.len), text.len };
}

struct text_pattern parser_pattern(struct query_parser *p, const struct query_token *token,
				   bool keeps_case)
{
	struct arg text = parser_value(p, token);
	if (token->pattern != TEXT_WILDCARD)
		text = parser_unescape(p, text);
	if (!keeps_case)
		text = parser_fold(p, text);
	if ((token->pattern == TEXT_WILDCARD || token->pattern == TEXT_FUZZY) &&
	    text.len > TEXT_PATTERN_BYTES_MAX)
		parser_fail(p, "Syntax error at offset %u: the pattern has more than %d bytes",
			    token->offset, TEXT_PATTERN_BYTES_MAX);
	return (struct text_pattern){ .text = parser_keep(p, text), .kind = token->pattern };
}

const struct schema_field *parser_field(struct query_parser *p, const struct query_token *name)
{
	const struct schema_field *field = schema_find(p->schema, parser_unescape(p, name->text));
	if (!field && p->options->dialect > 1)
		parser_fail_at(p, name, "Unknown field");
	return field;
}

const struct schema_field *parser_typed_field(struct query_parser *p,
					      const struct query_token *name, enum schema_type type)
{
	const struct schema_field *field = parser_field(p, name);
	if (!field || field->type == type)
		return field;
	if (p->options->dialect > 1)
		parser_fail(p, "Expected a %s field at offset %u near %.*s",
			    schema_type_names[type], name->offset, WORD_PRINT(name->text));
	return NULL;
}

struct query_node *parser_node(struct query_parser *p, enum query_kind kind)
{
	if (++p->node_count > QUERY_NODES_MAX)
		exceed_limit(p, QUERY_NODES_MAX, "terms and operators");
	struct query_node *node = expr_heap_take(&p->query.heap, sizeof(*node));
	memset(node, 0, sizeof(*node));
	node->kind = kind;
	node->weight = 1;
	if (kind == QUERY_AND)
		node->proximity = p->options->proximity;
	return node;
}

struct query_node *parser_field_node(struct query_parser *p, enum query_kind kind,
				     const struct schema_field *field)
{
	if (!field || field->flags & SCHEMA_NOINDEX)
		return parser_node(p, QUERY_NOTHING);
	struct query_node *node = parser_node(p, kind);
	node->field = field->number;
	return node;
}

struct query_node *parser_adopt(struct query_node *parent, struct query_node *child)
{
	if (!child)
		return parent;
	if (parent->last)
		parent->last->next = child;
	else
		parent->first = child;
	parent->last = child;
	parent->child_count++;
	return parent;
}

/* The shape matters for SLOP, which measures between the children of one node. */
struct query_node *parser_join(struct query_parser *p, enum query_kind kind,
			       struct query_node *left, struct query_node *right)
{
	if (!left || !right)
		return left ? left : right;
	if (left->kind == kind && !left->is_closed)
		return parser_adopt(left, right);
	if (right->kind != kind || right->is_closed)
		return parser_adopt(parser_adopt(parser_node(p, kind), left), right);
	left->next = right->first;
	right->first = left;
	right->child_count++;
	return right;
}
