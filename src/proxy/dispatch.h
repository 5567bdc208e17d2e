/* Checks a parsed command and passes it to a handler, a direct read or the router. */
#ifndef BULKHEAD_PROXY_DISPATCH_H
#define BULKHEAD_PROXY_DISPATCH_H

#include "proxy.h"

enum dispatch_result dispatch(struct client *c, uint32_t argc, const struct arg *argv);
/* Runs up to `most` of the next commands of c's input, and returns how many it has consumed.
 * After 0 the next one is for dispatch(). */
unsigned dispatch_window(struct client *c, unsigned most);
/* Continues the reply of an EXEC (c->answering) with the queued commands that the proxy runs. */
void dispatch_continue(struct client *c);
/* Before a run of commands: from here on time is counted as theirs. */
void dispatch_begin(void);

#endif
