/* The next commands of a client's input, parsed and hashed together. Nothing here blocks. */
#ifndef BULKHEAD_PROXY_WINDOW_H
#define BULKHEAD_PROXY_WINDOW_H

#include "proxy.h"

enum { WINDOW_CALLS = 32, WINDOW_ARGS = 256 };

struct window {
	unsigned count;
	struct keyed_call calls[WINDOW_CALLS];
	size_t ends[WINDOW_CALLS]; /* of each command in the input */
	struct arg args[WINDOW_ARGS];
	struct read_lookup keys[KEYED_KEYS_MAX];
};

/* Takes up to `most` commands, and consumes no input. It stops before one that is incomplete, has a
 * long argument, or is neither a direct read nor a plain command on one key. */
void window_fill(struct window *w, const struct client *c, unsigned most);

#endif
