/* The new proxy's side of a handover (ipc/handover.h). Without one, nothing here has an effect. */
#ifndef BULKHEAD_PROXY_HANDOVER_TAKE_H
#define BULKHEAD_PROXY_HANDOVER_TAKE_H

#include "handover/record.h"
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

/* Makes a client of the socket and a valid record without transaction, watches, subscriptions or
 * tracking. It is closed if its user is gone. The caller frees the fields. */
struct client *takeover_session(int fd, const struct record_head *head, struct buf field[FIELDS]);

#endif
