/* The new proxy's side of a handover (ipc/handover.h). Without one, nothing here has an effect. */
#ifndef BULKHEAD_PROXY_HANDOVER_TAKE_H
#define BULKHEAD_PROXY_HANDOVER_TAKE_H

#include "proxy.h"

/* CONTROL_TAKEOVER; takes over its descriptor. */
void takeover_order(struct control_message *msg);

/* Returns the number of inherited connections. */
uint32_t takeover_connections(void);

/* Returns true if the request segment is the predecessor's, and prepares it. Before
 * shards_start(). Fatal if the segment is invalid. */
bool takeover_link(void);

/* Restores the clients; they run in the first turn. Inside the sandbox. Fatal if the state is
 * invalid: the next process then starts without connections. */
void takeover_clients(void);

#endif
