/* The tree of an expression, and what its functions get. */
#ifndef BULKHEAD_SEARCH_SCHEMA_EXPR_EXPR_LOCAL_H
#define BULKHEAD_SEARCH_SCHEMA_EXPR_EXPR_LOCAL_H

#include "bulkhead/search/schema/expr.h"

enum expr_operator {
	OPERATOR_OR,
	OPERATOR_AND,
	OPERATOR_EQUAL,
	OPERATOR_UNEQUAL,
	OPERATOR_AT_MOST,
	OPERATOR_AT_LEAST,
	OPERATOR_LESS,
	OPERATOR_GREATER,
	OPERATOR_ADD,
	OPERATOR_SUBTRACT,
	OPERATOR_MULTIPLY,
	OPERATOR_DIVIDE,
	OPERATOR_MODULO,
	OPERATOR_POWER,
	OPERATOR__COUNT,
};

enum expr_kind {
	NODE_CALL,
	NODE_CASE,   /* evaluates only one branch */
	NODE_EXISTS, /* accepts a missing value */
	NODE_TERMS,  /* matched_terms() */
	NODE_LITERAL,
	NODE_PROPERTY,
	NODE_NOT,
	NODE_CHAIN, /* combines its children from left to right */
};

struct expr_node {
	enum expr_kind kind;
	enum expr_operator joined_by; /* to the previous child of a chain */
	uint32_t property;
	uint32_t argument_count;
	const struct expr_function *function;
	struct expr_value literal;
	struct expr_node *child, *next;
};

struct expr {
	struct expr_heap heap; /* nodes, names and strings */
	struct expr_node *root;
	struct arg *properties;
	uint32_t property_count;
};

struct expr_call {
	const struct expr_function *function;
	const struct expr_value *args;
	uint32_t count;
	struct expr_heap *heap;
	struct search_error *error;
	struct expr_value result; /* initially NULL */
};

struct expr_function {
	const char *name;
	uint32_t arguments_min, arguments_max;
	const char *types; /* of the first arguments: 's'tring, 'n'umber, or '.' for any */
	bool (*run)(struct expr_call *call);
	union { /* for a run() that serves several functions */
		double (*math)(double);
		int variant;
	};
	enum expr_kind kind;
};

/* Each table ends with a row without a name. */
extern const struct expr_function expr_math_functions[];
extern const struct expr_function expr_string_functions[];
extern const struct expr_function expr_time_functions[];

/* Takes memory from the heap, or sets the error and returns NULL. */
void *expr_call_take(struct expr_call *call, size_t n);

/* Returns the bytes of a string, and none for any other value. */
struct arg expr_text(const struct expr_value *v);

#endif
