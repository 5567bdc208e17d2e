/* Moves an idle connection from one running proxy to another (ADR 118). */
#ifndef BULKHEAD_PROXY_HANDOVER_TRANSFER_H
#define BULKHEAD_PROXY_HANDOVER_TRANSFER_H

#include "proxy.h"

enum { TRANSFER_INPUT_MAX = 32 << 10 }; /* received and not run */

enum transfer_result {
	TRANSFER_NONE,   /* the lane is free */
	TRANSFER_OPEN,   /* the target has not decided */
	TRANSFER_FAILED, /* the client has just come back, and the lane is free */
};

/* Withdraws the offers of a dead predecessor. */
void transfer_start(void);

/* Returns true if the proxy `target` would take a connection now. */
bool transfer_is_possible(unsigned target);

/* Detaches the client and offers it in a free lane. It must have no request in flight, no unsent
 * reply and no state in the shards. */
void transfer_offer(unsigned lane, struct client *c, unsigned target);

/* Ends the lane's transfer if it has been decided or has timed out. */
enum transfer_result transfer_poll(unsigned lane);

/* Ends all transfers, so that each client is here or at its target. Runs no command. Blocks only if
 * a target was interrupted within the few instructions of its decision, and then for a limited
 * time. */
void transfer_settle(void);

/* Keeps all clients of the node on their proxies until that monotonic time, or the next call. */
void transfer_forbid(uint64_t until_ms);

/* Handles CONTROL_TRANSFER, and takes over its descriptor if it takes the connection. */
void transfer_receive(struct control_message *msg);

#endif
