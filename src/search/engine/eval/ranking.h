/* Keeps the first offset + limit matches in the order of a plan. */
#ifndef BULKHEAD_SEARCH_ENGINE_EVAL_RANKING_H
#define BULKHEAD_SEARCH_ENGINE_EVAL_RANKING_H

#include "eval/evaluation.h"
#include "index/sort_value.h"

struct candidate {
	uint64_t rank, tie; /* ascending; a string that the rank abbreviates comes between them */
	double score;
	uint8_t *string; /* owned */
	uint32_t string_len;
	uint32_t doc;
};

struct ranking {
	const struct evaluation *e;
	const struct neighbours *neighbours; /* their distances order the hits, or equal scores */
	struct candidate *at; /* once `wanted` are there, a heap with the last on top */
	size_t count, capacity, wanted;
	uint64_t total;
	uint64_t bound_ranks[2]; /* of the plan's key_bounds */
	uint32_t last_doc;       /* by key, if the plan asks for it */
	double best_score;       /* of all matches, kept or not */
	struct sort_value value;
};

void ranking_init(struct ranking *r, const struct evaluation *e, const struct neighbours *n);
void ranking_fini(struct ranking *r);
void ranking_offer(struct ranking *r, uint32_t doc, double score);
/* Sorts the candidates, unless the budget runs out. */
void ranking_sort(struct ranking *r);

#endif
