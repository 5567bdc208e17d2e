/* The handlers get a shard without an arena, which has only the time and the limit on strings. */
#include "bulkhead/command/copies.h"

#include "bulkhead/base/panic.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

/* Unlike command_handler(), this links no other handler into the proxy. */
/* clang-format off */
#define READ_IF_DIRECT(row, flags) \
	[COMMAND_##row] = ((flags) & CMD_DIRECT) ? run_##row : NULL,
#define READ_RUN_ONE READ_IF_DIRECT
#define READ_RUN_HOME READ_IF_DIRECT
#define READ_RUN_PROXY(row, flags)
#define READ_RUN_CONTAINER(row, flags)
#define READ_RUN_SPLIT(row, flags)
#define READ_RUN_ALL(row, flags)
#define READ_RUN_SCAN(row, flags)
#define READ_RUN_CHANNEL(row, flags)
#define READ_RUN_HOME_ALL(row, flags)
#define READ_RUN_SCRIPT(row, flags)

static const command_fn reads[COMMAND__COUNT] = {
#define COMMAND(number, row, name, parent, arity, where, keys, flags, ...) READ_##where(row, flags)
#include "bulkhead/command/table.def"
#undef COMMAND
};
/* clang-format on */

bool exec_on_copies(struct exec *x, uint64_t now_ms, uint64_t string_bytes_max)
{
	static struct shard sh;
	BH_ASSERT(reads[x->cmd->id] != NULL && x->copy_count > 0);
	sh.now_ms = now_ms;
	sh.string_bytes_max = string_bytes_max;
	x->sh = &sh;
	x->shards = 1;
	reads[x->cmd->id](x);
	return !x->is_error;
}
