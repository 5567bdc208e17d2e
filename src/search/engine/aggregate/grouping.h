/* A GROUPBY that takes the matches as they are found, without listing or sorting them (ADR 204). */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_GROUPING_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_GROUPING_H

#include "aggregate/pipeline.h"

bool grouping_is_possible(const struct search_request *r, const struct plan *plan);
/* Runs the query for a new pipeline, and leaves no hits to add to it. */
void grouping_match(struct pipeline *p, const struct search_index *index);

#endif
