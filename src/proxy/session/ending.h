/* How a connection ends, whatever the cause (ADR 108).
 *
 *   open ──client_end()──► ending ──all replies written──► lingering ──► closed
 *
 * An ending client starts no command, and its input is discarded. Every command that has started is
 * answered, except in an outage (reply/outage.h). net/linger.h then keeps the socket until the
 * replies have arrived.
 *
 * If the client closes first, it stays open here until all its input has run.
 */
#ifndef BULKHEAD_PROXY_SESSION_ENDING_H
#define BULKHEAD_PROXY_SESSION_ENDING_H

#include "proxy.h"

/* Begins to end the connection, and cancels a blocked command. Closes no client before it returns,
 * so a handler may still write its reply. */
void client_end(struct client *c);
/* Like client_end(), for a client that must be gone at once, as after CLIENT KILL: it is no longer
 * listed or counted, and gets no more messages. May close it. */
void client_dismiss(struct client *c);
/* Returns true if an ending client has taken no output for so long that it must be closed. */
bool client_is_overdue(const struct client *c);
/* Returns true if the reply is all that the command is for, and the client's socket has failed.
 * No output limit slows such a client down, so its reads could otherwise take minutes. */
bool client_skips(const struct client *c, const struct command *cmd);

#endif
