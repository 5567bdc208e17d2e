/* The command table: the only place that knows a command's arity, flags, key positions, ACL
 * categories and where it runs. table.def has one row per command or subcommand; proxy and worker
 * are built from the same rows, so they cannot disagree about which arguments are keys.
 */
#ifndef BULKHEAD_COMMAND_TABLE_H
#define BULKHEAD_COMMAND_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"

enum run_where {
	RUN_PROXY,     /* no shard is involved; handler proxy_<id> in src/proxy */
	RUN_CONTAINER, /* has subcommands only */
	RUN_ONE,       /* all keys on one shard by nature (a single key) */
	RUN_SPLIT,    /* independent per key: each shard gets its keys, `merge` joins the replies */
	RUN_ALL,      /* every shard runs it, `merge` joins the replies */
	RUN_SCAN,     /* the shard that the cursor names */
	RUN_CHANNEL,  /* the shard of the channel, which is the first argument and no key */
	RUN_HOME,     /* data flows between keys: one shard runs it, for others too */
	RUN_HOME_ALL, /* one shard runs it for all */
	RUN_SCRIPT,   /* like HOME, and may come to name keys that its arguments do not */
};

enum merge_how {
	MERGE_NONE,
	MERGE_OK,     /* all must answer the same simple string */
	MERGE_SUM,    /* integers add up */
	MERGE_BY_KEY, /* arrays with one element per key, put back into the order of the keys */
	MERGE_CONCAT, /* arrays, one after the other */
	MERGE_COUNTS, /* arrays of the same names, each with an integer behind it: these add up */
	MERGE_DIGEST, /* 40 hex digits each, combined with exclusive or */
};

/* Redis' command flags, by their meaning in COMMAND INFO. */
enum command_flag {
	CMD_WRITE = 1u << 0,
	CMD_READONLY = 1u << 1,
	CMD_DENYOOM = 1u << 2,
	CMD_ADMIN = 1u << 3,
	CMD_PUBSUB = 1u << 4,
	CMD_NOSCRIPT = 1u << 5,
	CMD_BLOCKING = 1u << 6,
	CMD_LOADING = 1u << 7,
	CMD_STALE = 1u << 8,
	CMD_SKIP_MONITOR = 1u << 9,
	CMD_SKIP_SLOWLOG = 1u << 10,
	CMD_ASKING = 1u << 11,
	CMD_FAST = 1u << 12,
	CMD_NO_AUTH = 1u << 13,
	CMD_MAY_REPLICATE = 1u << 14,
	CMD_ALLOW_BUSY = 1u << 15,
	CMD_MOVABLEKEYS = 1u << 16,
	CMD_NO_MULTI = 1u << 17,
	CMD_NO_ASYNC_LOADING = 1u << 18,
	CMD_NO_MANDATORY_KEYS = 1u << 19,
	/* ours */
	/* With CMD_FREES: it needs memory for each of any number of elements, so a large one is
	 * rolled back if that does not fit. */
	CMD_PER_ELEMENT = 1u << 22,
	CMD_NEEDS_RULES = 1u << 23, /* only its worker knows which keys the ACL must allow */
	CMD_BARRIER =
		1u << 24, /* waits until everything this connection has in flight is answered */
	CMD_DIRECT = 1u << 25,    /* a proxy may do it without the shard (GET, PUBLISH) */
	CMD_NO_TICKET = 1u << 26, /* RUN_ALL without an order over shards (RANDOMKEY, SCAN, …) */
	CMD_INTERNAL =
		1u << 27, /* sent by proxies on their own: no lookup finds it, COMMAND hides it */
	CMD_FREES = 1u << 28, /* a write that only takes away: runs even when memory is full */
	/* The handler gets private copies of its arguments, which it may look at more than once;
	 * others must read them as exec-local.h says. */
	CMD_COPIES_ARGS = 1u << 29,
	CMD_SCRIPT = 1u << 30, /* runs a script; of a transaction: one of its commands does */
};

/* Properties that COMMAND does not show. */
enum command_trait {
	/* Its handler writes nothing, and uses no state of the shard but its entries and its clock.
	 * A coordinator may therefore run it on a paused participant's arena. */
	TRAIT_REMOTE_READ = 1u << 0,
	/* Reads replicated data, although it is internal or lacks CMD_READONLY. */
	TRAIT_READS_DATA = 1u << 1,
	/* Has SORT's BY and GET patterns, and so reads keys that it does not name. */
	TRAIT_KEY_PATTERNS = 1u << 2,
	/* Takes no element from a blocked client, so it need not wait until that one is served. */
	TRAIT_TAKES_NOTHING = 1u << 3,
	/* Has one key and can create a list. That can serve a blocked move, which writes to another
	 * partition. */
	TRAIT_SERVES_MOVE = 1u << 4,
	/* Uses no shard, and changes nothing that a retry of an earlier request would see. */
	TRAIT_INDEPENDENT = 1u << 5,
	TRAIT_NO_SHARD = 1u << 6,     /* a script that calls it can still run on a single shard */
	TRAIT_SCRIPT_TEXT = 1u << 7,  /* its first argument is a script */
	TRAIT_SCRIPT_SHA = 1u << 8,   /* its first argument is the SHA-1 of a script */
	TRAIT_FINDS_SCRIPT = 1u << 9, /* its reply may depend on which scripts are loaded */
	TRAIT_NOT_QUEUED = 1u << 10,  /* runs at once after MULTI */
	TRAIT_WHILE_SUBSCRIBED = 1u << 11, /* a RESP2 subscriber may send it */
	TRAIT_CONTROLS_LOADER = 1u << 12,  /* starts or stops the loader, so it runs beside it */
	TRAIT_SUBSCRIBES = 1u << 13, /* its arguments are channels, which the ACL must allow */
	TRAIT_EDITS_USER = 1u << 14, /* changes or deletes the users that it names */
	TRAIT_SECRETS = 1u << 15,    /* arguments are redacted: proxy/util/redact.c */
	TRAIT_CUTS_FEED = 1u << 16,  /* every shard must run it, even if its proxy has died */
	TRAIT_SEARCHES = 1u << 17,   /* the search process answers it */
	/* A reply that is an integer ends only a step. The proxy sends the command again, with that
	 * reply in place of its name. */
	TRAIT_RUNS_IN_STEPS = 1u << 18,
	TRAIT_DEFINES = 1u << 19, /* may change an index or alias; its reply waits for peers */
	TRAIT_SHORT = 1u << 20,   /* takes about as little time as one with CMD_FAST */
	/* Its last argument, if long, is a value that is never parsed. CMD_COPIES_ARGS skips it. */
	TRAIT_ENDS_IN_VALUE = 1u << 21,
	TRAIT_AUDITED = 1u << 23, /* the audit log records each call */
	/* Proxy commands that run before the key commands that follow them in MULTI (ADR 166). */
	TRAIT_SHOWS_EFFECTS = 1u << 28, /* it changes nothing, and would show what they do */
	TRAIT_SETS_UP = 1u << 29,       /* it changes what they do, or erases their traces */
	/* Any other trait keeps a command out of windows and runs (ADR 261), so that a new one
	 * cannot be overlooked there. */
	TRAITS_OF_BATCHES = TRAIT_REMOTE_READ | TRAIT_READS_DATA | TRAIT_TAKES_NOTHING |
			    TRAIT_SERVES_MOVE | TRAIT_SHORT | TRAIT_ENDS_IN_VALUE,
};

/* The arguments of a command that takes elements from whichever of its keys has some. A timeout is
 * there only with CMD_BLOCKING. */
enum pop_syntax {
	POP_SYNTAX_NONE,
	POP_SYNTAX_KEYS,      /* key … timeout */
	POP_SYNTAX_COUNTED,   /* [timeout] numkeys key … end [COUNT n] */
	POP_SYNTAX_MOVE,      /* source destination [timeout] */
	POP_SYNTAX_MOVE_ENDS, /* source destination end end [timeout] */
	POP_SYNTAX_STREAMS,   /* option … STREAMS key … id … */
};

/* How a coordinator computes the integer reply of a write that it defers. */
enum prediction {
	PREDICT_NONE,
	PREDICT_EXISTS,     /* 1 if the only key exists, else 0 */
	PREDICT_SUM,        /* the key's value plus the argument, which defaults to 1 */
	PREDICT_DIFFERENCE, /* the key's value minus that */
};

/* Bits of acl_categories in Redis' order of ACL CAT. Clients see a category only if a command has
 * it. */
enum acl_category {
	ACL_KEYSPACE = 1u << 0,
	ACL_READ = 1u << 1,
	ACL_WRITE = 1u << 2,
	ACL_SET = 1u << 3,
	ACL_SORTEDSET = 1u << 4,
	ACL_LIST = 1u << 5,
	ACL_HASH = 1u << 6,
	ACL_STRING = 1u << 7,
	ACL_BITMAP = 1u << 8,
	ACL_HYPERLOGLOG = 1u << 9,
	ACL_GEO = 1u << 10,
	ACL_STREAM = 1u << 11,
	ACL_PUBSUB = 1u << 12,
	ACL_ADMIN = 1u << 13,
	ACL_FAST = 1u << 14,
	ACL_SLOW = 1u << 15,
	ACL_BLOCKING = 1u << 16,
	ACL_DANGEROUS = 1u << 17,
	ACL_CONNECTION = 1u << 18,
	ACL_TRANSACTION = 1u << 19,
	ACL_SCRIPTING = 1u << 20,
	ACL_ARRAY = 1u << 21,
	ACL_BLOOM = 1u << 22,
	ACL_CMS = 1u << 23,
	ACL_CUCKOO = 1u << 24,
	ACL_JSON = 1u << 25,
	ACL_SEARCH = 1u << 26,
	ACL_TDIGEST = 1u << 27,
	ACL_TIMESERIES = 1u << 28,
	ACL_TOPK = 1u << 29,
};

/* Key-spec flags as COMMAND GETKEYSANDFLAGS prints them. */
enum key_flag {
	KEY_RW = 1u << 0,
	KEY_RO = 1u << 1,
	KEY_OW = 1u << 2,
	KEY_RM = 1u << 3,
	KEY_ACCESS = 1u << 4,
	KEY_UPDATE = 1u << 5,
	KEY_INSERT = 1u << 6,
	KEY_DELETE = 1u << 7,
	KEY_VARIABLE = 1u << 8,
	KEY_INCOMPLETE = 1u << 9,
	KEY_NOT_KEY = 1u << 10,
};

struct key_ref {
	uint32_t index;
	uint32_t flags;
};

struct command;
/* Finds keys that do not lie at fixed positions. Writes at most `max` refs, returns how many there
 * are, or -1 if the arguments are not of the command's form. */
typedef int key_finder_fn(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  struct key_ref *out, uint32_t max);

struct command {
	const char *name;    /* lower case; subcommands as "client|list" */
	const char *display; /* last part: "list" */
	int16_t arity;       /* as Redis: negative = at least */
	uint16_t id;         /* its number, and the index in command_table */
	int16_t parent;      /* row of the container, -1 */
	uint8_t where;       /* enum run_where */
	uint8_t merge;       /* enum merge_how; optional */
	uint32_t flags;
	uint32_t acl;
	int16_t first_key, last_key, key_step; /* 0: no keys */
	uint16_t key_flags;
	key_finder_fn *find_keys; /* optional; NULL: the fixed positions above */

	/* Optional columns, 0 by default. */
	uint32_t traits;    /* enum command_trait */
	uint8_t pop;        /* enum pop_syntax */
	uint8_t prediction; /* enum prediction */
	/* The internal command that replaces a proxy command in a transaction, script or group. */
	uint16_t shard_command;

	const char *group, *since, *complexity /* or NULL */, *summary;
};

/* clang-format off */
enum command_id {
#define COMMAND(number, id, ...) COMMAND_##id = (number),
#include "bulkhead/command/table.def"
#undef COMMAND
	COMMAND__COUNT = 0
#define COMMAND(...) + 1 /* NOLINT(bugprone-macro-parentheses): a term of the sum */
#include "bulkhead/command/table.def"
#undef COMMAND
};
/* clang-format on */

extern const struct command command_table[COMMAND__COUNT];

/* Row for a name in any case, or NULL; for a container with argc > 1 the subcommand's row, or the
 * container itself with *ret_unknown_sub = true when there is no such subcommand. O(1). */
const struct command *command_find(uint32_t argc, const struct arg *argv, bool *ret_unknown_sub);
/* The same for the server's own loader, to which rename-command does not apply. */
const struct command *command_find_original(uint32_t argc, const struct arg *argv,
					    bool *ret_unknown_sub);
/* Row by full name "client|list" or "get", whatever rename-command says. */
const struct command *command_by_name(const char *name, size_t len);
/* The same by the name that clients use. */
const struct command *command_by_current_name(const char *name, size_t len);

/* Validates a value of rename-command. Any thread. */
bool command_check_renames(const char *text, char *error, size_t error_size);
/* Puts a valid one into effect in this process, for command_find(). */
void command_set_renames(const char *text);
/* Returns true if the command, or its container, has no name left. */
bool command_is_disabled(const struct command *cmd);

/* For a name that the table lacks: does Redis or Valkey have this command, subcommand ("a|b") or
 * ACL category ("@a")? */
bool command_is_absent(const char *name, size_t len);

/* Makes both lookups ignore the commands with numbers from `count` on. A worker or proxy that is
 * newer than its supervisor hides those that the other processes may not know. */
void command_hide_from(unsigned count);

/* As an operation over several shards: does each of them log a part? They have to agree, so it is
 * the table that says whether the command may write, whatever it does this time. */
static inline bool command_is_logged(const struct command *cmd)
{
	return (cmd->flags & (CMD_WRITE | CMD_SCRIPT)) != 0;
}

/* Short commands that run together are timed together. Each is charged the mean, up to this limit,
 * and the last one takes the rest. So only the last one can enter the slow log. */
enum { COMMAND_SHARE_MAX_US = 20 };

static inline uint64_t command_time_share(uint64_t ns, unsigned commands)
{
	const uint64_t mean = ns / commands;
	return mean < COMMAND_SHARE_MAX_US * 1000ull ? mean : COMMAND_SHARE_MAX_US * 1000ull;
}

static inline bool command_may_share_time(int64_t slowlog_us)
{
	return slowlog_us < 0 || slowlog_us > COMMAND_SHARE_MAX_US;
}

/* Returns true if it pops from its first key and pushes to its second. */
static inline bool command_is_move(const struct command *cmd)
{
	return cmd->pop == POP_SYNTAX_MOVE || cmd->pop == POP_SYNTAX_MOVE_ENDS;
}

/* Returns true if the command may read or write stored data. Internal reads without
 * TRAIT_READS_DATA concern connections and files. */
static inline bool command_touches_data(const struct command *cmd)
{
	return (cmd->flags & (CMD_WRITE | CMD_SCRIPT)) || (cmd->traits & TRAIT_READS_DATA) ||
	       (cmd->flags & (CMD_READONLY | CMD_INTERNAL)) == CMD_READONLY;
}

bool command_arity_ok(const struct command *cmd, uint32_t argc);
/* Number of keys, refs in `out` (room for `max`; more keys than max: call again with more). -1: the
 * arguments are not of the command's form. All positions are checked against argc. */
int command_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
		 struct key_ref *out, uint32_t max);

/* The shard, of `shards`, that runs a RUN_HOME command whose `n` keys lie on several: that of the
 * first key which it may create or overwrite, for the others are only read, or asked for what they
 * take away; if there is none, that of the first key. n > 0. */
unsigned command_home(const struct arg *argv, const struct key_ref *keys, int n, unsigned shards);
/* Is there such a first one? Otherwise any shard will do. */
bool command_writes_a_key(const struct key_ref *keys, int n);

/* The shard that a SCAN cursor names; a malformed one is shard 0's, which words the error. */
unsigned command_scan_shard(const struct arg *cursor, unsigned shards);

/* The shards, of `shards`, on which keys may lie that the command reads besides those which
 * command_keys() finds, a bit each: SORT's patterns make them up of elements. */
uint64_t command_unnamed_shards(const struct command *cmd, uint32_t argc, const struct arg *argv,
				unsigned shards);
/* The same by partitions: calls `visit` with an inclusive range for each pattern. */
void command_unnamed_partitions(const struct command *cmd, uint32_t argc, const struct arg *argv,
				void (*visit)(unsigned first, unsigned last, void *arg), void *arg);

#endif
