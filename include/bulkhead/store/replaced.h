/* The keys of a partition that is dropped or adopted as a whole. Worker only. */
#ifndef BULKHEAD_STORE_REPLACED_H
#define BULKHEAD_STORE_REPLACED_H

#include "bulkhead/store/mutate.h"

/* Returns the partition's visible tables, as the context of an effect that is to detach them. */
struct flushed_partition replaced_tables(const struct shard *sh, unsigned partition);

/* For a sink of EFFECT_PARTITION_DROP, EFFECT_PARTITION_ADOPT or one partition's EFFECT_FLUSH.
 * Visits the old keys and then the new ones, each with an EFFECT_KEY_REMOVE that names it. Returns
 * false, and visits none, if they are more than `keys_max`. */
bool replaced_visit(const struct shard *sh, const struct effect *e, uint64_t keys_max,
		    void (*visit)(const struct effect *key, const struct entry *entry, bool is_old,
				  void *arg),
		    void *arg);

#endif
