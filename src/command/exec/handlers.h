/* One prototype per row that a shard runs, made from the rows themselves: a row without its
 * function does not link, a function without its row does not compile.
 */
#ifndef BULKHEAD_COMMAND_EXEC_HANDLERS_H
#define BULKHEAD_COMMAND_EXEC_HANDLERS_H

#include "bulkhead/command/exec.h"

/* clang-format off */
/* Each keeps its argument if rows with that placement have such a function. */
#define IF_HANDLED_RUN_PROXY(...)
#define IF_HANDLED_RUN_CONTAINER(...)
#define IF_HANDLED_RUN_ONE(...) __VA_ARGS__
#define IF_HANDLED_RUN_SPLIT(...) __VA_ARGS__
#define IF_HANDLED_RUN_ALL(...) __VA_ARGS__
#define IF_HANDLED_RUN_SCAN(...) __VA_ARGS__
#define IF_HANDLED_RUN_CHANNEL(...) __VA_ARGS__
#define IF_HANDLED_RUN_HOME(...) __VA_ARGS__
#define IF_HANDLED_RUN_HOME_ALL(...)
#define IF_HANDLED_RUN_SCRIPT(...)

#define COMMAND(number, row, name, parent, arity, where, ...) \
	IF_HANDLED_##where(void run_##row(struct exec *x);)
#include "bulkhead/command/table.def"
#undef COMMAND
/* clang-format on */

#endif
