#include "routing/routing.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

/* The letter by which run_shard_await() knows what is waited for. */
static const char *kind_of(uint16_t command)
{
	const struct command *cmd = &command_table[command];
	if (cmd->pop == POP_SYNTAX_STREAMS)
		return command == COMMAND_xreadgroup ? "g" : "s";
	return (cmd->acl & ACL_SORTEDSET) ? "z" : "l";
}

/* The value of an option of XREADGROUP, or NULL. If it is repeated, the last one counts. */
static const struct arg *option_of(uint32_t argc, const struct arg *argv, const char *name)
{
	const struct arg *value = NULL;
	for (uint32_t i = 1; i + 1 < argc && !arg_is(&argv[i], "streams");) {
		if (arg_is(&argv[i], name))
			value = &argv[i + 1];
		i += arg_is(&argv[i], "group") ? 3 : arg_is(&argv[i], "noack") ? 1 : 2;
	}
	return value;
}

/* The keys that the command waits for. A key that it writes follows them in *ret, which is the
 * caller's. */
static int awaited_keys(const struct pending *p, uint32_t argc, const struct arg *argv,
			struct key_ref **ret)
{
	const struct command *cmd = &command_table[p->command];
	int n = command_keys(cmd, argc, argv, NULL, 0);
	BH_ASSERT(n > 0);
	*ret = mem_alloc((size_t)n * sizeof(**ret));
	(void)command_keys(cmd, argc, argv, *ret, (uint32_t)n);
	return command_is_move(cmd) ? 1 : n;
}

bool sources_watch(const struct pending *p, unsigned shard, struct request_head head,
		   struct pending *q)
{
	uint32_t argc, n = 0;
	struct arg *argv = again_args(p, &argc);
	struct key_ref *keys;
	int count = awaited_keys(p, argc, argv, &keys);
	bool has_ids = command_table[p->command].pop == POP_SYNTAX_STREAMS;
	const struct arg none = { (const uint8_t *)"", 0 };
	const struct arg *group = has_ids ? option_of(argc, argv, "group") : NULL;
	const struct arg *claim = has_ids ? option_of(argc, argv, "claim") : NULL;
	struct arg *out = mem_alloc((3 + 2 * (size_t)count) * sizeof(*out));
	out[n++] = (struct arg){ (const uint8_t *)"shard_await", 11 };
	out[n++] = (struct arg){ (const uint8_t *)(claim ? "c" : kind_of(p->command)), 1 };
	out[n++] = group ? *group : none;
	for (int i = 0; i < count; i++) {
		const struct arg *key = &argv[keys[i].index];
		if (route_shard_of(key->ptr, key->len) != shard)
			continue;
		out[n++] = *key;
		out[n++] = claim ? *claim : has_ids ? argv[keys[i].index + (uint32_t)count] : none;
	}
	head.command = COMMAND_shard_await;
	head.flags |= REQUEST_QUIET;
	bool is_sent = route_head(q, shard, &head, n, out);
	mem_free(out);
	mem_free(keys);
	mem_free(argv);
	return is_sent;
}

struct awaited *sources_publish(const struct pending *p, uint64_t *ret_shards)
{
	uint32_t argc;
	struct arg *argv = again_args(p, &argc);
	struct key_ref *keys;
	const int n = awaited_keys(p, argc, argv, &keys);
	*ret_shards = route_shards_of(argv, keys, n);
	struct awaited *a =
		awaited_create(argv, keys, n + command_is_move(&command_table[p->command]));
	mem_free(keys);
	mem_free(argv);
	return a;
}
