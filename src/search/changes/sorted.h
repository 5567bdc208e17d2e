#ifndef BULKHEAD_SEARCH_CHANGES_SORTED_H
#define BULKHEAD_SEARCH_CHANGES_SORTED_H

#include <stddef.h>

/* Like qsort(), for an array whose first `sorted` items are in order already. Each of the others
 * costs a binary search, and no item is moved twice. */
void sorted_extend(void *array, size_t sorted, size_t count, size_t size,
		   int (*compare)(const void *, const void *));

#endif
