/* Turns the checkpoints of all shards into those of another number of shards, block by block and
 * while they are still being written (ADR 126). It knows no type and does no I/O.
 *
 * Each record goes to the target that owns its partition. Partitions are independent, so the
 * sources may be read in any order. So are keys, which lets it change the placement rule too.
 */
#ifndef BULKHEAD_LOG_SPLIT_H
#define BULKHEAD_LOG_SPLIT_H

#include "bulkhead/log/checkpoint.h"

struct split;

/* The sources have the placement rule `source_rule`, and the targets that of this process. If the
 * two differ, the sources must be a standalone node's. */
struct split *split_create(unsigned sources, unsigned targets, const char *source_rule);

/* Distributes the first block in the n bytes at p, the next of that source's checkpoint, and sets
 * *ret_used to its length. Returns as checkpoint_read() does, but never CHECKPOINT_NO_ROOM. */
enum checkpoint_read split_read(struct split *s, unsigned source, const void *p, size_t n,
				size_t *ret_used);

/* Returns true if split_read() has refused a block for a FLUSH or SWAPDB. Another rule mixes the
 * sources' keys in each partition, so none of them can change whole databases on its own. */
bool split_is_outdated(const struct split *s);

/* Appends the target's new records to `out` as one block, if there are any. Call it for every
 * target after each split_read() and after split_end(). */
void split_take(struct split *s, unsigned target, struct buf *out);

/* Returns the number of keys in the sources that are complete. */
uint64_t split_keys(const struct split *s);

/* Ends a target's checkpoint with the `cut`, `operation` and `keys` of `facts`. All sources must be
 * complete. */
void split_end(struct split *s, unsigned target, const struct checkpoint_facts *facts);

/* The shards `first` to `last`. */
struct shard_range {
	unsigned first, last;
};

/* Returns those of `others` shards that have a partition of `shard`, which is one of `shards`. */
struct shard_range split_overlap(unsigned shard, unsigned shards, unsigned others);

/* The partitions `first` to `end` - 1. */
struct partition_range {
	unsigned first, end;
};

/* Returns the partitions that a target gets from a source that it overlaps. */
struct partition_range split_share(unsigned source, unsigned sources, unsigned target,
				   unsigned targets);

#endif
