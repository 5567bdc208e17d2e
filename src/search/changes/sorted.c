#include "changes.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"

void sorted_extend(void *array, size_t sorted, size_t count, size_t size,
		   int (*compare)(const void *, const void *))
{
	char *all = array;
	size_t left = count - sorted;
	if (left == 0)
		return;
	char *added = mem_memdup(all + sorted * size, left * size);
	qsort(added, left, size, compare);
	for (; left > 0; left--) {
		const char *item = added + (left - 1) * size;
		size_t low = 0;
		for (size_t high = sorted; low < high;) {
			const size_t middle = (low + high) / 2;
			if (compare(all + middle * size, item) <= 0)
				low = middle + 1;
			else
				high = middle;
		}
		memmove(all + (low + left) * size, all + low * size, (sorted - low) * size);
		memcpy(all + (low + left - 1) * size, item, size);
		sorted = low;
	}
	mem_free(added);
}
