/* One prototype per row that a shard runs, made from the rows themselves: a row without its
 * function does not link, a function without its row does not compile.
 */
#ifndef BULKHEAD_COMMAND_EXEC_HANDLERS_H
#define BULKHEAD_COMMAND_EXEC_HANDLERS_H

#include "bulkhead/command/exec.h"

/* clang-format off */
#define DECLARE_RUN_PROXY(row)
#define DECLARE_RUN_CONTAINER(row)
#define DECLARE_RUN_ONE(row) void run_##row(struct exec *x);
#define DECLARE_RUN_SPLIT(row) void run_##row(struct exec *x);
#define DECLARE_RUN_ALL(row) void run_##row(struct exec *x);
#define DECLARE_RUN_SCAN(row) void run_##row(struct exec *x);
#define DECLARE_RUN_CHANNEL(row) void run_##row(struct exec *x);
#define DECLARE_RUN_HOME(row) void run_##row(struct exec *x);
#define DECLARE_RUN_HOME_ALL(row)
#define DECLARE_RUN_SCRIPT(row)

#define COMMAND(number, row, name, parent, arity, where, ...) DECLARE_##where(row)
#include "bulkhead/command/table.def"
#undef COMMAND
/* clang-format on */

#endif
