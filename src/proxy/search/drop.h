/* Dropping an index with its keys, on a member in cluster mode (ADR 133). */
#ifndef BULKHEAD_PROXY_SEARCH_DROP_H
#define BULKHEAD_PROXY_SEARCH_DROP_H

#include "proxy.h"

/* Like route(), for a command that drop_index_deletes_keys() accepts. With several primaries, the
 * client is parked with WAIT_FOR_BARRIER until this node has their writes. */
enum dispatch_result drop_route(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv);

#endif
