/* For the consumers of EFFECT_ZSET_REMOVE_RANGE (ADR 188). The shard must still have the members,
 * as it does while the effect is being emitted. Nothing here changes it. */
#ifndef BULKHEAD_STORE_RANGE_H
#define BULKHEAD_STORE_RANGE_H

#include <stdbool.h>

#include "bulkhead/store/effect.h"

struct shard;

/* Gives the sink an effect for each member. */
void range_expand(const struct shard *sh, const struct effect *range, struct effect_sink *sink);
/* Returns about how much those effects take. */
uint64_t range_expanded_bytes(const struct shard *sh, const struct effect *range);
/* Adapts the effect to a shard that has only some of the key's members. Returns false if it has
 * none of the range. */
bool range_narrow(const struct shard *sh, struct effect *range);

#endif
