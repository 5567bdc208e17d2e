/* Finds the placement rule (base/colocate.h) that data files were written with. Every WAL file and
 * checkpoint has it in its header. These functions block on the disk; they are for the supervisor
 * and its helpers.
 *
 * Each makes the rule that it finds the rule of this process. It returns false, and changes
 * nothing, if it finds no intact header; reporting the damage is left to recovery.
 */
#ifndef BULKHEAD_LOG_RULE_H
#define BULKHEAD_LOG_RULE_H

#include <stdbool.h>

/* Reads an open checkpoint. */
bool wal_use_rule_of_checkpoint(int fd);
/* Reads a shard's directory. */
bool wal_use_rule_of_shard(int shard_fd);
/* Reads the data directory. Ends the process with EX_CONFIG if its shards have different rules. */
bool wal_use_rule(int dir_fd);

#endif
