/* The rows of a reply. They are kept in RESP2, because a cursor may be read with either
 * protocol. */
#ifndef BULKHEAD_SEARCH_ENGINE_AGGREGATE_REPLY_H
#define BULKHEAD_SEARCH_ENGINE_AGGREGATE_REPLY_H

#include "aggregate/plan.h"

struct reply_rows {
	struct buf bytes;
	size_t sent;    /* bytes */
	uint64_t count; /* rows that are not sent yet */
	uint64_t total; /* the hits or groups, less those that a FILTER has removed */
};

/* Appends a row. Returns false if the budget fails. */
bool reply_rows_add(struct reply_rows *rows, struct search_request *r, const struct scope *scope,
		    const struct expr_value *row);

/* Appends a reply with at most `limit` of the rows that are left. */
void reply_rows_send(struct reply_rows *rows, uint64_t limit, int resp, struct buf *out);
/* Appends all rows as an array of maps, for FT.HYBRID. */
void reply_rows_send_maps(struct reply_rows *rows, int resp, struct buf *out);

#endif
