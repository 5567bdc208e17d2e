/* What dispatch.c shares with window_run.c. */
#ifndef BULKHEAD_PROXY_DISPATCH_DISPATCH_LOCAL_H
#define BULKHEAD_PROXY_DISPATCH_DISPATCH_LOCAL_H

#include "dispatch.h"
#include "routing/admit.h"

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

#endif
