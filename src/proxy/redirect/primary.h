/* The proxy under `writers = primary`: it holds writes while the primary changes, tells gossip when
 * its requests have drained, and without cluster mode makes the node a primary or a replica. */
#ifndef BULKHEAD_PROXY_REDIRECT_PRIMARY_H
#define BULKHEAD_PROXY_REDIRECT_PRIMARY_H

#include "bulkhead/mesh/routes.h"
#include "proxy.h"

/* Once a turn, on a member; sets proxy.has_primary. Returns true if held commands may go on. */
bool primary_step(void);
/* Tells gossip that the requests from before HOLD_FAILOVER have ended. */
void primary_note_drained(void);
/* Before each command. Returns false if primary_holds() would let any command run. */
bool primary_may_hold(void);
/* After primary_may_hold(). Returns true if the command must wait. Otherwise *ret_error is its
 * refusal, or NULL. */
bool primary_holds(const struct client *c, const struct command *cmd, uint32_t argc,
		   const struct arg *argv, const char **ret_error);

/* Returns the routes if the node is the primary or a replica of all keys, and else NULL. */
const struct mesh_routes *primary_roles(void);
/* Returns true if the node calls itself a replica, in a cluster or under replicaof. */
bool primary_is_elsewhere(void);
/* The client is being told the node's role. If that is "replica", it may be disconnected when the
 * node is promoted. */
void primary_note_role_told(struct client *c);
/* Passes an order to gossip. The successor is that node, or with 0 the best one. */
void primary_order(enum failover_order order, unsigned node_id, uint64_t timeout_ms);
/* The client has been sent that error. */
void primary_note_refusal(struct client *c);

#endif
