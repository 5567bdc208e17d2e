/* Sends the next attempt of a client that is blocked on several shards together with the push that
 * will make it ready (PROTOCOLS 3, "Pops"). Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_EARLY_H
#define BULKHEAD_PROXY_ROUTING_EARLY_H

#include "proxy.h"

/* Remembers a command that the client is about to send, if it is such a push. */
void early_note(const struct command *cmd, uint32_t argc, const struct arg *argv, void *client);
/* Sends the attempts for those pushes. Call before the doorbells are rung. */
void early_send(void);

#endif
