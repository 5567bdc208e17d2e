/* Splits a query into tokens. As in Redis, punctuation without a meaning separates words. */
#ifndef BULKHEAD_SEARCH_ENGINE_QUERY_LEXER_H
#define BULKHEAD_SEARCH_ENGINE_QUERY_LEXER_H

#include "text/pattern.h"

/* An operator of one character is that character. */
enum {
	TOKEN_END = 0,
	TOKEN_WORD = 256,
	TOKEN_NUMBER,
	TOKEN_PARAMETER,  /* $name */
	TOKEN_FIELD,      /* @name */
	TOKEN_QUOTED,     /* in dialect 2 */
	TOKEN_PATTERN,    /* pre*, *suf, *in* and w'...' */
	TOKEN_COMPARISON, /* after a field, in dialect 2 */
	TOKEN_ARROW,
};

struct query_token {
	int kind;
	uint32_t offset, end;
	struct arg text; /* without sigils, quotes and stars, but still escaped */
	enum text_pattern_kind pattern;
	bool is_parameter; /* the text is a parameter's name */
};

/* Returns the token after `previous`. The first one follows a zeroed token. */
struct query_token query_lex(struct arg query, unsigned dialect,
			     const struct query_token *previous);

/* Returns true if a backslash at `at` escapes the next byte. */
bool query_is_escape(struct arg text, uint32_t at);

#endif
