#ifndef BULKHEAD_MESH_SYNC_HELD_H
#define BULKHEAD_MESH_SYNC_HELD_H

#include "state/mesh.h"

/* `type` is HELD_PIECE or that of an item of WORKER_ROUND. */
void held_add(struct held *h, unsigned shard, unsigned type, struct slice item);
bool held_has_safe(const struct held *h, unsigned shard, bool with_messages);
/* Moves the shard's safe items to `out`, and returns their number. Pieces go to the worker. */
uint64_t held_take(struct held *h, struct worker_channel *channel, bool with_messages,
		   struct buf *out);
/* Removes the shard's items. */
void held_clear(struct held *h, const struct worker_channel *channel);

#endif
