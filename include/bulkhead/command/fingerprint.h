/* A request's fingerprint: what makes two requests "the same" when one of them crashed a worker. */
#ifndef BULKHEAD_COMMAND_FINGERPRINT_H
#define BULKHEAD_COMMAND_FINGERPRINT_H

#include "bulkhead/command/table.h"

/* Hash of the command's name, its argument count and its first key (scripts: the first argument).
 * A split command's count is left out, because each shard gets only a part. Never 0.
 * Async-signal-safe and bounded. Peers exchange it, so it is the same on every node. */
uint64_t command_fingerprint(const struct command *cmd, uint32_t argc, const struct arg *argv);

#endif
