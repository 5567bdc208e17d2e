/*
 * Parses the operators of a query, by precedence climbing. The dialects differ in how far an
 * operator reaches:
 *
 *   query        dialect 1        dialect 2
 *   -a b         -(a b)           (-a) b
 *   @f:a b       @f:(a b)         (@f:a) b
 *   @f:a|b       @f:(a|b)         (@f:a)|b
 *   a "b"|c      a ("b"|c)        (a "b")|c
 *   @f:a b*      (@f:a) b*        @f:(a b*)
 */
#include "query/parser.h"

/* An operand extends over the tokens whose strength is above its operator's. */
struct precedence {
	/* Operators. The first three are also the strengths of their tokens. */
	int either, negation, optional, both, field;
	/* The other tokens that start an expression, and so continue an intersection. */
	int quote, word, pattern;
};

static const struct precedence dialects[] = {
	[1] = { .optional = 1,
		.negation = 2,
		.quote = 2,
		.word = 3,
		.pattern = 3,
		.field = 3,
		.both = 3,
		.either = 4 },
	[2] = { .either = 1,
		.optional = 2,
		.negation = 2,
		.quote = 2,
		.word = 2,
		.field = 2,
		.pattern = 3,
		.both = 3 },
};

static struct query_node *parse_expression(struct query_parser *p, int level);

static const struct precedence *precedence_of(const struct query_parser *p)
{
	return &dialects[p->options->dialect == 1 ? 1 : 2];
}

/* Returns the strength of the next token, or 0 if it cannot continue an expression. */
static int strength(const struct query_parser *p)
{
	const struct precedence *of = precedence_of(p);
	switch (p->token.kind) {
	case '|':
		return of->either;
	case '-':
		return of->negation;
	case '~':
		return of->optional;
	case '"':
	case TOKEN_QUOTED:
		return of->quote;
	case '(':
	case TOKEN_WORD:
	case TOKEN_FIELD:
		return of->word;
	case '%':
	case TOKEN_NUMBER:
	case TOKEN_PARAMETER:
	case TOKEN_PATTERN:
		return of->pattern;
	default:
		return 0;
	}
}

static void add_text_field(struct text_fields *set, const struct schema_field *field)
{
	if (field && schema_has_words(field))
		text_fields_add(set, field->text_number);
}

/* Parses the rest of `@name|other:expression`. */
static struct query_node *parse_in_fields(struct query_parser *p, const struct query_token *name)
{
	struct text_fields named = { 0 }, outer = p->fields;
	add_text_field(&named, parser_typed_field(p, name, SCHEMA_TEXT));
	while (parser_accept(p, '|')) {
		struct query_token other = parser_expect_value(p);
		add_text_field(&named, parser_typed_field(p, &other, SCHEMA_TEXT));
	}
	parser_expect(p, ':');
	p->fields = text_fields_intersect(outer, named);
	p->is_in_field = p->options->dialect > 1;
	struct query_node *node = parse_expression(p, precedence_of(p)->field);
	p->fields = outer;
	p->is_in_field = false;
	if (node)
		node->is_closed = true;
	return node;
}

static struct query_node *parse_field(struct query_parser *p)
{
	struct query_token name = parser_take(p);
	if (p->token.kind == TOKEN_COMPARISON)
		return query_parse_comparison(p, &name);
	int opening = parser_peek(p);
	if (p->token.kind == '|' ||
	    (p->token.kind == ':' && opening != '{' && opening != '[' && opening != TOKEN_END))
		return parse_in_fields(p, &name);
	parser_expect(p, ':');
	return opening == '{' ? query_parse_tags(p, &name) : query_parse_brackets(p, &name);
}

static struct query_node *parse_unary(struct query_parser *p)
{
	int level = p->options->dialect == 1 ? strength(p) : precedence_of(p)->both;
	enum query_kind kind = parser_take(p).kind == '-' ? QUERY_NOT : QUERY_OPTIONAL;
	struct query_node *operand = parse_expression(p, level);
	return operand ? parser_adopt(parser_node(p, kind), operand) : NULL;
}

static struct query_node *parse_operand(struct query_parser *p)
{
	if (p->token.kind == '-' || p->token.kind == '~')
		return parse_unary(p);
	if (parser_accept(p, '(')) {
		struct query_node *node = parse_expression(p, 0);
		parser_expect(p, ')');
		return node;
	}
	if (p->is_in_field)
		return query_parse_words(p);
	if (p->token.kind == TOKEN_FIELD)
		return parse_field(p);
	if (p->options->dialect > 1 && word_is(p->token.text, "ismissing") &&
	    parser_peek(p) == '(' && parser_accept(p, TOKEN_WORD))
		return query_parse_missing(p);
	return query_parse_words(p);
}

static struct query_node *parse_expression(struct query_parser *p, int level)
{
	const struct precedence *of = precedence_of(p);
	if (++p->depth > QUERY_DEPTH_MAX)
		parser_fail(
			p,
			"Syntax error at offset %u: the query is nested more than %d levels deep",
			p->token.offset, QUERY_DEPTH_MAX);
	struct query_node *node = parse_operand(p);
	while (p->token.kind == TOKEN_ARROW && parser_peek(p) == '{') {
		parser_take(p);
		query_parse_attributes(p, node);
	}
	while (strength(p) > level) {
		if (parser_accept(p, '|'))
			node = parser_join(p, QUERY_OR, node, parse_expression(p, of->either));
		else
			node = parser_join(p, QUERY_AND, node, parse_expression(p, of->both));
	}
	p->depth--;
	return node;
}

/* Consumes a star, which dialect 2 allows in parentheses. It cannot be an operand. */
static bool accept_star(struct query_parser *p)
{
	struct query_token start = p->token;
	uint32_t depth = 0;
	while (p->options->dialect > 1 && depth < QUERY_DEPTH_MAX && parser_accept(p, '('))
		depth++;
	if (!parser_accept(p, '*')) {
		p->token = start;
		return false;
	}
	for (; depth > 0; depth--)
		parser_expect(p, ')');
	return true;
}

static struct query_node *parse_root(struct query_parser *p)
{
	bool is_all = accept_star(p);
	struct query_node *root =
		is_all || p->token.kind == TOKEN_END ? NULL : parse_expression(p, 0);
	if (parser_accept(p, TOKEN_ARROW))
		root = query_parse_knn(p, root);
	parser_expect(p, TOKEN_END);
	return root ? root : parser_node(p, is_all ? QUERY_ALL : QUERY_NOTHING);
}

bool query_parse(const struct schema *schema, const struct query_options *options, struct arg text,
		 struct query *query, struct search_error *error)
{
	struct query_parser p = {
		.schema = schema, .options = options, .text = text, .error = error
	};
	parser_init(&p);
	if (options->in_field_count == 0)
		p.fields = TEXT_FIELDS_ALL;
	for (uint32_t i = 0; i < options->in_field_count; i++) {
		const struct schema_field *field = schema_find(schema, options->in_fields[i]);
		if (!field && options->dialect > 1)
			parser_fail(&p, "Unknown field `%.*s` in INFIELDS",
				    WORD_PRINT(options->in_fields[i]));
		add_text_field(&p.fields, field);
	}
	p.query.root = parse_root(&p);
	parser_fini(&p);
	if (p.has_failed)
		query_fini(&p.query);
	else
		*query = p.query;
	return !p.has_failed;
}

bool query_has_vectors(const struct query_node *node)
{
	for (const struct query_node *child = node->first; child; child = child->next)
		if (query_has_vectors(child))
			return true;
	return node->kind == QUERY_KNN || node->kind == QUERY_VECTOR_RANGE;
}

bool query_has_words(const struct query_node *node)
{
	for (const struct query_node *child = node->first; child; child = child->next)
		if (query_has_words(child))
			return true;
	return node->kind == QUERY_TEXT;
}
