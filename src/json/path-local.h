/* A compiled path is a syntax tree in an array. Nodes refer to each other by index; 0 is none. */
#ifndef BULKHEAD_JSON_PATH_LOCAL_H
#define BULKHEAD_JSON_PATH_LOCAL_H

#include "bulkhead/json/path.h"

enum path_kind {
	/* Segments. Their children are selectors. */
	PATH_CHILDREN,
	PATH_DESCENDANTS,
	/* Selectors. A filter's child is a test. */
	PATH_NAME,
	PATH_INDEX,
	PATH_SLICE,
	PATH_WILDCARD,
	PATH_FILTER,
	/* Tests of tests. */
	PATH_OR,
	PATH_AND,
	PATH_NOT,
	/* Tests of two terms. */
	PATH_EQUAL,
	PATH_UNEQUAL,
	PATH_LESS,
	PATH_LESS_OR_EQUAL,
	PATH_GREATER,
	PATH_GREATER_OR_EQUAL,
	PATH_SEARCH,
	PATH_MATCH,
	/* Terms. As a test, a term is true if it has a value. A query's children are segments. */
	PATH_LITERAL,
	PATH_FROM_ROOT,
	PATH_FROM_CURRENT,
	PATH_LENGTH,
	PATH_COUNT,
	PATH_VALUE,
};

/* Indexes are clamped to this, which lies outside every array. */
#define PATH_INDEX_MAX INT32_MAX

struct path_node {
	enum path_kind kind;
	uint32_t child, next;
	union {
		struct {
			uint32_t offset, len; /* of a name or literal, in json_path.literals */
		};
		struct {
			int32_t start, stop, step; /* an index has only a start */
		};
	};
};

static inline struct path_node *path_node(const struct json_path *path, uint32_t index)
{
	return (struct path_node *)(void *)path->nodes->data + index - 1;
}

static inline struct json_bytes path_literal(const struct json_path *path,
					     const struct path_node *n)
{
	return (struct json_bytes){ path->literals->data + n->offset, n->len };
}

#endif
