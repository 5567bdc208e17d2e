/* Distances from one point to many nodes, with the memory accesses overlapped. */
#ifndef BULKHEAD_SEARCH_VECTOR_MEASURE_H
#define BULKHEAD_SEARCH_VECTOR_MEASURE_H

#include "index-local.h"

enum measure { MEASURE_ESTIMATE, MEASURE_EXACT, MEASURE_LOWER_BOUND };

void vnodes_measure(const struct vector_index *ix, enum measure how, struct point from,
		    const uint32_t *ids, size_t count, double *out);

#endif
