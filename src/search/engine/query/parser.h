/*
 * What the parts of the query parser share.
 *
 * The first error ends the input: from then on the token is TOKEN_END, and all functions return
 * harmless values. So callers need not check each step. A NULL node is an expression that consists
 * of stop words, which the surrounding operator leaves out.
 */
#ifndef BULKHEAD_SEARCH_ENGINE_QUERY_PARSER_H
#define BULKHEAD_SEARCH_ENGINE_QUERY_PARSER_H

#include "query/lexer.h"
#include "query/query.h"
#include "text/text.h"

struct query_parser {
	const struct schema *schema;
	const struct query_options *options;
	struct arg text;
	struct query_token token; /* the next one to be consumed */
	struct arg last_word;     /* for error messages */
	struct query query;
	struct search_error *error;
	bool has_failed;
	uint32_t depth, node_count;
	uint64_t bytes;            /* of the text and the parameters used */
	struct text_fields fields; /* in which words are searched here */
	bool is_in_field;          /* after `@field:` in dialect 2, where only text may follow */
	struct query_parameter *parameters; /* sorted by name */
	struct stop_words stop_words;       /* loaded at the first word */
	struct buf unescaped, folded;
};

/* parser.c */

/* Reads the first token. The first three members and the error must be set, and the rest zeroed. */
void parser_init(struct query_parser *p);
/* Frees all but the query. */
void parser_fini(struct query_parser *p);

void parser_fail(struct query_parser *p, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
/* Fails with "PROBLEM at offset N near TEXT". */
void parser_fail_at(struct query_parser *p, const struct query_token *token, const char *problem);
/* Fails with a syntax error at the next token. */
void parser_reject(struct query_parser *p);

struct query_token parser_take(struct query_parser *p);
/* Returns the kind of the token after the next. */
int parser_peek(const struct query_parser *p);
/* Consumes the next token if it is of this kind. */
bool parser_accept(struct query_parser *p, int kind);
bool parser_accept_keyword(struct query_parser *p, const char *keyword);
struct query_token parser_expect(struct query_parser *p, int kind);

/* A value is a word, number, quoted text or parameter. */
bool parser_is_at_value(const struct query_parser *p);
struct query_token parser_expect_value(struct query_parser *p);
/* Returns the parameter that a token names. */
struct arg parser_parameter(struct query_parser *p, const struct query_token *token);
/* Returns the token's text or parameter. */
struct arg parser_value(struct query_parser *p, const struct query_token *token);
/* Consumes a number or a parameter. With `is_excluded`, a `(` may come first. */
double parser_number(struct query_parser *p, bool *is_excluded);

/* The results of these two are valid until the next call. */
struct arg parser_unescape(struct query_parser *p, struct arg text);
struct arg parser_fold(struct query_parser *p, struct arg text);
/* Returns a copy that lives as long as the query. */
struct arg parser_keep(struct query_parser *p, struct arg text);
/* Returns the pattern of a value or TOKEN_PATTERN. */
struct text_pattern parser_pattern(struct query_parser *p, const struct query_token *token,
				   bool keeps_case);
/* Fails because the query looks for an empty string that is not indexed. */
void parser_reject_empty(struct query_parser *p);

/* Return the named field, or NULL if it is unknown or has another type. That is an error only in
 * dialect 2. */
const struct schema_field *parser_field(struct query_parser *p, const struct query_token *name);
const struct schema_field *parser_typed_field(struct query_parser *p,
					      const struct query_token *name,
					      enum schema_type type);

struct query_node *parser_node(struct query_parser *p, enum query_kind kind);
/* Returns a node for a field, or QUERY_NOTHING if the field is NULL or not indexed. */
struct query_node *parser_field_node(struct query_parser *p, enum query_kind kind,
				     const struct schema_field *field);
/* Appends the child unless it is NULL, and returns the parent. */
struct query_node *parser_adopt(struct query_node *parent, struct query_node *child);
/* Combines two expressions with QUERY_AND or QUERY_OR. */
struct query_node *parser_join(struct query_parser *p, enum query_kind kind,
			       struct query_node *left, struct query_node *right);

/* words.c */

/* Parses a word, phrase or pattern, or in dialect 1 a run of words. */
struct query_node *query_parse_words(struct query_parser *p);

/* conditions.c: each starts after the field's name and colon. */

struct query_node *query_parse_tags(struct query_parser *p, const struct query_token *name);
struct query_node *query_parse_brackets(struct query_parser *p, const struct query_token *name);
struct query_node *query_parse_comparison(struct query_parser *p, const struct query_token *name);
/* Starts after the keyword. */
struct query_node *query_parse_missing(struct query_parser *p);

/* attributes.c */

/* Parses `{$name: value; ...}` for a node, which may be NULL. */
void query_parse_attributes(struct query_parser *p, struct query_node *node);

/* Sets an option of a vector node. Returns false if there is none of that name. */
bool parser_set_vector_option(struct query_parser *p, struct query_node *node, struct arg name,
			      struct arg value);
/* Fails because of such an option. */
void parser_reject_vector_option(struct query_parser *p, const char *reason);

/* vectors.c */

/* Parses `[KNN ...]` and its attributes. The filter may be NULL. */
struct query_node *query_parse_knn(struct query_parser *p, struct query_node *filter);
/* Parses the two arguments of VECTOR_RANGE. */
struct query_node *query_parse_vector_range(struct query_parser *p, const struct query_token *name);

#endif
