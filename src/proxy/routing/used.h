/* Keeps a script that EVALSHA uses from being evicted on any shard. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_USED_H
#define BULKHEAD_PROXY_ROUTING_USED_H

#include "bulkhead/command/arg.h"
#include "bulkhead/command/table.h"

/* Call before a script command is sent or queued. `script` is its first argument. */
void used_note(const struct command *cmd, const struct arg *script);
/* Returns true if used_note() would do nothing. */
bool used_is_reported(const struct command *cmd, const struct arg *script);

/* Call after sending a text to all shards. */
void used_note_stored(const struct arg *text);

#endif
