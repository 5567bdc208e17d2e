/* One run of a plan. */
#ifndef BULKHEAD_SEARCH_AGGREGATE_PIPELINE_H
#define BULKHEAD_SEARCH_AGGREGATE_PIPELINE_H

#include "aggregate/reply.h"
#include "aggregate/terms.h"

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

/* Fills p->row with the columns of the first scope (source.c). */
bool pipeline_load(struct pipeline *p, const struct hit *hit, struct arg content);

#endif
