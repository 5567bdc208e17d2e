/* The queue of a MULTI on its way from a proxy to a worker: a shard_exec request.
 *
 *   argument 0   "exec"
 *   argument 1   struct transaction_head, then a struct transaction_entry for each command
 *   2 …          the arguments of all commands, one after the other
 *
 * The reply is an array with each command's reply, or nil if a watched key was changed.
 *
 * Participants send the replies of deferred commands themselves. The coordinator's array then has
 * the type TRANSACTION_PARTIAL, and two bytes in place of each such reply: TRANSACTION_REFERENCE
 * and the shard. That shard's reply is TRANSACTION_PART_HEAD, followed by those replies in order.
 * An MGET in a group uses the same form.
 */
#ifndef BULKHEAD_COMMAND_TRANSACTION_H
#define BULKHEAD_COMMAND_TRANSACTION_H

#include <stdint.h>
#include <string.h>

#include "bulkhead/command/exec.h"
#include "bulkhead/store/watch.h"

struct transaction_head {
	uint32_t flags; /* of all commands together (enum command_flag) */
	uint32_t count;
	uint64_t watching; /* shards on which the client watches keys */
	int64_t watched;   /* keys that its WATCH commands have named, repeats included */
	struct watcher_id watcher;
};

/* How a command's connection differs from the request's, because HELLO or CLIENT follows it. */
enum { TRANSACTION_PROTOCOL = 1, TRANSACTION_TOUCH = 2, TRANSACTION_TRACKING = 4 };
/* In the same member: the coordinator waits for the reply, so that all notes are in order. */
enum { TRANSACTION_IN_ORDER = 8 };
/* Likewise: replica-read-only at a script's place, if a CONFIG SET may have changed it. */
enum { TRANSACTION_READ_ONLY = 16, TRANSACTION_WRITABLE = 32 };

struct transaction_entry {
	uint16_t command; /* row */
	uint16_t db;
	uint16_t shard; /* that runs it, or TRANSACTION_BY_KEYS: that of its keys */
	uint16_t differs;
	uint32_t argc;
};

enum {
	TRANSACTION_ARGS = 2, /* in front of those of the commands */
	TRANSACTION_BY_KEYS = 255,
	TRANSACTION_PARTIAL = '>',
	TRANSACTION_REFERENCE = '@', /* no RESP type */
	TRANSACTION_REFERENCE_BYTES = 2,
};

/* Without it, a first command that fails would look like a failure of the transaction. */
#define TRANSACTION_PART_HEAD ">0\r\n"

#define ERR_MALFORMED_REQUEST "ERR internal error: malformed request; see the server log"

/* Of a shard_exec. False: it has none, or not as many entries as that says. */
static inline bool transaction_read_head(const struct exec *x, struct transaction_head *ret)
{
	if (x->argc < TRANSACTION_ARGS || x->argv[1].len < sizeof(*ret))
		return false;
	memcpy(ret, x->argv[1].ptr, sizeof(*ret));
	return x->argv[1].len ==
	       sizeof(*ret) + (uint64_t)ret->count * sizeof(struct transaction_entry);
}

static inline struct transaction_entry transaction_entry_at(const struct exec *x, uint32_t i)
{
	struct transaction_entry e;
	memcpy(&e, x->argv[1].ptr + sizeof(struct transaction_head) + i * sizeof(e), sizeof(e));
	return e;
}

/* Returns true if a worker accepts this shard_exec: each command is one that a shard runs, x->may
 * allows it, and its arguments are there. Reads only x's arguments and permissions. */
bool transaction_is_valid(const struct exec *x);

/* What kind of command is it: its row's flags, for a shard_exec those of what it runs. Worker; its
 * table is a private copy. */
uint32_t exec_flags(const struct exec *x);
/* Scripts may write unless their command says otherwise. */
bool exec_may_write(const struct exec *x);
/* The error that refuses it as a whole. `text` says why. */
void exec_refuse(struct exec *x, const char *text);

/* The first argument of shard_info. The others are those of the command that it stands for. */
struct transaction_report {
	uint16_t command;       /* INFO or a query; any other only marks its place */
	uint16_t follows_reset; /* a CONFIG RESETSTAT, which the proxies may not have run yet */
};

#endif
