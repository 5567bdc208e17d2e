/* Decides whether a command may be sent while its connection has requests in flight. Proxy only;
 * nothing blocks. */
#ifndef BULKHEAD_PROXY_PIPELINE_H
#define BULKHEAD_PROXY_PIPELINE_H

#include "proxy.h"

/* Returns false if the command must wait for c's earlier replies. It may publish messages on
 * `message_shards`. */
bool pipeline_admits(struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv, uint64_t message_shards, enum grouping *ret);

/* Returns true if the command brings a script that must wait for c's earlier replies. This applies
 * in MULTI too. */
bool pipeline_holds_script(const struct client *c, const struct command *cmd,
			   const struct arg *argv);

/* Call when all of c's speculative members have ended, before its next command. */
void pipeline_end_speculation(struct client *c);

/* Call after an admitted command has been sent or answered. */
void pipeline_note_sent(struct client *c, const struct command *cmd);

/* Returns true if `cmd` needs no barrier, because the node's only shard can answer it in turn. */
bool pipeline_asks_only_shard(const struct client *c, const struct command *cmd);

#endif
