/* Parses an expression by precedence climbing. From weakest to strongest, the operators are:
 *
 *	||    &&    !    == != < <= > >=    + -    * / %    ^
 *
 * Comparisons do not associate, and ^ associates to the right. A sign belongs to a number, so -2^2
 * is 4, as in Redis. Redis skips punctuation that it does not know; here that is a syntax error.
 */
#include "expr-local.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/search/schema/arguments.h"

enum level { LEVEL_OR, LEVEL_AND, LEVEL_COMPARISON, LEVEL_SUM, LEVEL_PRODUCT, LEVEL_POWER };

/* An operator comes before any that is its prefix. */
static const struct {
	const char *text;
	enum level level;
} operators[OPERATOR__COUNT] = {
	[OPERATOR_OR] = { "||", LEVEL_OR },
	[OPERATOR_AND] = { "&&", LEVEL_AND },
	[OPERATOR_EQUAL] = { "==", LEVEL_COMPARISON },
	[OPERATOR_UNEQUAL] = { "!=", LEVEL_COMPARISON },
	[OPERATOR_AT_MOST] = { "<=", LEVEL_COMPARISON },
	[OPERATOR_AT_LEAST] = { ">=", LEVEL_COMPARISON },
	[OPERATOR_LESS] = { "<", LEVEL_COMPARISON },
	[OPERATOR_GREATER] = { ">", LEVEL_COMPARISON },
	[OPERATOR_ADD] = { "+", LEVEL_SUM },
	[OPERATOR_SUBTRACT] = { "-", LEVEL_SUM },
	[OPERATOR_MULTIPLY] = { "*", LEVEL_PRODUCT },
	[OPERATOR_DIVIDE] = { "/", LEVEL_PRODUCT },
	[OPERATOR_MODULO] = { "%", LEVEL_PRODUCT },
	[OPERATOR_POWER] = { "^", LEVEL_POWER },
};

static const struct expr_function special_forms[] = {
	{ "case", 3, 3, .kind = NODE_CASE },
	{ "exists", 1, 1, .kind = NODE_EXISTS },
	{ "matched_terms", 0, 1, .kind = NODE_TERMS },
	{ 0 },
};

struct parser {
	struct expr *expr;
	uint8_t *start, *at, *end; /* of a terminated copy, which is unescaped in place */
	unsigned depth, node_count;
	struct search_error *error;
};

static struct expr_node *parse_chain(struct parser *p, enum level weakest);

static struct expr_node *syntax_error(struct parser *p)
{
	search_fail(p->error, "Syntax error at offset %td near '%.20s'", p->at - p->start, p->at);
	return NULL;
}

static struct expr_node *limit_error(struct parser *p, int limit, const char *unit)
{
	search_fail(p->error, "Syntax error at offset %td: an expression has at most %d %s",
		    p->at - p->start, limit, unit);
	return NULL;
}

static uint8_t peek(struct parser *p)
{
	while (isspace(*p->at))
		p->at++;
	return *p->at;
}

static bool accept(struct parser *p, uint8_t c)
{
	if (peek(p) != c)
		return false;
	p->at++;
	return true;
}

static struct expr_node *add_node(struct parser *p, struct expr_node node)
{
	if (++p->node_count > EXPR_NODES_MAX)
		return limit_error(p, EXPR_NODES_MAX, "operands");
	return memcpy(expr_heap_take(&p->expr->heap, sizeof(node)), &node, sizeof(node));
}

static struct expr_node *add_literal(struct parser *p, struct expr_value value)
{
	return add_node(p, (struct expr_node){ .kind = NODE_LITERAL, .literal = value });
}

/* Adds a node that reads the property `name`. */
static struct expr_node *add_reader(struct parser *p, struct expr_node node, struct arg name)
{
	struct expr *e = p->expr;
	while (node.property < e->property_count &&
	       !word_equals(e->properties[node.property], name))
		node.property++;
	if (node.property == EXPR_PROPERTIES_MAX)
		return limit_error(p, EXPR_PROPERTIES_MAX, "properties");
	if (node.property == e->property_count) {
		e->properties = mem_realloc(e->properties, ++e->property_count * sizeof(name));
		e->properties[node.property] = name;
	}
	return add_node(p, node);
}

static bool is_escape(const uint8_t *at)
{
	return at[0] == '\\' && (ispunct(at[1]) || isspace(at[1]));
}

static uint8_t take_character(struct parser *p)
{
	p->at += is_escape(p->at);
	return *p->at++;
}

static struct expr_node *parse_property(struct parser *p)
{
	uint8_t *name = p->at;
	uint32_t len = 0;
	while (isalnum(*p->at) || *p->at == '_' || !isascii(*p->at) || is_escape(p->at))
		name[len++] = take_character(p);
	if (len == 0)
		return syntax_error(p);
	return add_reader(p, (struct expr_node){ .kind = NODE_PROPERTY },
			  (struct arg){ name, len });
}

static struct expr_node *parse_string(struct parser *p)
{
	const uint8_t quote = *p->at++;
	uint8_t *text = p->at;
	size_t len = 0;
	while (p->at < p->end && *p->at != quote)
		text[len++] = take_character(p);
	return accept(p, quote) ? add_literal(p, expr_string(text, len)) : syntax_error(p);
}

static struct expr_node *parse_number(struct parser *p)
{
	char *end;
	double number = strtod((char *)p->at, &end);
	if (end == (char *)p->at || isnan(number))
		return syntax_error(p);
	p->at = (uint8_t *)end;
	return add_literal(p, expr_number(number));
}

static const struct expr_function *find_function(struct arg name)
{
	static const struct expr_function *const tables[] = {
		special_forms, expr_math_functions, expr_string_functions, expr_time_functions,
		NULL,
	};
	for (size_t i = 0; tables[i] != NULL; i++) {
		for (const struct expr_function *f = tables[i]; f->name != NULL; f++) {
			if (word_is(name, f->name))
				return f;
		}
	}
	return NULL;
}

static bool check_arity(struct parser *p, const struct expr_function *f, uint32_t count)
{
	if (count >= f->arguments_min && count <= f->arguments_max)
		return true;
	if (f->arguments_min == f->arguments_max)
		return search_fail(p->error, "Function '%s' expects %u arguments, but got %u",
				   f->name, f->arguments_min, count);
	return search_fail(p->error,
			   "Function '%s' expects between %u and %u arguments, but got %u", f->name,
			   f->arguments_min, f->arguments_max, count);
}

static struct expr_node *parse_call(struct parser *p, const struct expr_function *f)
{
	struct expr_node call = { .kind = f->kind, .function = f };
	for (struct expr_node **link = &call.child; !accept(p, ')'); link = &(*link)->next) {
		if (call.argument_count++ > 0 && !accept(p, ','))
			return syntax_error(p);
		if ((*link = parse_chain(p, LEVEL_OR)) == NULL)
			return NULL;
	}
	if (!check_arity(p, f, call.argument_count))
		return NULL;
	if (f->kind == NODE_TERMS)
		return add_reader(p, call, word_of(EXPR_TERMS_PROPERTY));
	return add_node(p, call);
}

static struct expr_node *parse_symbol(struct parser *p)
{
	struct arg name = { p->at, 0 };
	for (; isalnum(*p->at) || *p->at == '_'; p->at++)
		name.len++;
	if (word_equals(name, word_of("NULL")))
		return add_literal(p, (struct expr_value){ .type = EXPR_NULL });
	if (word_is(name, "inf"))
		return add_literal(p, expr_number(INFINITY));
	const bool is_call = accept(p, '(');
	const struct expr_function *f = is_call ? find_function(name) : NULL;
	if (f != NULL)
		return parse_call(p, f);
	search_fail(p->error, "Unknown %s '%.*s' at offset %td",
		    is_call ? "function name" : "symbol", WORD_PRINT(name), name.ptr - p->start);
	return NULL;
}

static struct expr_node *parse_operand(struct parser *p)
{
	if (accept(p, '(')) {
		struct expr_node *inner = parse_chain(p, LEVEL_OR);
		return inner == NULL || accept(p, ')') ? inner : syntax_error(p);
	}
	if (accept(p, '!')) {
		struct expr_node node = { NODE_NOT, .child = parse_chain(p, LEVEL_COMPARISON) };
		return node.child != NULL ? add_node(p, node) : NULL;
	}
	if (accept(p, '@'))
		return parse_property(p);
	if (*p->at == '"' || *p->at == '\'')
		return parse_string(p);
	return isalpha(*p->at) ? parse_symbol(p) : parse_number(p);
}

static bool peek_operator(struct parser *p, enum expr_operator *ret)
{
	peek(p);
	for (enum expr_operator op = 0; op < OPERATOR__COUNT; op++) {
		if (strncmp((char *)p->at, operators[op].text, strlen(operators[op].text)) == 0) {
			*ret = op;
			return true;
		}
	}
	return false;
}

/* Each right operand takes the stronger operators, so the chain can be evaluated in its order. */
static struct expr_node *parse_chain(struct parser *p, enum level weakest)
{
	if (++p->depth > EXPR_DEPTH_MAX)
		return limit_error(p, EXPR_DEPTH_MAX, "levels");
	struct expr_node *first = parse_operand(p), *last = first;
	enum expr_operator op;
	while (last != NULL && peek_operator(p, &op) && operators[op].level >= weakest) {
		const enum level level = operators[op].level;
		if (level == LEVEL_COMPARISON && operators[last->joined_by].level == level)
			return syntax_error(p);
		p->at += strlen(operators[op].text);
		last->next = parse_chain(p, level == LEVEL_POWER ? level : level + 1);
		if ((last = last->next) != NULL)
			last->joined_by = op;
	}
	p->depth--;
	if (last == NULL || last == first)
		return last;
	return add_node(p, (struct expr_node){ .kind = NODE_CHAIN, .child = first });
}

struct expr *expr_parse(struct arg text, struct search_error *error)
{
	if (text.len > EXPR_TEXT_MAX) {
		search_fail(error, "An expression has at most %u bytes", EXPR_TEXT_MAX);
		return NULL;
	}
	struct expr *e = mem_calloc(1, sizeof(*e));
	e->heap.bytes_max = SIZE_MAX;
	uint8_t *copy = expr_heap_take(&e->heap, text.len + 1);
	if (text.len > 0)
		memcpy(copy, text.ptr, text.len);
	copy[text.len] = '\0';
	struct parser p = { e, copy, copy, copy + text.len, .error = error };
	e->root = parse_chain(&p, LEVEL_OR);
	if (e->root != NULL && p.at == p.end)
		return e;
	if (e->root != NULL)
		syntax_error(&p);
	expr_destroy(e);
	return NULL;
}

void expr_destroy(struct expr *e)
{
	if (e == NULL)
		return;
	expr_heap_fini(&e->heap);
	mem_free(e->properties);
	mem_free(e);
}

size_t expr_bytes(const struct expr *e)
{
	return sizeof(*e) + e->heap.bytes + e->property_count * sizeof(*e->properties);
}

uint32_t expr_property_count(const struct expr *e)
{
	return e->property_count;
}

struct arg expr_property(const struct expr *e, uint32_t i)
{
	return e->properties[i];
}
