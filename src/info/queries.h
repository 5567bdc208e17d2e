/* One function for each row of QUERY_ROWS; they return as query_answer() does. */
#ifndef BULKHEAD_INFO_QUERIES_H
#define BULKHEAD_INFO_QUERIES_H

#include "bulkhead/command/arg.h"
#include "bulkhead/info/query.h"

#define DECLARE_QUERY(row) const char *query_##row(const struct query *q);
QUERY_ROWS(DECLARE_QUERY)
#undef DECLARE_QUERY

#endif
