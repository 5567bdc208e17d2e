/* An aggregation whose cursor makes each page when it is read (ADR 202). */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_PAGING_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_PAGING_H

#include "aggregate/command.h"

/* Where the next page begins. */
struct position {
	struct search_call call; /* of FT.AGGREGATE; it owns the arguments */
	struct arg *bounds;      /* as in a match_plan */
	struct arg
		*ahead; /* the keys that followed the first of those, when they were last listed */
	size_t ahead_at, ahead_count;
	uint64_t bytes;
	uint64_t matches;   /* at the start */
	uint64_t total;     /* as in the reply */
	uint64_t page_hits; /* that the last page has consumed */
	uint64_t seen[];    /* as in the pipeline */
};

/* The match of FT.AGGREGATE. It sets plan.is_paged, and then finds only the hits for a page. */
void paging_match(struct aggregate *a, const struct search_index *index);
/* Returns false if the page needs no more hits. */
bool paging_wants_hits(const struct aggregate *a);
/* After the last hit: returns true if no page follows. Fails the budget if this one is short. */
bool paging_is_last(struct aggregate *a);
/* Returns the position after this page. It reuses the one before, and keeps no keys ahead beyond
 * `bytes_max`. */
struct position *paging_advance(struct aggregate *a, uint64_t bytes_max);
/* NULL is allowed. */
void position_destroy(struct position *p);

#endif
