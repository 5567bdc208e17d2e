/*
 * The query language of FT.SEARCH and FT.AGGREGATE, in dialects 1 and 2.
 *
 * The parser returns a tree that is ready to evaluate: fields are resolved and have the right type,
 * parameters are substituted, words are unescaped and folded, stop words are gone, and the
 * request's options are applied to the nodes. A parameter is always one value and never syntax.
 * Any thread may parse; the result is immutable.
 */
#ifndef BULKHEAD_SEARCH_ENGINE_QUERY_QUERY_H
#define BULKHEAD_SEARCH_ENGINE_QUERY_QUERY_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/search/schema/definition.h"
#include "bulkhead/search/schema/expr.h"
#include "bulkhead/search/vector/index.h"
#include "text/fields.h"
#include "text/pattern.h"

enum {
	QUERY_DEPTH_MAX = 256,      /* of nested parentheses and operators */
	QUERY_NODES_MAX = 1 << 17,  /* words, tags and operators */
	QUERY_BYTES_MAX = 16 << 20, /* with the parameters that it uses, except vectors */
	QUERY_SLOP_ANY = -1,
};

enum query_kind {
	QUERY_NOTHING, /* matches no document: an empty query, or only stop words */
	QUERY_ALL,
	QUERY_AND, /* `proximity`; a phrase has slop 0 and is ordered */
	QUERY_OR,
	QUERY_NOT,          /* one child */
	QUERY_OPTIONAL,     /* one child */
	QUERY_TEXT,         /* `text` */
	QUERY_TAG,          /* `field`, `tag`; alternatives are the children of a QUERY_OR */
	QUERY_NUMERIC,      /* `field`, `range` */
	QUERY_GEO,          /* `field`, `circle` */
	QUERY_MISSING,      /* `field` */
	QUERY_VECTOR_RANGE, /* `field`, `vector` */
	QUERY_KNN,          /* `field`, `vector`; only at the root; a child is the filter */
};

struct query_proximity {
	int32_t slop; /* other words between the children, or QUERY_SLOP_ANY */
	bool is_ordered;
};

struct query_text {
	struct text_pattern pattern;
	struct text_fields fields;
	bool is_verbatim; /* an exact pattern does not match other words of its stem */
};

struct query_range {
	double min, max;
	bool excludes_min, excludes_max;
};

struct query_circle {
	double longitude, latitude, radius_m;
};

struct query_vector {
	struct arg blob;  /* has the field's size; may be unaligned */
	struct arg alias; /* of the distance; KNN always has one, a range may have none (len 0) */
	struct arg parameter; /* the name of the blob */
	uint64_t k;
	double radius;
	double epsilon;      /* 0: the field's */
	uint32_t ef_runtime; /* 0: the field's */
	uint32_t batch_size; /* 0: not given */
	enum vector_policy policy;
};

struct query_node {
	enum query_kind kind;
	uint32_t field; /* index in the schema */
	uint32_t child_count;
	bool is_phrase,
		is_closed; /* for the parser: a closed node is not merged with its neighbours */
	struct query_node *first, *last; /* children */
	struct query_node *next;         /* sibling */
	double weight;                   /* multiplies the node's score */
	union {
		struct query_proximity proximity;
		struct query_text text;
		struct text_pattern tag; /* folded, unless the field is CASESENSITIVE */
		struct query_range range;
		struct query_circle circle;
		struct query_vector vector;
	};
};

struct query_options {
	unsigned dialect;
	const struct arg *params; /* name, value, name, value... */
	uint32_t param_count;     /* pairs */
	const struct arg *in_fields;
	uint32_t in_field_count;
	struct query_proximity proximity; /* SLOP and INORDER */
	bool is_verbatim, keeps_stop_words;
};

struct query {
	struct query_node *root;
	struct expr_heap heap; /* the memory of nodes and strings */
};

/*
 * Parses `text`. The tree refers to neither the text nor the schema, but its blobs point into the
 * parameters. On failure, sets the error and returns false.
 */
bool query_parse(const struct schema *schema, const struct query_options *options, struct arg text,
		 struct query *query, struct search_error *error);

/* Returns true if the node or a descendant is a QUERY_TEXT. */
bool query_has_words(const struct query_node *node);
/* Likewise for a KNN or a vector range. */
bool query_has_vectors(const struct query_node *node);

/* Returns the metres of a unit of distance, or 0 if it is unknown. */
double query_unit_metres(struct arg name);

/* Frees the tree. A zeroed query is allowed. */
void query_fini(struct query *query);

#endif
