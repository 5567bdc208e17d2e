/* From a row of the command table to the function that runs it in the proxy. */
#include "commands.h"
#include "commands/table.h"
#include "proxy.h"

/* clang-format off */
#define HANDLER_RUN_PROXY(row) [COMMAND_##row] = proxy_##row,
#define HANDLER_RUN_CONTAINER(row)
#define HANDLER_RUN_ONE(row)
#define HANDLER_RUN_SPLIT(row)
#define HANDLER_RUN_ALL(row)
#define HANDLER_RUN_SCAN(row)
#define HANDLER_RUN_CHANNEL(row)
#define HANDLER_RUN_HOME(row)
#define HANDLER_RUN_HOME_ALL(row)
#define HANDLER_RUN_SCRIPT(row)

static const proxy_command_fn handlers[COMMAND__COUNT] = {
#define COMMAND(number, row, name, parent, arity, where, ...) HANDLER_##where(row)
#include "bulkhead/command/table.def"
#undef COMMAND
};
/* clang-format on */

proxy_command_fn proxy_handler(uint16_t id)
{
	return id < COMMAND__COUNT ? handlers[id] : NULL;
}
