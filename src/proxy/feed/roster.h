/* This proxy's table of Redis replicas in its proxypage (ipc/feed.h), connected or not. */
#ifndef BULKHEAD_PROXY_FEED_ROSTER_H
#define BULKHEAD_PROXY_FEED_ROSTER_H

#include "bulkhead/feed/reader.h"

#define ROSTER_NOT_LOADED \
	"the replica did not load its RDB file; see its log: the data may need a newer version, " \
	"a module or more databases"

/* Marks a predecessor's replicas as disconnected. */
void roster_start(void);
/* Returns an entry in the state FEED_WAITING, or NULL if all are connected. It keeps the history of
 * the last connection from this address, to any proxy. */
struct feed_replica *roster_take(const char *host, uint32_t port);
/* Returns true if a server has yet to confirm the RDB file that it gets. Tools that only fetch the
 * file announce no port. */
bool roster_is_loading(const struct feed_replica *r);
/* After several in a row, the replica has to wait for its next full sync. */
void roster_count_failed_sync(struct feed_replica *r);
/* Records that the replica has everything before the cursor, and needs the rest. */
void roster_advance(struct feed_replica *r, const struct feed_cursor *cursor);
/* Tells the workers what to keep. Call it after a change of a state or of is_pinned. */
void roster_publish(void);
/* Returns true if a replica may have discarded the transaction that ends at the cursor. */
bool roster_is_unverified(const struct feed_cursor *cursor);
/* Returns true if the node has no memory to keep the rings from these positions on. */
bool roster_lacks_memory(const uint64_t *position);
/* Forgets the feed's parent, and frees its backlog. */
void roster_drop_parent(void);
/* Applies the limits to the disconnected replicas and to the parent. */
void roster_cron(void);

#endif
