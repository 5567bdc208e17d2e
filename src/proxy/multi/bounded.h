/* Which commands may be part of a split transaction, whose writes no shard can refuse (ADR 62). */
#ifndef BULKHEAD_PROXY_MULTI_BOUNDED_H
#define BULKHEAD_PROXY_MULTI_BOUNDED_H

#include "bulkhead/command/table.h"

/* Returns true for reads, and for writes whose arguments tell the proxy how much memory they need.
 * SETRANGE, COPY and GETDEL are examples of the others. */
bool bounded_by_arguments(const struct command *cmd, uint32_t argc, const struct arg *argv);

#endif
