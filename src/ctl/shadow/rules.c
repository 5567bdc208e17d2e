/* What the command table does not say about a command: how far its reply is determined by the data,
 * and whether it may be run a second time on another server. */
#include "shadow/shadow-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/num.h"

/* Commands by name; "client" also covers the subcommands that are not named before it. */
static const struct rule {
	const char *names;
	unsigned traits;
} rules[] = {
	{ "smembers sinter sunion sdiff hkeys hvals", CALL_UNORDERED },
	{ "geosearch georadius georadius_ro georadiusbymember georadiusbymember_ro",
	  CALL_UNORDERED },
	{ "hgetall", CALL_PAIRS },
	{ "incrbyfloat hincrbyfloat", CALL_FLOATS },
	{ "ttl expiretime httl hexpiretime", CALL_SECONDS },
	{ "pttl pexpiretime hpttl hpexpiretime", CALL_MILLISECONDS },
	{ "keys dbsize", CALL_KEYSPACE | CALL_UNORDERED | CALL_BARRIER },
	{ "publish spublish pubsub", CALL_SUBSCRIBERS | CALL_UNORDERED },
	{ "subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe",
	  CALL_SUBSCRIBES | CALL_SUBSCRIBERS | CALL_CONNECTION | CALL_BARRIER },
	{ "del unlink setex psetex mset", CALL_OVERWRITES },
	{ "xclaim xautoclaim", CALL_UNPREDICTABLE },
	{ "auth", CALL_CONNECTION | CALL_SECRET },
	{ "hello", CALL_CONNECTION | CALL_SECRET | CALL_ANY_REPLY },
	{ "select reset", CALL_CONNECTION },
	{ "flushall flushdb swapdb script|load script|flush function|load function|delete "
	  "function|flush function|restore",
	  CALL_BARRIER },
	/* Ids, replicas and other servers belong to the primary. EXEC's reply tells whether a WATCH
	 * has fired. */
	{ "watch unwatch wait waitaof quit client|tracking client|caching client|reply script|kill "
	  "script|debug function|kill",
	  CALL_SKIPPED },
	{ "migrate", CALL_SKIPPED | CALL_UNPREDICTABLE },
	{ "scan sscan hscan zscan randomkey srandmember hrandfield zrandmember dump object xinfo "
	  "xpending client script function cluster time info role lastsave lolwut memory "
	  "command acl",
	  CALL_ANY_REPLY },
};

static unsigned named_traits(const struct command *cmd)
{
	size_t len = strlen(cmd->name);

	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		for (const char *at = rules[i].names; *at; at += strspn(at, " ")) {
			size_t word = strcspn(at, " ");

			if (word == len && memcmp(at, cmd->name, len) == 0)
				return rules[i].traits;
			at += word;
		}
	}
	return cmd->parent >= 0 ? named_traits(&command_table[cmd->parent]) : 0;
}

static unsigned command_traits(const struct command *cmd)
{
	static struct {
		bool is_known;
		unsigned traits;
	} cache[COMMAND__COUNT];
	unsigned traits;

	if (cache[cmd->id].is_known)
		return cache[cmd->id].traits;
	traits = named_traits(cmd);
	if (cmd->flags & CMD_ADMIN)
		traits = CALL_SKIPPED;
	if (command_is_logged(cmd) && !(cmd->flags & CMD_READONLY))
		traits |= CALL_WRITES;
	if (cmd->acl & (ACL_SORTEDSET | ACL_GEO))
		traits |= CALL_FLOATS;
	cache[cmd->id].is_known = true;
	return cache[cmd->id].traits = traits;
}

static unsigned argument_traits(const struct call *c)
{
	switch (c->cmd->id) {
	case COMMAND_set:
		return call_find_arg(c, 3, "nx") || call_find_arg(c, 3, "xx") ||
				       call_find_arg(c, 3, "keepttl")
			       ? 0
			       : CALL_OVERWRITES;
	case COMMAND_xadd:
	case COMMAND_xtrim:
		return call_arg_is(c, 3, "~") || call_arg_is(c, 4, "~") ? CALL_UNPREDICTABLE : 0;
	case COMMAND_sort:
	case COMMAND_sort_ro:
		/* Ties and sets have no order, and the patterns name more keys. */
		return call_find_arg(c, 2, "by") ? CALL_UNORDERED | CALL_BARRIER : CALL_BARRIER;
	case COMMAND_unsubscribe:
	case COMMAND_punsubscribe:
	case COMMAND_sunsubscribe:
		return c->argc == 1 ? CALL_ANY_REPLY : 0;
	case COMMAND_client_reply:
		return call_arg_is(c, 2, "on") ? 0 : CALL_OPAQUE;
	case COMMAND_monitor:
	case COMMAND_sync:
	case COMMAND_psync:
		return CALL_OPAQUE;
	default:
		return 0;
	}
}

unsigned call_traits(const struct call *c)
{
	unsigned traits;

	/* Its arguments could be anything. */
	if (!c->cmd)
		return CALL_BARRIER | CALL_SECRET;
	traits = command_traits(c->cmd) | argument_traits(c);
	if (call_find_arg(c, 2, "asc") || call_find_arg(c, 2, "desc"))
		traits &= c->cmd->acl & ACL_GEO ? ~(unsigned)CALL_UNORDERED : ~0u;
	return (traits & CALL_WRITES) && c->key_count == 0 ? traits | CALL_BARRIER : traits;
}

/* ---- expiry --------------------------------------------------------------------------------- */

static uint64_t deadline_of(const struct call *c, uint32_t i, int64_t unit_ms, bool is_absolute)
{
	int64_t ms;

	if (i >= c->argc || !num_parse_i64((const char *)c->argv[i].ptr, c->argv[i].len, &ms) ||
	    ms <= 0 || __builtin_mul_overflow(ms, unit_ms, &ms))
		return 0;
	if (is_absolute)
		ms -= (int64_t)clock_real_ms();
	return c->sent_ms + (uint64_t)(ms > 0 ? ms : 0);
}

uint64_t call_deadline_ms(const struct call *c)
{
	static const struct {
		const char *option, *commands[3];
		int64_t unit_ms;
		bool is_absolute;
	} forms[] = {
		{ "ex", { "expire", "hexpire", "setex" }, 1000, false },
		{ "px", { "pexpire", "hpexpire", "psetex" }, 1, false },
		{ "exat", { "expireat", "hexpireat" }, 1000, true },
		{ "pxat", { "pexpireat", "hpexpireat" }, 1, true },
	};
	bool has_options = call_arg_is(c, 0, "set") || call_arg_is(c, 0, "getex") ||
			   call_arg_is(c, 0, "hsetex") || call_arg_is(c, 0, "hgetex");

	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		uint32_t first = call_is(c, COMMAND_set) ? 3 : 2;
		uint32_t at = has_options ? call_find_arg(c, first, forms[i].option) : 0;

		for (size_t j = 0; j < 3 && forms[i].commands[j]; j++)
			at = call_arg_is(c, 0, forms[i].commands[j]) ? 1 : at;
		if (at > 0)
			return deadline_of(c, at + 1, forms[i].unit_ms, forms[i].is_absolute);
	}
	return 0;
}
