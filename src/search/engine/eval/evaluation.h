/* The state of one match, and the iterators for each kind of query node. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_EVALUATION_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_EVALUATION_H

#include "bulkhead/search/vector/index.h"
#include "eval/match.h"
#include "index/index.h"

/* The result of a vector node, by ascending id. */
struct neighbours {
	const struct query_node *node;
	struct vector_hit *at;
	size_t count;
	struct neighbours *next;
};

struct evaluation {
	const struct search_index *index;
	const struct match_plan *plan;
	struct search_budget *budget;
	struct text_search text;
	struct neighbours *neighbours;
	struct match_profile *profile;
	struct probe *probe; /* the parent of the next iterator, or NULL */
};

/* Each returns an iterator, also if it has failed the budget. */
/* Any kind except QUERY_KNN. */
struct iterator *evaluate_node(struct evaluation *e, const struct query_node *node);
/* QUERY_ALL, QUERY_NOT and QUERY_OPTIONAL. Takes over the child, which is NULL for the first. */
struct iterator *evaluate_all(struct evaluation *e, const struct query_node *node,
			      struct iterator *child);
struct iterator *evaluate_tag(struct evaluation *e, const struct query_node *node);
struct iterator *evaluate_missing(struct evaluation *e, const struct query_node *node);
/* QUERY_NUMERIC and QUERY_GEO. */
struct iterator *evaluate_range(struct evaluation *e, const struct query_node *node);
/* Takes over a buffer of uint32_t ids, in any order and with repetitions. */
struct iterator *evaluate_ids(struct evaluation *e, struct buf *ids, double score);
struct iterator *evaluate_vector_range(struct evaluation *e, const struct query_node *node);

/* Runs a QUERY_KNN among the matches of an unused iterator, or among all documents for NULL. */
const struct neighbours *neighbours_find(struct evaluation *e, const struct query_node *node,
					 struct iterator *filter);
/* Returns the document's distance, or NaN. */
double neighbours_distance(const struct neighbours *n, uint32_t doc);
/* Frees a list. */
void neighbours_destroy(struct neighbours *first);

/* Sets hits->words. */
void matched_words_find(struct evaluation *e, struct hits *hits);

#endif
