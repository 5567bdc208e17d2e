/* Runs the handler of a direct read without a shard, on private copies of its keys (ADR 119). */
#ifndef BULKHEAD_COMMAND_COPIES_H
#define BULKHEAD_COMMAND_COPIES_H

#include "bulkhead/command/exec.h"

struct exec_copy {
	const struct key *key;
	struct entry *entry; /* NULL: the key is absent */
};

/* `x` has the command, its private arguments, the protocol, an empty reply, and a copy for each of
 * its keys. Returns false if the reply is an error, which only a worker may count and send. */
bool exec_on_copies(struct exec *x, uint64_t now_ms, uint64_t string_bytes_max);

#endif
