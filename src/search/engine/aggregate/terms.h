/* Finds the words of a hit that its query has asked for, for matched_terms(). Few queries need
 * that, so it analyzes the hit's texts again, and the iterators record nothing. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_TERMS_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_TERMS_H

#include "aggregate/set.h"
#include "command/request.h"
#include "text/analyzer.h"

/* Starts zeroed. */
struct term_finder {
	struct search_request *request;
	struct row_pool pool;
	struct value_set found;
	struct stemmer stemmer;
	struct buf word, stem;
};

/* Returns an array of distinct words, in the query's order. It is valid until the next call. */
struct expr_value term_finder_run(struct term_finder *f, struct search_request *r,
				  const struct hit *hit);
void term_finder_fini(struct term_finder *f);

#endif
