/* Commands that a shard has not come to run, kept for a later start (log/escrow.h). That may be one
 * of another version, so they go by their names. Each is, in words of 32 bits, little endian:
 *
 *   database, number of arguments, then length and bytes of its row's name and of each argument
 *
 * Only parts of operations without a home: they need no other shard, and none is a script.
 */
#ifndef BULKHEAD_COMMAND_REDO_H
#define BULKHEAD_COMMAND_REDO_H

#include "bulkhead/command/exec.h"

/* Appends the request if it is a write. Of *x only cmd, db and the arguments are looked at. These
 * may be a hostile proxy's, and change meanwhile: what no worker would run is left out. Any
 * process. */
void redo_pack(const struct exec *x, struct buf *out);

/* Runs them in the open transaction of the shard, which is one of `shards`; what they answer is
 * dropped. NULL, or why they cannot be run, a static text: then nothing of them is left, and a
 * transaction is open all the same. Trusts nothing. Worker and exporter. */
const char *redo_run(struct shard *sh, unsigned shards, const void *commands, size_t bytes);

#endif
