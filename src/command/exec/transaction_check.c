/* Validation of a shard_exec request, for the worker does not trust the proxy. */
#include "bulkhead/command/transaction.h"

static bool is_run_by_shards(const struct command *cmd)
{
	return cmd->where != RUN_PROXY && cmd->where != RUN_CONTAINER &&
	       cmd->id != COMMAND_shard_exec;
}

bool transaction_is_valid(const struct exec *x)
{
	struct transaction_head head;
	uint64_t args = TRANSACTION_ARGS;

	if (!transaction_read_head(x, &head))
		return false;
	for (uint32_t i = 0; i < head.count; i++) {
		struct transaction_entry e = transaction_entry_at(x, i);

		args += e.argc;
		if (e.command >= COMMAND__COUNT || e.db >= BH_DBS || args > x->argc)
			return false;
		const struct command *cmd = &command_table[e.command];
		if (!is_run_by_shards(cmd) || !command_arity_ok(cmd, e.argc) ||
		    permission_refusal(&x->may, cmd))
			return false;
	}
	return args == x->argc;
}
