/* Finds the partitions that a member was without at a restore point. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_DROPPED_H
#define BULKHEAD_LIBEXEC_ARCHIVE_DROPPED_H

#include "download.h"

/* Returns the checkpoint to restore the shard from, or NULL to begin with an empty shard. */
const struct archived_checkpoint *dropped_choose_checkpoint(const struct download *d,
							    unsigned shard);

/* After restore_cut(). Returns the time of the earliest drop that is still in effect, or 0. */
uint64_t dropped_since_ms(const struct download *d);

#endif
