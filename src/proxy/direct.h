/* Direct reads from a shard's arena. */
#ifndef BULKHEAD_PROXY_DIRECT_H
#define BULKHEAD_PROXY_DIRECT_H

#include "proxy.h"

/* Runs a command with CMD_DIRECT without the shard's worker. False: it is the worker's this time.
 */
bool direct_run(struct client *c, const struct command *cmd, uint32_t argc, const struct arg *argv);
/* A coordinator reads other shards' keys without their workers too. Reports the command's keys that
 * are not its coordinator's as used, if eviction depends on that. */
void direct_sample_foreign(const struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv);
/* Sends the reads that have not been reported to the workers yet. */
void direct_flush_samples(void);

#endif
