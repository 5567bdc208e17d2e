/* Direct reads from a shard's arena. */
#ifndef BULKHEAD_PROXY_DIRECT_H
#define BULKHEAD_PROXY_DIRECT_H

#include "proxy.h"

/* Runs a command with CMD_DIRECT without the shard's worker. False: it is the worker's this time.
 */
bool direct_run(struct client *c, const struct command *cmd, const struct arg *argv);
void direct_flush_samples(struct shard_link *l);

#endif
