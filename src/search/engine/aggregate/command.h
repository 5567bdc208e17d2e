/* The state of an FT.AGGREGATE, and its phases that FT.HYBRID shares. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_COMMAND_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_COMMAND_H

#include "aggregate/pipeline.h"

struct aggregate {
	struct search_request request;
	struct plan plan;
	struct pipeline pipeline;
	struct cursor *cursor; /* that is busy for this request */
	/* paging.c */
	struct position *position; /* the cursor's; NULL for the first page */
	size_t page_hits;          /* that the page has consumed */
	bool is_from_ahead;        /* the hits are among the position's keys */
};

void aggregate_begin(struct search_request *r, const struct search_index *index);
bool aggregate_consume(struct search_request *r, const struct hit *hit, struct arg content);
void aggregate_fini(struct search_request *r);

#endif
