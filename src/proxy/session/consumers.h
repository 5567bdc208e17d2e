/* Lets workers see whether the client of a blocking pop is still connected (ipc/consumers.h). */
#ifndef BULKHEAD_PROXY_SESSION_CONSUMERS_H
#define BULKHEAD_PROXY_SESSION_CONSUMERS_H

#include "proxy.h"

/* Takes over the slot's hangup set. Call it before entering the sandbox. */
void consumers_attach(int fd);
/* Call before c's blocking pop is sent. `has_waited`: it was blocked, and has been taken back. */
void consumers_note_pop(struct client *c, bool has_waited);
/* Call when c's command has found nothing. */
void consumers_note_waiting(const struct client *c);
/* Call before c's socket is closed or passed on. */
void consumers_remove(const struct client *c);

#endif
