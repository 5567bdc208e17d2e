/* Client connections: reading, parsing and running their commands. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_H

#include "proxy.h"

/* Takes over the socket and the session. */
struct client *client_create(const struct accepted *connection);
/* After the loop has looked at the sockets: reads those that have something, or the first of them;
 * the others stay in proxy.readable. */
void client_read_some(void);
/* Reads and runs as many complete commands as it may. */
void client_process(struct client *c);
/* Continues a client that waits for replies, if it has them. False: it does not, or not for
 * these. */
bool client_continue(struct client *c);
/* Runs the clients that client_wake() has queued, in that order. */
void client_run_woken(void);
/* Frees the clients that were closed; at the end of a turn. */
void client_free_closed(void);
/* Continues a parked client. */
void client_resume(struct client *c);
/* Continues clients that wait for room in that shard's ring or in the slab, one after the other
 * until there is none. */
void client_resume_parked(unsigned what);
/* The same for everything that clients wait for, at leisure. */
void client_parked_cron(void);
/* Times out the blocked commands that were taken back, whatever keeps them from running again. */
void client_deadline_cron(void);
/* Once a turn: continues clients that gave way to others. True if there were any. */
bool client_turns_step(void);

#endif
