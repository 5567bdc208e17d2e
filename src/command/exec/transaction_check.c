/* Validation of a shard_exec request. The worker runs it because it does not trust the proxy, and
 * the proxy so that it never publishes a part that a worker would reject.
 */
#include "bulkhead/base/mem.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/store/keyspace.h"

enum { KEYS_ON_STACK = 16 };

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

static bool keys_are_on(const struct command *cmd, uint32_t argc, const struct arg *argv,
			unsigned shard, unsigned shards)
{
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	int n = command_keys(cmd, argc, argv, few, KEYS_ON_STACK);
	bool are_on = true;

	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(cmd, argc, argv, keys, (uint32_t)n);
	}
	for (int i = 0; i < n && are_on; i++) {
		const struct arg *key = &argv[keys[i].index];

		are_on = partition_shard(key_slot(key->ptr, key->len) >> 6, shards) == shard;
	}
	if (keys != few)
		mem_free(keys);
	return are_on;
}

bool transaction_part_is_valid(const struct exec *x, unsigned shard, unsigned shards)
{
	if (!transaction_is_valid(x))
		return false;
	for (uint32_t i = 0, at = TRANSACTION_ARGS; at < x->argc; i++) {
		struct transaction_entry e = transaction_entry_at(x, i);

		if (e.shard != shard ||
		    !keys_are_on(&command_table[e.command], e.argc, &x->argv[at], shard, shards))
			return false;
		at += e.argc;
	}
	return true;
}
