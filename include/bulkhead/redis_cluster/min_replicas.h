/* min-replicas-to-write, for proxies and for the scripts in workers. */
#ifndef BULKHEAD_REDIS_CLUSTER_MIN_REPLICAS_H
#define BULKHEAD_REDIS_CLUSTER_MIN_REPLICAS_H

#include "bulkhead/command/table.h"
#include "bulkhead/mesh/page.h"

#define ERR_NO_REPLICAS "NOREPLICAS Not enough good replicas to write."

/* Returns true if too few peers keep up with the command's keys, whether or not it writes. `page`
 * is NULL on a standalone node, which counts its good `replicas` instead. The arity must have been
 * checked. Never blocks. */
bool min_replicas_are_missing(const struct gossippage *page, unsigned replicas,
			      const struct settings *settings, const struct command *cmd,
			      uint32_t argc, const struct arg *argv);

#endif
