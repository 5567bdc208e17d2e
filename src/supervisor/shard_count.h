/* The file bulkhead.shards makes the count of an online reshard outlast a configuration that still
 * names an earlier one. Any other configured count is a new wish, and reshards at the start. */
#ifndef BULKHEAD_SUPERVISOR_SHARD_COUNT_H
#define BULKHEAD_SUPERVISOR_SHARD_COUNT_H

#include "supervisor.h"

/* At the start, before and after nodepage_open(). In between, a superseded count is like `auto`:
 * the data decides. Both block on the disk. */
void shard_count_open(struct supervisor *sup);
void shard_count_start(struct supervisor *sup);

/* Returns true if a reshard has replaced that count. */
bool shard_count_is_superseded(int shards);

/* Records sup->shards. With `will_change`, it and the configured count become superseded. */
void shard_count_save(const struct supervisor *sup, bool will_change);
/* Returns 0 once that is durable, -EINPROGRESS, or another negative errno. */
int shard_count_result(void);

#endif
