/* One function for each row of QUERY_ROWS; they return as query_answer() does. */
#ifndef BULKHEAD_INFO_QUERIES_H
#define BULKHEAD_INFO_QUERIES_H

#include "bulkhead/command/arg.h"
#include "bulkhead/info/query.h"

#define DECLARE_QUERY(row) const char *query_##row(const struct query *q);
QUERY_ROWS(DECLARE_QUERY)
#undef DECLARE_QUERY

/* Returns true if COMMAND may describe `cmd`, which can be NULL. */
static inline bool query_offers(const struct query *q, const struct command *cmd)
{
	return cmd != NULL && (q->is_offered == NULL || q->is_offered(cmd));
}

#endif
