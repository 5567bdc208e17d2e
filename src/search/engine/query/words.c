/* Parses what is searched in TEXT fields. */
#include "query/parser.h"

static bool is_stop_word(struct query_parser *p, struct arg folded)
{
	if (p->options->keeps_stop_words)
		return false;
	if (!p->stop_words.sorted)
		stop_words_init(&p->stop_words, p->schema);
	return stop_words_contain(&p->stop_words, folded);
}

static bool indexes_empty_text(const struct query_parser *p)
{
	for (uint32_t i = 0; i < p->schema->field_count; i++) {
		const struct schema_field *field = &p->schema->fields[i];
		if (schema_has_words(field) && (field->flags & SCHEMA_INDEXEMPTY) &&
		    text_fields_has(&p->fields, field->text_number))
			return true;
	}
	return false;
}

static struct query_node *text_node(struct query_parser *p, struct text_pattern pattern,
				    bool is_verbatim)
{
	if (pattern.kind == TEXT_EXACT && pattern.text.len == 0 && !indexes_empty_text(p))
		parser_reject_empty(p);
	struct query_node *node = parser_node(p, QUERY_TEXT);
	node->text =
		(struct query_text){ pattern, p->fields, is_verbatim || p->options->is_verbatim };
	return node;
}

static struct query_node *word_node(struct query_parser *p, struct arg folded, bool is_verbatim)
{
	if (is_stop_word(p, folded))
		return NULL;
	return text_node(p, (struct text_pattern){ .text = parser_keep(p, folded) }, is_verbatim);
}

/* A parameter is never dropped as a stop word: its value must not remove a condition. */
static struct query_node *parse_word(struct query_parser *p, bool is_verbatim)
{
	struct query_token token = parser_take(p);
	if (token.kind != TOKEN_WORD && token.kind != TOKEN_NUMBER)
		return text_node(p, parser_pattern(p, &token, false), is_verbatim);
	return word_node(p, parser_fold(p, parser_unescape(p, token.text)),
			 is_verbatim || token.kind == TOKEN_NUMBER);
}

/* Stop words have no position in the index, so a phrase matches without them. */
static struct query_node *parse_phrase(struct query_parser *p)
{
	struct query_node *phrase = parser_node(p, QUERY_AND);
	if (parser_accept(p, '"')) {
		while (parser_is_at_value(p)) {
			/* Redis refuses these in dialect 1, and Redis OM explains that error. */
			if (phrase->child_count < 2 &&
			    is_stop_word(p, parser_fold(p, p->token.text)))
				parser_reject(p);
			parser_adopt(phrase, parse_word(p, true));
		}
		parser_expect(p, '"');
	} else {
		struct arg text = parser_take(p).text;
		for (struct arg word;
		     !p->has_failed && (word = text_next_word(&text, &p->folded)).len > 0;)
			parser_adopt(phrase, word_node(p, word, true));
	}
	if (phrase->child_count < 2)
		return phrase->first ? phrase->first : parser_node(p, QUERY_NOTHING);
	phrase->proximity = (struct query_proximity){ .slop = 0, .is_ordered = true };
	phrase->is_phrase = phrase->is_closed = true;
	return phrase;
}

static struct query_node *parse_fuzzy(struct query_parser *p)
{
	uint32_t distance = 0;
	while (distance < TEXT_DISTANCE_MAX && parser_accept(p, '%'))
		distance++;
	struct query_token token = parser_expect_value(p);
	for (uint32_t i = 0; i < distance; i++)
		parser_expect(p, '%');
	token.pattern = TEXT_FUZZY;
	struct text_pattern pattern = parser_pattern(p, &token, false);
	pattern.distance = distance;
	return text_node(p, pattern, true);
}

/* In dialect 1, a run of words binds tighter than any operator. As in Redis, it ends at a stop
 * word, and at a number after the second word. */
static struct query_node *parse_run(struct query_parser *p)
{
	struct query_node *run = parse_word(p, false);
	if (run && p->token.kind == TOKEN_NUMBER)
		run = parser_join(p, QUERY_AND, run, parse_word(p, false));
	while (run && p->token.kind == TOKEN_WORD &&
	       !is_stop_word(p, parser_fold(p, p->token.text)))
		run = parser_join(p, QUERY_AND, run, parse_word(p, false));
	return run;
}

struct query_node *query_parse_words(struct query_parser *p)
{
	bool is_dialect_1 = p->options->dialect == 1;
	switch (p->token.kind) {
	case TOKEN_WORD:
	case TOKEN_NUMBER:
		return is_dialect_1 ? parse_run(p) : parse_word(p, false);
	case TOKEN_PARAMETER:
	case TOKEN_PATTERN:
		return parse_word(p, false);
	case TOKEN_QUOTED:
		return p->token.text.len > 0 ? parse_phrase(p) : parse_word(p, true);
	case '%':
		return parse_fuzzy(p);
	default:
		if (is_dialect_1 && p->token.kind == '"' && parser_peek(p) != '"')
			return parse_phrase(p);
		parser_reject(p);
		return NULL;
	}
}
