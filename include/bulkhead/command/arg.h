/* Reading a command's arguments without an execution context. Any process. */
#ifndef BULKHEAD_COMMAND_ARG_H
#define BULKHEAD_COMMAND_ARG_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/command/table.h"

/* Compares without regard to case. */
bool arg_is(const struct arg *a, const char *word);
/* False if it is not an integer in [min, max]. */
bool arg_int(const struct arg *a, int64_t min, int64_t max, int64_t *out);

#endif
