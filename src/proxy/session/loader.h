/* The connection over which Redis files are loaded at startup (ADR 30), and over which a
 * replica gets its master's data (ADR 47). */
#ifndef BULKHEAD_PROXY_SESSION_LOADER_H
#define BULKHEAD_PROXY_SESSION_LOADER_H

#include "proxy.h"

extern struct user loader_user;

/* Returns true while the load is incomplete. */
static inline bool loader_is_active(void)
{
	return atomic_load_explicit(&proxy.clock->import.is_loading, memory_order_acquire) ||
	       atomic_load_explicit(&proxy.clock->follower.is_partial, memory_order_acquire);
}

/* Returns true if the client must not see or change the dataset yet. REPLICAOF is the way out of a
 * full sync that cannot be completed. */
static inline bool loader_excludes(const struct client *c, const struct command *cmd)
{
	return loader_is_active() && c->user != &loader_user &&
	       !(cmd->traits & TRAIT_CONTROLS_LOADER);
}

#endif
