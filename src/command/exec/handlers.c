/* From a row to the function that runs it. Only workers refer to this file, so only they link
 * handlers.
 */
#include "exec/exec.h"

#include "bulkhead/base/panic.h"
#include "exec/exec-local.h"

_Static_assert((int)COMMAND__COUNT <= (int)BH_COMMANDS_MAX,
	       "every row has its counters in the shared pages");

/* clang-format off */
static command_fn handlers[COMMAND__COUNT] = {
#define COMMAND(number, row, name, parent, arity, where, ...) \
	IF_HANDLED_##where([COMMAND_##row] = run_##row,)
#include "bulkhead/command/table.def"
#undef COMMAND
};
/* clang-format on */

command_fn command_handler(uint16_t id)
{
	return id < COMMAND__COUNT ? handlers[id] : NULL;
}

void command_set_handler(uint16_t id, command_fn fn)
{
	BH_ASSERT(id < COMMAND__COUNT && handlers[id] == NULL);
	handlers[id] = fn;
}
