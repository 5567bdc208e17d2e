/* One run of a plan. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_PIPELINE_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_PIPELINE_H

#include "aggregate/reply.h"
#include "aggregate/sort.h"
#include "aggregate/terms.h"

/* The state of a step. */
struct stage {
	const struct step *step;
	struct expr_value *inputs;
	struct value_set groups; /* arrays of keys, each with a struct group */
	struct sorter sorter;
};

struct group {
	uint32_t first_doc; /* grouping.c: the one with the first key */
	union accumulator accumulators[];
};

struct pipeline {
	struct search_request *request;
	const struct plan *plan;
	struct row_pool pool;
	struct expr_heap heap; /* the computed values of the current row */
	struct buf scratch;
	struct term_finder terms;
	struct stage *stages;   /* one for each step */
	uint64_t *seen;         /* likewise: the rows that have reached its LIMIT */
	struct expr_value *row; /* of the current hit */
	size_t row_number;      /* in the order of the hits or groups */
	bool is_preselecting;
	struct reply_rows reply;
};

/* Starts with the request's hits. It may move hits that cannot reach the reply to the front, and
 * mark them as consumed. These functions return false if the budget has failed. */
bool pipeline_init(struct pipeline *p, struct search_request *r, const struct plan *plan);
/* Takes one of those hits. */
bool pipeline_add(struct pipeline *p, const struct hit *hit, struct arg content);
/* Returns true if a LIMIT lets no further row pass. */
bool pipeline_is_at_limit(const struct pipeline *p);
/* Completes p->reply. */
bool pipeline_finish(struct pipeline *p);
/* Leaves it all zero, which it may be already. */
void pipeline_fini(struct pipeline *p);

void pipeline_begin_row(struct pipeline *p, size_t number);
/* Returns the group whose keys are s->inputs, which may be new. NULL: the budget has failed. */
struct group *pipeline_find_group(struct pipeline *p, struct stage *s);
/* Adds a row to such a result. */
bool pipeline_reduce(struct pipeline *p, const struct step *step, struct group *group,
		     const struct expr_value *row);

/* Returns one column of the first scope (source.c). */
struct expr_value pipeline_load_column(struct pipeline *p, uint32_t i, const struct hit *hit,
				       struct arg content);
/* Fills p->row with all of them. */
bool pipeline_load(struct pipeline *p, const struct hit *hit, struct arg content);

#endif
