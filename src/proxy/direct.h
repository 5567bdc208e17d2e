/* Direct reads from a shard's arena. */
#ifndef BULKHEAD_PROXY_DIRECT_H
#define BULKHEAD_PROXY_DIRECT_H

#include "proxy.h"

/* Runs a command with CMD_DIRECT without the shard's worker. False: it is the worker's this time.
 */
bool direct_run(struct client *c, const struct command *cmd, uint32_t argc, const struct arg *argv);
/* Returns false if the state of the connection rules direct reads out. */
bool direct_may_read(const struct client *c);
/* Then answers the first of these n > 0 direct reads, and returns how many. */
unsigned direct_read(struct client *c, const struct keyed_call *calls, unsigned n);
/* Or answers MULTI, all of these reads and EXEC. Returns false if it has answered nothing. */
bool direct_read_transaction(struct client *c, const struct keyed_call *calls, unsigned n);
/* Gives the first of these n > 0 messages to their subscribers, and returns how many. */
unsigned direct_publish(struct client *c, const struct keyed_call *calls, unsigned n);
/* A coordinator reads other shards' keys without their workers too. Reports the command's keys that
 * are not its coordinator's as used, if eviction depends on that. */
void direct_sample_foreign(const struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv);
/* Sends the reads that have not been reported to the workers yet. */
void direct_flush_samples(void);

#endif
