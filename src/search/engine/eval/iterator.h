/* Iterators over the documents that match a part of a query, in ascending order of their ids. An
 * iterator lives during one match, in one thread, while the index does not change. One whose budget
 * has run out may return any id from the target on, because the result is discarded. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_ITERATOR_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_ITERATOR_H

#include "eval/budget.h"

#include "bulkhead/base/mem.h"

/* Ids begin at 1. A key keeps its id while it is indexed; after that another key can get it. */
#define DOC_END UINT32_MAX

struct positions;

struct iterator {
	const struct iterator_ops *ops;
	uint32_t doc;           /* 0 before the first seek; only iterator_seek() writes it */
	uint32_t estimate;      /* at least the number of matches */
	bool is_exact;          /* the estimate is that number */
	bool has_random_access; /* contains() works */
};

struct iterator_ops {
	/* Returns the first match from `target` on, or DOC_END. The target is above it->doc. */
	uint32_t (*seek)(struct iterator *it, uint32_t target);
	/* Optional. Returns the weighted score of it->doc. */
	double (*score)(struct iterator *it);
	/* Optional. Adds the positions of the words that match in it->doc. */
	void (*positions)(struct iterator *it, struct positions *out);
	/* Optional. Tests any indexed document, without moving the iterator. */
	bool (*contains)(struct iterator *it, uint32_t doc);
	/* Optional. Frees what the iterator owns, such as its children. */
	void (*fini)(struct iterator *it);
};

/* Advances to the first match from `target` on, and returns it. It never moves back. */
static inline uint32_t iterator_seek(struct iterator *it, uint32_t target)
{
	if (it->doc < target)
		it->doc = target == DOC_END ? DOC_END : it->ops->seek(it, target);
	return it->doc;
}

static inline double iterator_score(struct iterator *it)
{
	return it->ops->score ? it->ops->score(it) : 0;
}

static inline void iterator_destroy(struct iterator *it)
{
	if (it->ops->fini)
		it->ops->fini(it);
	mem_free(it);
}

struct iterator_group {
	struct iterator **children; /* the array is copied; the children change their owner */
	uint32_t count;
	double weight; /* multiplies the sum of the matching children's scores */
	int32_t slop;  /* of an intersection; negative: any */
	bool is_in_order;
	bool scores_best_child; /* in place of the sum */
	struct search_budget *budget;
};

struct iterator *iterator_create_empty(void);
struct iterator *iterator_create_union(const struct iterator_group *group);
struct iterator *iterator_create_intersection(const struct iterator_group *group);
/* Returns positions_distance() of a group's matching children, or 1 for another iterator. */
uint32_t iterator_distance(struct iterator *it);

#endif
