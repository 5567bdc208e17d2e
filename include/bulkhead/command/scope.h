/* Which of a shard's keys the commands without key arguments see in cluster mode. Worker only.
 *
 * Cluster clients send DBSIZE, KEYS and SCAN to every node and add up the replies, so a node must
 * leave out its copies of other nodes' partitions.
 */
#ifndef BULKHEAD_COMMAND_SCOPE_H
#define BULKHEAD_COMMAND_SCOPE_H

#include <stdbool.h>

#include "bulkhead/store/shard.h"

struct key_scope {
	bool is_listed[BH_PARTITIONS];  /* for DBSIZE, KEYS, SCAN and RANDOMKEY */
	bool is_served[BH_PARTITIONS];  /* for CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT */
	bool is_written[BH_PARTITIONS]; /* for FLUSHALL and FLUSHDB */
};

/* Turns cluster mode on, before the first command. A command calls `current` once. */
void command_set_scope(const struct key_scope *(*current)(void));
bool command_is_in_cluster_mode(void);

#endif
