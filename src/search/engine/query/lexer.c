/* Each skip_*() function returns the end of what starts at `at`, or else `at`. */
#include "query/lexer.h"

#include <ctype.h>

#include "text/text.h"

static uint8_t byte_at(struct arg text, uint32_t at)
{
	return at < text.len ? text.ptr[at] : 0;
}

static struct arg slice(struct arg text, uint32_t start, uint32_t end)
{
	return (struct arg){ text.ptr + start, end - start };
}

bool query_is_escape(struct arg text, uint32_t at)
{
	return byte_at(text, at) == '\\' &&
	       (ispunct(byte_at(text, at + 1)) || isspace(byte_at(text, at + 1)));
}

static uint32_t skip_word(struct arg query, uint32_t at)
{
	for (;;) {
		if (text_is_word_byte(byte_at(query, at)))
			at++;
		else if (query_is_escape(query, at))
			at += 2;
		else
			return at;
	}
}

static uint32_t skip_digits(struct arg query, uint32_t at)
{
	while (isdigit(byte_at(query, at)))
		at++;
	return at;
}

static uint32_t skip_sign(struct arg query, uint32_t at)
{
	return at + (byte_at(query, at) == '-' || byte_at(query, at) == '+');
}

/* In dialect 1, a number has no plus sign, and a point needs digits on both sides. */
static uint32_t skip_number(struct arg query, unsigned dialect, uint32_t at)
{
	uint32_t start = skip_sign(query, at), end = skip_digits(query, start);
	if ((byte_at(query, start) | 0x20) == 'i')
		return word_is(slice(query, start, skip_word(query, start)), "inf") ? start + 3
										    : at;
	if (dialect == 1 && (end == start || query.ptr[at] == '+'))
		return at;
	if (byte_at(query, end) == '.' &&
	    (isdigit(byte_at(query, end + 1)) || (dialect > 1 && end > start)))
		end = skip_digits(query, end + 1);
	if (end == start)
		return at;
	uint32_t exponent = skip_sign(query, end + 1);
	if ((byte_at(query, end) | 0x20) == 'e' && isdigit(byte_at(query, exponent)))
		return skip_digits(query, exponent);
	return end;
}

/* If all later quotes are escaped, the last of them ends the text. */
static uint32_t skip_quoted(struct arg query, uint32_t at)
{
	uint8_t quote = byte_at(query, at);
	uint32_t end = at;
	if (quote != '"' && quote != '\'')
		return at;
	for (at++; at < query.len; at++) {
		if (query.ptr[at] == quote)
			return at + 1;
		if (query.ptr[at] == '\\' && byte_at(query, ++at) == quote)
			end = at + 1;
	}
	return end;
}

/* Reads a word, number, parameter or quoted text. */
static bool lex_value(struct arg query, unsigned dialect, uint32_t at, struct query_token *t)
{
	uint32_t end = dialect > 1 ? skip_quoted(query, at) : at;
	if (end > at) {
		t->kind = TOKEN_QUOTED;
		t->text = slice(query, at + 1, end - 1);
	} else if (byte_at(query, at) == '$') {
		end = skip_word(query, ++at);
		t->kind = TOKEN_PARAMETER;
		t->is_parameter = end > at;
		t->text = slice(query, at, end);
	} else {
		uint32_t word_end = skip_word(query, at),
			 number_end = skip_number(query, dialect, at);
		end = word_end > number_end ? word_end : number_end;
		t->kind = word_end > number_end ? TOKEN_WORD : TOKEN_NUMBER;
		t->text = slice(query, at, end);
	}
	t->end = end;
	return end > at;
}

/* Reads a value and the stars around it. */
static bool lex_starred(struct arg query, unsigned dialect, struct query_token *t)
{
	bool is_suffix = query.ptr[t->offset] == '*';
	if (!lex_value(query, dialect, t->offset + is_suffix, t) || (is_suffix && t->text.len == 0))
		return false;
	if (byte_at(query, t->end) == '*' && t->text.len > 0) {
		t->end++;
		t->pattern = is_suffix ? TEXT_INFIX : TEXT_PREFIX;
	} else if (is_suffix) {
		t->pattern = TEXT_SUFFIX;
	}
	if (t->pattern != TEXT_EXACT)
		t->kind = TOKEN_PATTERN;
	return true;
}

static bool lex_wildcard(struct arg query, struct query_token *t)
{
	uint32_t start = t->offset + 2;
	if (query.ptr[t->offset] != 'w')
		return false;
	t->end = skip_quoted(query, start - 1);
	if (t->end < start)
		return false;
	t->kind = TOKEN_PATTERN;
	t->pattern = TEXT_WILDCARD;
	t->is_parameter = query.ptr[start] == '$';
	t->text = slice(query, start + t->is_parameter, t->end - 1);
	return true;
}

static bool lex_operator(struct arg query, bool may_compare, struct query_token *t)
{
	uint32_t at = t->offset;
	uint8_t c = query.ptr[at], next = byte_at(query, at + 1);
	t->kind = c;
	t->end = at + 1;
	if (c == '@') {
		t->kind = TOKEN_FIELD;
		t->end = skip_word(query, ++at);
	} else if (c == '=' && next == '>') {
		t->kind = TOKEN_ARROW;
		t->end++;
	} else if (may_compare &&
		   (c == '<' || c == '>' || ((c == '=' || c == '!') && next == '='))) {
		t->kind = TOKEN_COMPARISON;
		t->end += next == '=';
	} else if (c == '\0' || !strchr("\"|(){}[]:;-~*%", c)) {
		return false;
	}
	t->text = slice(query, at, t->end);
	return t->end > at;
}

struct query_token query_lex(struct arg query, unsigned dialect, const struct query_token *previous)
{
	bool may_compare = dialect > 1 && previous->kind == TOKEN_FIELD;
	for (uint32_t at = previous->end; at < query.len; at++) {
		if (query.ptr[at] == ' ')
			continue;
		struct query_token t = { .offset = at };
		if ((dialect > 1 && lex_wildcard(query, &t)) || lex_starred(query, dialect, &t) ||
		    lex_operator(query, may_compare, &t))
			return t;
	}
	/* An error at the end names the last token. */
	return (struct query_token){ .offset = previous->offset,
				     .end = query.len,
				     .text = previous->text };
}
