/* Which node is the primary, and how to connect to it for a client. */
#ifndef BULKHEAD_LIBEXEC_RELAY_TARGET_H
#define BULKHEAD_LIBEXEC_RELAY_TARGET_H

#include "bulkhead/mesh/page.h"

#include "address.h"

struct origin {
	union address client;
	union address reached; /* the address of this node that the client has connected to */
	bool is_local;         /* the client's own address is a loopback address */
	bool is_tls;
};

/* The ports are this node's own; 0: not open. */
void target_init(const struct gossippage *page, unsigned port, unsigned tls_port);

/* Reads the routes if they have changed. Returns true if target_node() is another one now. */
bool target_refresh(void);

/* Returns the id of the primary, or 0 if there is none. */
unsigned target_node(void);

/* Returns true if the node is up, as far as this one knows. */
bool target_is_up(unsigned node_id);

/* Returns the error for every client if the cluster has no primaries at all, and else NULL. */
const char *target_refusal(void);

/* Starts to connect. Returns a non-blocking socket, or -1 and a static text in *ret_cause. Each
 * `attempt` takes another address of a host name. With `may_block` it may wait for the resolver. */
int target_connect(const struct origin *origin, unsigned attempt, bool may_block,
		   const char **ret_cause);

/* Names the client on the new connection. Returns false if that fails. */
bool target_introduce(int fd, const struct origin *origin);

#endif
