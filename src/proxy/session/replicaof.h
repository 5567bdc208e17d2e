/* Which clients may write while the server is a replica of a Redis (ADR 47). */
#ifndef BULKHEAD_PROXY_SESSION_REPLICAOF_H
#define BULKHEAD_PROXY_SESSION_REPLICAOF_H

#include "session/loader.h"

static inline bool replicaof_refuses_writes(void)
{
	return __builtin_expect(proxy.settings.replicaof[0] != '\0', 0) &&
	       proxy.settings.replica_read_only;
}

static inline bool replicaof_is_read_only(const struct client *c)
{
	return replicaof_refuses_writes() && c->user != &loader_user;
}

#endif
