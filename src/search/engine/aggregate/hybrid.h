/* The state of an FT.HYBRID, which hybrid_parse.c reads and hybrid.c runs. The request's own plan
 * has the text query, and names the scores that become columns as if they were distances. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_HYBRID_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_HYBRID_H

#include "aggregate/command.h"

/* The first two are also the numbers of the rankings. */
enum hybrid_score { HYBRID_TEXT, HYBRID_VECTOR, HYBRID_COMBINED, HYBRID_SCORES };
enum { HYBRID_RANKINGS = HYBRID_COMBINED };

struct hybrid {
	struct aggregate aggregate;
	struct query filter;
	struct query_node vector, filtered_range; /* the filter's root is linked to them */
	struct query_node *vector_root;
	struct arg aliases[HYBRID_SCORES]; /* ptr is NULL without YIELD_SCORE_AS */

	uint64_t window; /* hits of each ranking */
	bool is_linear;
	double constant;                 /* of RRF */
	double weights[HYBRID_RANKINGS]; /* of LINEAR */

	struct hits rankings[HYBRID_RANKINGS];
};

bool hybrid_parse(struct search_request *r, struct arguments *args);

#endif
