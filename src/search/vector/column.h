/* A resizable array. A large one is mapped directly: it gets huge pages, grows without a copy, and
 * returns memory to the kernel when it shrinks. */
#ifndef BULKHEAD_SEARCH_VECTOR_COLUMN_H
#define BULKHEAD_SEARCH_VECTOR_COLUMN_H

#include <stddef.h>

struct column {
	void *data;
	size_t bytes; /* allocated */
};

/* Keeps the first `bytes`, perhaps at a new address; 0 frees all. New bytes are undefined. */
void column_resize(struct column *c, size_t bytes);

#endif
