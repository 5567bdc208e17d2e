/* The interface of src/search/vector, with a section for each file. */
#ifndef BULKHEAD_SEARCH_VECTOR_VECTOR_H
#define BULKHEAD_SEARCH_VECTOR_VECTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/search/vector/index.h"
#include "index-local.h"

/* ---- element.c ---- */

/* Single elements of vectors. The rest of element.c is declared in search/vector/index.h. */

/* Returns element `i` of an aligned array of finite elements. */
double vector_element(enum vector_type type, const void *elements, size_t i);

/* ---- measure.c ---- */

/* Distances from one point to many nodes, with the memory accesses overlapped. */

enum measure { MEASURE_ESTIMATE, MEASURE_EXACT, MEASURE_LOWER_BOUND };

void vnodes_measure(const struct vector_index *ix, enum measure how, struct point from,
		    const uint32_t *ids, size_t count, double *out);

/* ---- workspace.c ---- */

/* A thread's memory for searching: heaps of candidates and the set of visited nodes. */

struct candidate {
	double distance;
	uint32_t id;
};

/* A binary heap with the largest distance at index 0. Negated distances give the reverse order. */
struct candidates {
	struct candidate *at;
	size_t count, capacity;
};

#define TOUCHED_MAX 4096

struct workspace {
	struct candidates frontier, found;
	uint64_t *visited;
	size_t words;
	size_t visits;
	uint32_t touched[TOUCHED_MAX]; /* the word of each visit, so that clearing is cheap */
};

void candidates_push(struct candidates *heap, double distance, uint32_t id);
struct candidate candidates_pop(struct candidates *heap);
/* Turns the heap into an array in ascending order. */
void candidates_sort(struct candidates *heap);

/* Returns the calling thread's workspace, emptied, for node numbers below `nodes`. */
struct workspace *workspace_reset(uint32_t nodes);

/* Marks a node, and returns true at its first visit. It has no branch to mispredict. */
static inline bool workspace_visit(struct workspace *w, uint32_t id)
{
	uint64_t bit = (uint64_t)1 << id % 64;
	bool is_first = !(w->visited[id / 64] & bit);
	w->visited[id / 64] |= bit;
	w->touched[w->visits % TOUCHED_MAX] = id / 64;
	w->visits += is_first;
	return is_first;
}

#endif
