/* A shutdown that an operator or a client asks for. It first waits for lagging peers, for a change
 * of appendonly and for a save. It is cancelled if the data cannot be written. */
#ifndef BULKHEAD_SUPERVISOR_PROCESS_SHUTDOWN_H
#define BULKHEAD_SUPERVISOR_PROCESS_SHUTDOWN_H

#include "supervisor.h"

/* Stops the node, at once or from a later tick. `flags` are those of SHUTDOWN; a client's request
 * is `is_by_client`. During the wait, another request can only end it, with SHUTDOWN_NOW. */
void shutdown_begin(struct supervisor *sup, bool is_by_client, uint32_t flags);

/* The same, but the node then starts again, unless a shutdown is requested meanwhile. */
void shutdown_restart(struct supervisor *sup);
/* Does nothing unless the shutdown is still waiting. */
void shutdown_abort(struct supervisor *sup);
void shutdown_tick(const struct node *node);

/* Returns true while this node is a primary, and another is ready to take over. */
bool shutdown_can_hand_over(const struct supervisor *sup);

/* Returns true if a connected peer has not acknowledged all of this node's writes. */
bool shutdown_has_lagging_peer(const struct supervisor *sup);

#endif
