/* Runs a pop whose keys are on several shards without a two-phase commit: on the one shard that has
 * something for it, or on none (PROTOCOLS 3, "Pops"). Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_NARROW_H
#define BULKHEAD_PROXY_ROUTING_NARROW_H

#include "routing/peek.h"

/* Acts on the result for p, whose request again_keep() has, and which is not in flight. p may be
 * finished on return. Returns false if the shard's ring is full. */
bool narrow_run(struct pending *p, const struct peek *pk);
/* Reads the keys again, and does the same. Returns false if p needs a two-phase commit. */
bool narrow_retry(struct pending *p);
/* Sends a REQUEST_EARLY for p, which is blocked, and whose key at position `pushed` is about to get
 * an element on `shard`. Returns false, and changes nothing, if that is not possible. */
bool narrow_send_early(struct pending *p, unsigned shard, uint32_t pushed);
/* Leaves p with nothing in flight, after a worker has returned that request. */
void narrow_reset(struct pending *p);
/* Call before p's request is forgotten. */
void narrow_end(struct pending *p);

#endif
