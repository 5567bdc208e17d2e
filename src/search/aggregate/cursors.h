#ifndef BULKHEAD_SEARCH_AGGREGATE_CURSORS_H
#define BULKHEAD_SEARCH_AGGREGATE_CURSORS_H

#include "aggregate/reply.h"
#include "bulkhead/search/cursors.h"

/* Appends the first page, and moves the other rows to a new cursor. If the table is full, it fails
 * the request's budget. */
void search_cursors_open(struct search_cursors *table, struct search_request *r,
			 const struct plan *plan, struct reply_rows *rows, struct buf *out);

#endif
