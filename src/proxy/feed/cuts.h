/* Asks the shards for cuts of the feed, one request at a time.
 *
 * A proxy sends its replicas only what precedes a reply to such a request. Workers hold that reply
 * like any read, so a replica gets no write that a power failure under `appendfsync always`, or a
 * failover in strong mode, could undo.
 */
#ifndef BULKHEAD_PROXY_FEED_CUTS_H
#define BULKHEAD_PROXY_FEED_CUTS_H

#include "bulkhead/command/feed_cut.h"
#include "bulkhead/feed/reader.h"

struct pending;

enum cuts_request {
	CUTS_CONFIRM, /* only confirms the cuts of other proxies */
	CUTS_CUT,
	CUTS_START, /* begins a new feed with a cut */
};

struct cuts {
	struct feed_cursor last; /* confirmed; its id is 0 if the shards had no common feed */
	uint64_t last_ms;
	uint64_t sent, answered; /* numbers of the last request, and of the last that succeeded */
};

const struct cuts *cuts_state(void);
/* Does nothing while a request is in flight or cannot be sent, so the caller must repeat it. */
void cuts_request(enum cuts_request what);

/* For requests of others, which cuts_state() does not show. The first returns NULL if it cannot be
 * sent now; otherwise the caller sets on_done, and passes the reply to the second. */
struct pending *cuts_send(const struct feed_order *order);
bool cuts_read_cursor(const struct buf *reply, struct feed_cursor *cursor);
int64_t cuts_make_id(void);

#endif
