/* The next commands of a client's input, parsed and hashed together. Nothing here blocks. */
#ifndef BULKHEAD_PROXY_DISPATCH_WINDOW_H
#define BULKHEAD_PROXY_DISPATCH_WINDOW_H

#include "proxy.h"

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
