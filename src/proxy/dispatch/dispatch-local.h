/* What dispatch.c and the files of its folder share. */
#ifndef BULKHEAD_PROXY_DISPATCH_DISPATCH_LOCAL_H
#define BULKHEAD_PROXY_DISPATCH_DISPATCH_LOCAL_H

#include "dispatch.h"
#include "proxy.h"
#include "routing/routing.h"

/* ---- dispatch.c ---- */

/* When the last command that was run here ended, so that a row of them costs one look at the clock
 * each; 0 when something else happened since. */
extern uint64_t dispatch_lap_ns;

/* Bookkeeping of a command that this proxy has run itself. */
void dispatch_ran_until(const struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv, bool is_error, uint64_t now_ns);
/* Asks admit() about a command's first attempt. */
enum admission dispatch_admit(const struct client *c, const struct command *cmd, uint32_t argc,
			      const struct arg *argv);
/* Returns true while the node is catching up. */
bool dispatch_awaits_peers(void);

/* ---- window.c ---- */

/* The next commands of a client's input, parsed and hashed together. Nothing here blocks. */

enum { WINDOW_CALLS = 32, WINDOW_ARGS = 256 };

struct window {
	unsigned count;
	bool has_message; /* a call is a PUBLISH, whose channel counts as its key */
	/* The calls stood between MULTI and EXEC, which ends at ends[count]. TRANSACTION_ARGS of
	 * `args` are free before theirs. */
	bool is_transaction;
	bool only_reads, has_one_shard; /* of a transaction; at least one holds */
	struct keyed_call calls[WINDOW_CALLS];
	size_t ends[WINDOW_CALLS]; /* of each command in the input */
	struct arg args[WINDOW_ARGS];
	struct read_lookup keys[KEYED_KEYS_MAX];
};

/* Takes up to `most` commands or one transaction, and consumes no input. It stops before a command
 * that is incomplete, has a long argument, or needs more than one worker. */
void window_fill(struct window *w, const struct client *c, unsigned most);

#endif
