/* How close together the words of a match are. Iterators that are not at `doc`, or have no
 * positions there, are ignored. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_POSITIONS_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_POSITIONS_H

#include "eval/iterator.h"

/* Working memory of one intersection or union. It starts zeroed, except for the budget. */
struct positions {
	struct search_budget *budget;
	uint32_t *at;
	size_t count, capacity;
	struct position_run *runs; /* the part of `at` that each iterator has added */
	uint32_t run_count, run_capacity;
};

void positions_fini(struct positions *p);

/* Adds a position, unless the budget refuses the memory. */
void positions_add(struct positions *p, uint32_t position);

/* Returns true if at most `slop` other words lie between the iterators' words. A negative slop
 * allows any number. */
bool positions_within(struct positions *p, struct iterator *const *children, uint32_t count,
		      uint32_t doc, int32_t slop, bool is_in_order);

/* Returns the Euclidean norm of the smallest distances between neighbouring iterators' words,
 * rounded down. It is at least 1. */
uint32_t positions_distance(struct positions *p, struct iterator *const *children, uint32_t count,
			    uint32_t doc);

#endif
