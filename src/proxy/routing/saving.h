/* What WAITAOF waits for: that each shard's WAL is durable up to where it ends now, which covers
 * every write answered before. A shard that is down counts only if the connection wrote to it. */
#ifndef BULKHEAD_PROXY_ROUTING_SAVING_H
#define BULKHEAD_PROXY_ROUTING_SAVING_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/limits.h"

struct client;
struct peer_wait;

struct saving {
	uint64_t end[BH_SHARDS_MAX];
	uint64_t written_shards;
	bool wants_local;
	struct peer_wait *peers;
};

void saving_begin(struct saving *s, struct client *c, bool wants_local, int64_t replicas);
/* Sets only the positions, which is enough for saving_is_done(). */
void saving_mark(struct saving *s);
void saving_end(struct saving *s);
/* Without a log: never. */
bool saving_is_done(const struct saving *s);
/* Is there nothing more to wait for? */
bool saving_is_over(const struct saving *s);
/* How many logs of a node, and how many replicas, have it. `c` is NULL if it is gone. */
void saving_write(const struct saving *s, struct client *c, struct buf *reply);
/* Has the WALs that the client waits for synced at once, here and on the peers. */
void saving_start_syncs(const struct saving *s);
/* The same for all that this node's WALs hold now. */
void saving_sync_shards(void);
/* Returns true if more of some WAL has become durable since the last call. */
bool saving_has_news(void);

#endif
