/* The second part of the search page: a row for each index, for reports. Only the search process
 * writes it. A reader may see a torn row, and must not trust the count. */
#ifndef BULKHEAD_IPC_INDEX_ROWS_H
#define BULKHEAD_IPC_INDEX_ROWS_H

#include "bulkhead/ipc/searchpage.h"

enum { INDEX_ROWS_OFFSET = 1024, INDEX_ROWS_MAX = 32 };

struct index_row {
	char name[SEARCHPAGE_NAME_BYTES]; /* the beginning; it may lack a terminator */
	uint64_t documents, failures;
	uint32_t percent; /* of the keys that have been scanned */
	uint32_t is_failed;
};

/* If not all fit, indexes with failures come first. */
struct index_rows {
	_Atomic uint64_t count;
	struct index_row row[INDEX_ROWS_MAX];
};

_Static_assert(sizeof(struct searchpage) <= INDEX_ROWS_OFFSET &&
		       INDEX_ROWS_OFFSET + sizeof(struct index_rows) <= SEARCHPAGE_BYTES,
	       "both parts fit the segment");

static inline struct index_rows *index_rows_of(const struct searchpage *page)
{
	return (struct index_rows *)((uintptr_t)page + INDEX_ROWS_OFFSET);
}

#endif
