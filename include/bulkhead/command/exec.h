/* Running a command on its shard. A handler checks every argument before it changes anything,
 * answers with the resp_write_* functions into x->reply, and changes data only through
 * store/mutate.h inside the transaction that the worker has opened. It neither blocks nor does
 * I/O.
 */
#ifndef BULKHEAD_COMMAND_EXEC_H
#define BULKHEAD_COMMAND_EXEC_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/permission.h"
#include "bulkhead/command/table.h"
#include "bulkhead/store/shard.h"
#include "bulkhead/store/tx.h"

struct feed_order;
struct exec;

enum exec_shipping {
	EXEC_SHIPPED,
	EXEC_SHIP_ERROR,   /* the command's reply is an error */
	EXEC_SHIP_NO_ROOM, /* it is too long, or memory is short */
	EXEC_SHIP_LOST,    /* its shard is gone: everything will be undone and run again */
};

/* What a command has whose keys lie on several shards and which is run by one of them, its home
 * (PROTOCOLS 4). The others are quiet meanwhile: their data may be read. */
struct exec_home {
	uint64_t shards;           /* whose keys it may name, a bit each */
	const struct shard *peers; /* by index; only arena, page and index are set */
	/* Runs a command of another shard's keys there, in a transaction that ends as this one
	 * does, and appends its reply. Blocks. `as_home`: it may name keys of others too. Call
	 * exec_catch_up() first, unless is_optimistic is set. */
	enum exec_shipping (*ship)(struct exec *x, unsigned shard, const struct command *cmd,
				   uint32_t argc, const struct arg *argv, struct buf *reply,
				   bool as_home);
	/* The same for a command whose reply nobody looks at: it may run later, together with
	 * others, but before its keys are read or its shard runs anything else. If it fails
	 * then, all is undone. False: it is to be shipped. NULL: nothing is put off. */
	bool (*put_off)(struct exec *x, unsigned shard, const struct command *cmd, uint32_t argc,
			const struct arg *argv);
	/* Has all that was put off run; an error goes to `reply`. */
	enum exec_shipping (*catch_up)(struct exec *x, struct buf *reply);
	/* May a command that was put off change the key, or with NULL any? Only while is_behind. */
	bool (*is_pending)(const struct key *k);
	void *arg;
	uint64_t shipped; /* how many, also those that were put off */
	bool is_behind;   /* something is put off */
	/* If a command that was put off fails, the request is retried without this flag. So any
	 * command may be put off, whatever its errors. */
	bool is_optimistic;
};

/* What makes a waiting command worth trying again. */
enum exec_awaited {
	AWAIT_LIST,   /* a key holds a list */
	AWAIT_ZSET,   /* a key holds a sorted set */
	AWAIT_STREAM, /* a key holds a stream */
	AWAIT_GROUP,  /* the same, or it has not got the group that is read any more */
};

/* shard_await KIND GROUP key id [key id …]. KIND: a letter; GROUP and ids of streams only. With
 * the letter c, each id is the idle time of XREADGROUP CLAIM. */
enum { AWAIT_KIND_ARG = 1, AWAIT_GROUP_ARG = 2, AWAIT_FIRST_KEY_ARG = 3 };

/* An argument that a waiting command is to be run with from now on; its bytes follow. Part of what
 * proxies are told. */
struct exec_change {
	uint32_t arg, len;
};

/* Of a request whose answer may come later (BLPOP and its kind). What a handler sets stands until
 * the worker has written the reply. */
struct exec_waiting {
	bool is_waiting; /* by exec_wait(): there is no reply yet */
	bool is_ready;   /* of shard_await: a key may have something already */
	enum exec_awaited kind;
	uint32_t first_key, key_count, key_step; /* its arguments that name keys */
	uint64_t timeout_ms;                     /* 0: none */
	/* XREADGROUP CLAIM: when a pending entry will be idle enough; UINT64_MAX if none is
	 * pending. 0 for other commands. */
	uint64_t claim_due_ms;
	/* Arguments that would mean something else later, as they are to be read from now on: of
	 * each a struct exec_change and its bytes. */
	struct buf changes;
	/* Ends the waiting of x->client_id, if it waits; the worker's. */
	bool (*cancel)(struct exec *x);
	void *arg;
};

/* What the worker does for commands that run others, and for those that take long. All functions
 * belong to the running request. */
struct exec_host {
	void *arg;
	/* Why `shard` may not run the command, or NULL: for want of memory, of which only the hard
	 * limits count if `is_hard`. */
	const char *(*refusal)(void *arg, const struct exec *x, unsigned shard, bool is_hard);
	/* Why a script may not begin to write, or NULL. x is the script, or its first write. */
	const char *(*write_refusal)(void *arg, const struct exec *x);
	/* x, a command of EXEC or of a script, has been run. */
	void (*ran)(void *arg, const struct exec *x, uint64_t usec);
	/* A script's command x was denied it by the rules of its user; `index` as acl_check() has
	 * it. */
	void (*denied)(void *arg, const struct exec *x, enum acl_verdict verdict, uint32_t index);
	/* A command of EXEC or of a script has answered this error, which nobody may be told. */
	void (*failed)(void *arg, const char *text, size_t len);
	/* A script begins; its name, which outlives it, is shown by BUSY and FUNCTION STATS. */
	void (*script_begin)(void *arg, const struct exec *x, bool is_function, const char *name,
			     uint64_t now_ns);
	/* Shows that it is alive, and tells everybody once it is slow. True: it shall be killed. */
	bool (*script_look)(void *arg);
	/* Returns NULL, or the error for which its writes must be undone. */
	const char *(*script_end)(void *arg, bool has_written);
	/* Replies to a script's INFO or LASTSAVE. */
	void (*report)(void *arg, struct exec *x);
	/* Cuts the feed for Redis replicas. */
	void (*cut_feed)(void *arg, const struct feed_order *order);
	/* Makes a cut for the search process: changes/source.h. */
	void (*cut_changes)(void *arg, uint64_t cut, unsigned keep);
};

/* Which keys a script can access, whatever its arguments and the data are. */
enum script_reach {
	SCRIPT_REACH_ANY,
	SCRIPT_REACH_TAGS, /* its declared keys, and names that begin with one of them */
	SCRIPT_REACH_KEYS, /* its declared keys */
};

struct exec {
	struct shard *sh;
	const struct command *cmd;
	const struct arg
		*argv; /* argv[0] is the command's name; for subcommands argv[1] the subcommand's */
	uint32_t argc;
	unsigned db;
	int resp;               /* 2 or 3 */
	unsigned shards;        /* of the node */
	bool no_touch;          /* leave LRU/LFU alone */
	struct permissions may; /* what its sender may do */
	bool tracks;            /* the client may keep in a cache what it reads */
	uint64_t client_id;
	unsigned link; /* number of the link that the request came by; BH_LINKS_MAX: none */
	/* Keys that were hashed earlier and not yet taken, in the order of the arguments, whose own
	 * private bytes they name. */
	const struct key *hashed, *hashed_end;
	struct buf *reply;
	/* In a proxy, what the lookups find (copies.h). Elsewhere there are none. */
	const struct exec_copy *copies;
	uint32_t copy_count;
	/* NULL: all keys are this shard's. */
	struct exec_home *home;
	/* NULL: it cannot wait, and answers nil (a command of a transaction, or of another one). */
	struct exec_waiting *waiting;
	/* It has waited, and this argument names the key that may be worth it; else 0. */
	uint32_t woken_key;
	/* For crash reports. Of an EXEC: the index of its running command, and of that one's first
	 * argument, which is 0 before the first. The fingerprint to blame is 0 until needed. */
	uint32_t queued, queued_at;
	uint64_t fingerprint;
	/* Not 0: other shards' keys before this argument count as having nothing for the command,
	 * and a later one sets needs_all. */
	uint32_t assumed_end;
	const struct exec_host *host; /* NULL: of a command that another shard asked for */
	bool is_error;                /* set by exec_error(): counted as a failed call */
	/* Set by exec_key(): a key was named of a shard that takes no part. No honest proxy sends
	 * one, so whoever opened the transaction rolls it back. */
	bool is_foreign;
	/* Set by exec_abort(): whoever opened the transaction rolls it back; the reply is the
	 * error. */
	bool is_aborted;
	/* A script's: its keys may be of shards that take no part, and it must not wait. */
	bool in_script;
	/* Such a key was named: everything is undone and run again with all shards. */
	bool needs_all;
	/* One of several parts that shards run independently: it cannot be refused as a whole. */
	bool is_part;
	/* A deferred command of EXEC, whose shard sends the reply to the proxy itself. */
	bool is_reply_direct;
	bool is_reply_unused; /* by the calling script, unless it is an error */
	/* No later request may share its transaction: it has read a value of any length, or has
	 * done what a rollback would not undo. */
	bool ends_run;
	uint8_t reach; /* enum script_reach; set by EVAL and EVALSHA */
};

/* Returns NULL for a shard that takes no part in the command. */
static inline const struct shard *exec_participant(const struct exec *x, unsigned shard)
{
	if (shard == x->sh->index)
		return x->sh;
	return x->home && (x->home->shards >> shard & 1) ? &x->home->peers[shard] : NULL;
}

/* Before other shards' data is read: nothing is put off any more. If that fails, x is aborted. */
void exec_run_put_off(struct exec *x);
static inline void exec_catch_up(struct exec *x)
{
	if (x->home && __builtin_expect(x->home->is_behind, 0))
		exec_run_put_off(x);
}

typedef void (*command_fn)(struct exec *x);

/* Handler of a row with where = ONE, SPLIT, ALL, SCAN or HOME; NULL for others. */
command_fn command_handler(uint16_t id);
/* Handler of a row with where = SCRIPT or HOME_ALL, from a folder above this one: once, before the
 * first command. */
void command_set_handler(uint16_t id, command_fn fn);
/* FLUSHALL requests a save whenever `is_due` returns true. Without this call it never does. */
void exec_set_flush_save(bool (*is_due)(const void *arg), const void *arg);
/* Requests a checkpoint of x's shard, and an RDB file if `with_file`. */
void exec_request_save(struct exec *x, bool with_file);

/* After the handler, in the open transaction: remembers client and keys (store/tracking.h), if the
 * client may keep what the command has read. */
void exec_track_keys(struct exec *x);
static inline void exec_track(struct exec *x)
{
	if (__builtin_expect(x->tracks, 0))
		exec_track_keys(x);
}

/* Error replies; text without "-", e.g. "ERR syntax error". */
void exec_error(struct exec *x, const char *text);
void exec_errorf(struct exec *x, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The same in the middle of a change: everything that the command has done will be undone, and the
 * error is all of its reply. The handler returns at once and looks at no data after it. */
void exec_abort(struct exec *x, const char *text);
/* The same for a command whose transaction ran out of something; by whoever caught that. */
void exec_abort_short(struct exec *x, enum tx_shortage what);
/* Returns true if the request can still be aborted when its reply is put into the arena. */
bool exec_may_abort_at_reply(const struct exec *x);
const char *exec_shortage(const struct shardpage *page, enum tx_shortage what);
/* Does x's reply begin with ERR_OOM_NODE? */
bool exec_lacked_memory(const struct exec *x);
/* Why the shard of this page takes no writes, if its log cannot be written; else NULL. Any
 * process; the text is good until the next call. */
const char *exec_log_refusal(const struct shardpage *page);
#define ERR_WRONGTYPE "WRONGTYPE Operation against a key holding the wrong kind of value"
#define ERR_SYNTAX "ERR syntax error"
#define ERR_NOT_INT "ERR value is not an integer or out of range"
#define ERR_NOT_FLOAT "ERR value is not a valid float"
#define ERR_NO_KEY "ERR no such key"
#define ERR_NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."
#define ERR_OOM "OOM command not allowed when used memory > 'maxmemory'."
#define ERR_OOM_NODE "OOM command not allowed when used memory > 'node-memory'."
/* For commands that only remove data, which a full node does allow. */
#define ERR_OOM_REPLY ERR_OOM_NODE " The reply does not fit: remove less at a time."
#define ERR_OOM_UNDO ERR_OOM_NODE " The undo log does not fit: remove less at a time."
#define ERR_REPLY_DROPPED "OOM the command was executed, but there is no memory for its reply"
#define ERR_ELEMENT_TOO_LARGE "ERR Elements are too large to be stored"
#define ERR_TOO_MANY_CHANGES "ERR the command changes too many elements at once"
#define ERR_LOG_FULL "MISCONF Errors writing to the AOF file: disk writes are stalled"
#define ERR_OOM_ARENA "OOM the shard's arena is full (see arena-gib)"

#endif
