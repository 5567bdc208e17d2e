#ifndef BULKHEAD_MESH_SYNC_DIVERGED_SAVE_H
#define BULKHEAD_MESH_SYNC_DIVERGED_SAVE_H

#include "state/diverged.h"

struct worker_channel;

/* Takes over the request, which names writes that the channels have reported. No other may be under
 * way, and every channel is ready. */
void save_request(struct unsent_save *s, struct buf *request, struct worker_channel *channel,
		  unsigned shards);
/* Offers the request to the driver once the WALs are durable. With each tick. */
void save_await_wal(struct unsent_save *s, const struct worker_channel *channel, unsigned shards);
/* Ends the request. A later answer of the driver counts for nothing. */
void save_end(struct unsent_save *s);

#endif
