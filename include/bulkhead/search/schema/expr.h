/*
 * The expressions of FT.AGGREGATE's APPLY and FILTER, and of FT.CREATE's FILTER, such as
 * `@price * 2 > 10 && startswith(@__key, "a:")`. For any process; nothing here does I/O. A parsed
 * expression is immutable, so several threads may evaluate it at once.
 */
#ifndef BULKHEAD_SEARCH_SCHEMA_EXPR_H
#define BULKHEAD_SEARCH_SCHEMA_EXPR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/search/schema/arguments.h"

#define EXPR_TEXT_MAX (1u << 20) /* bytes of an expression */
#define EXPR_NODES_MAX 16384     /* its operators, operands and calls */
#define EXPR_DEPTH_MAX 128       /* nesting; a chain such as a + b + c is one level */
#define EXPR_PROPERTIES_MAX 256  /* different @names */

#define EXPR_NUMBER_MAX 32 /* bytes of a formatted number, terminator included */

enum expr_type {
	EXPR_MISSING, /* the row lacks the property; only exists() accepts that */
	EXPR_NULL,
	EXPR_NUMBER,
	EXPR_STRING,
	EXPR_ARRAY,
};

/* Owns nothing. All zero is a missing value. */
struct expr_value {
	enum expr_type type;
	uint32_t len; /* bytes of a string, items of an array */
	union {
		double number;
		const uint8_t *ptr;
		const struct expr_value *items;
	};
};

static inline struct expr_value expr_number(double number)
{
	return (struct expr_value){ .type = EXPR_NUMBER, .number = number };
}

static inline struct expr_value expr_string(const void *ptr, size_t len)
{
	return (struct expr_value){ .type = EXPR_STRING, .len = (uint32_t)len, .ptr = ptr };
}

/* Converts a number, or a string that is one. Returns false for anything else. */
bool expr_to_number(const struct expr_value *v, double *out);

/* Writes an integer in full and other numbers with 12 digits, as Redis does. Returns the length. */
size_t expr_format_number(char dst[EXPR_NUMBER_MAX], double number);

/* Returns false for a missing value, NULL, 0, an empty string and an empty array. */
bool expr_is_true(const struct expr_value *v);

/* Returns the size of all that `v` points to. */
size_t expr_value_bytes(const struct expr_value *v);

/* Returns -1, 0 or 1 in a total order: missing, NULL, numbers, NaN, strings, arrays. */
int expr_order(const struct expr_value *a, const struct expr_value *b);

/* Memory for computed values, freed all at once. Initially all zero but for `bytes_max`. */
struct expr_heap {
	struct expr_block *blocks;
	size_t bytes; /* taken so far */
	size_t bytes_max;
	bool has_refused;
};

/* Returns `n` bytes, aligned for a value, or NULL if that would exceed `bytes_max`. */
void *expr_heap_take(struct expr_heap *h, size_t n);

/* Invalidates all that was taken. The first keeps one small block for reuse. */
void expr_heap_clear(struct expr_heap *h);
void expr_heap_fini(struct expr_heap *h);

struct expr;

/* Parses `text`, of which it keeps a copy. Returns NULL with Redis' message in `error`. */
struct expr *expr_parse(struct arg text, struct search_error *error);

/* Frees `e`; NULL is allowed. */
void expr_destroy(struct expr *e);

size_t expr_bytes(const struct expr *e);

/* The different properties that `e` reads, without their '@'. The names live as long as `e`. */
uint32_t expr_property_count(const struct expr *e);
struct arg expr_property(const struct expr *e, uint32_t i);

/* matched_terms() reads a property of this name: an array of strings, or missing. */
#define EXPR_TERMS_PROPERTY "__matched_terms"

/*
 * Evaluates `e`; values[i] is that of expr_property(e, i). *out may point into `e`, the values and
 * `heap`. Returns false with a message for a missing value, a wrong type or a full heap.
 */
bool expr_eval(const struct expr *e, const struct expr_value *values, struct expr_heap *heap,
	       struct expr_value *out, struct search_error *error);

/* Returns whether `e` evaluates to true without an error: the test of FT.CREATE's FILTER. Here a
 * missing value is false, and so is any comparison with it. */
bool expr_test(const struct expr *e, const struct expr_value *values);

#endif
