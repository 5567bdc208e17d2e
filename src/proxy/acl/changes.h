/* Sends ACL SETUSER and ACL DELUSER to the supervisor. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ACL_CHANGES_H
#define BULKHEAD_PROXY_ACL_CHANGES_H

#include "proxy.h"

/* Returns true if the command need not wait for c's earlier ones, because it can join their batch.
 */
bool changes_may_join(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv);
/* Ends the handler of c's command `argv`. `words` are its request (ipc/users.h). */
void changes_submit(struct client *c, uint32_t argc, const struct arg *argv,
		    const struct buf *words);
/* Sends the open batch, if any. Call before the event loop sleeps. */
void changes_send(void);

#endif
