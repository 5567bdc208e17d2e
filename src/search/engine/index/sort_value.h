/* The value by which SORTBY orders a document: the field's first. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_SORT_VALUE_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_SORT_VALUE_H

#include "bulkhead/search/schema/values.h"
#include "index/record.h"

#define SORT_RANK_MISSING UINT64_MAX

/* Starts zeroed, and can be reused. */
struct sort_value {
	uint64_t rank; /* orders numbers, and strings by their first bytes; never 0 */
	double number;
	struct arg string; /* ptr is NULL for a number or a missing value */
	struct schema_values decoded;
	struct buf folded;
};

void sort_value_read(struct sort_value *v, const struct schema *s, const struct schema_field *f,
		     const struct record *record);
void sort_value_fini(struct sort_value *v);

#endif
