/* The commands of sentinel-port (docs/cluster/FAILOVER.md, ADR 78). None of them needs a shard,
 * so the port answers while the node loads its data or is paused. */
#ifndef BULKHEAD_PROXY_SENTINEL_SENTINEL_H
#define BULKHEAD_PROXY_SENTINEL_SENTINEL_H

#include "proxy.h"

/* Returns true if the port has the command. `cmd` is NULL if the command table lacks `name`. */
bool sentinel_knows(const struct command *cmd, const struct arg *name);
/* Answers a command that the port has, and whose arity suits `cmd`. */
void sentinel_run(struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

#endif
