/* Writing replies to client sockets, within the output buffer limits. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_WRITE_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_WRITE_H

#include "proxy.h"

void client_write_start(void);
/* The end of a turn: continues who waited for replies, writes, frees what was closed. */
void client_flush_all(void);
void client_on_writable(struct ev_loop *loop, struct ev_io *io, int events);
/* Closes clients that have been over their soft output limit for too long, whether or not there is
 * anything new to write to them. */
void client_output_cron(void);
/* Closes ending clients that do not take their replies. */
void client_ending_cron(void);

#endif
