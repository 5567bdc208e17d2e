/* Keeps the first offset + limit rows of a SORTBY. Equal rows are ordered by their numbers. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_SORT_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_SORT_H

#include "aggregate/plan.h"

struct sorted_row {
	size_t number;
	struct expr_value values[];
};

struct sorter {
	const struct step *step;
	struct row_pool *pool;
	struct sorted_row **rows; /* until sorter_finish(), a heap with the last row on top */
	size_t count;
};

/* Copies the row if it is among the first. Numbers must rise. Returns false if the budget fails. */
bool sorter_add(struct sorter *s, const struct expr_value *row, size_t number);
/* Puts the rows in order. Returns false if the budget fails. */
bool sorter_finish(struct sorter *s);

#endif
