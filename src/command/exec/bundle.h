/* Ships several commands of an EXEC to their shard in one round trip. Worker, on the coordinator;
 * may block like command_ship(). */
#ifndef BULKHEAD_COMMAND_EXEC_BUNDLE_H
#define BULKHEAD_COMMAND_EXEC_BUNDLE_H

#include "bulkhead/command/exec.h"

/* Before the first command of an EXEC. */
void bundle_reset(void);

/* y is command `index` of the `count` in x, and runs on `shard`. Returns false if it has to be run
 * as usual. Otherwise its shard has run and counted it, and y has its reply or is aborted. */
bool bundle_run(struct exec *x, struct exec *y, uint32_t index, uint32_t count, unsigned shard);

#endif
