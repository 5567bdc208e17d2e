/* Checks a parsed command and passes it to a handler, a direct read or the router. */
#ifndef BULKHEAD_PROXY_DISPATCH_H
#define BULKHEAD_PROXY_DISPATCH_H

#include "proxy.h"

enum dispatch_result dispatch(struct client *c, uint32_t argc, const struct arg *argv);
/* An error that a client with these rights, or in this state, gets for the command; or NULL. Valid
 * until the next call. */
const char *dispatch_refusal(struct client *c, const struct command *cmd, uint32_t argc,
			     const struct arg *argv);
/* Runs a command of a transaction that the proxy answers. */
void dispatch_queued(struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv);
/* Before a run of commands: from here on time is counted as theirs. */
void dispatch_begin(void);

#endif
