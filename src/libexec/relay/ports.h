/* Reuses the local ports of connections to the primary.
 *
 * The relay passes a client's FIN on, so it closes first, and its port stays in TIME_WAIT for a
 * minute. connect(2) does not choose such a port, which would limit all clients together to about
 * 470 connections a second. But Linux lets a socket that is bound to the port replace the old
 * connection, if that had TCP timestamps to tell its late segments by (RFC 6191).
 */
#ifndef BULKHEAD_LIBEXEC_RELAY_PORTS_H
#define BULKHEAD_LIBEXEC_RELAY_PORTS_H

#include "address.h"

/* Returns a non-blocking socket that has begun to connect, or -1 and errno. */
int ports_connect(const union address *to);

/* Remembers the port of a socket from ports_connect() that is about to be closed. */
void ports_give(int fd);

#endif
