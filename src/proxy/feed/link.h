/* The connection of one Redis replica. Private to this folder.
 *
 *   WAITING ─┬─ sync.c: +CONTINUE ───────────────────────────────────┬─► ONLINE: stream.c
 *            └─► EXPORTING ── +FULLRESYNC ─► COPYING ── its first ACK ┘
 */
#ifndef BULKHEAD_PROXY_FEED_LINK_H
#define BULKHEAD_PROXY_FEED_LINK_H

#include "bulkhead/feed/reader.h"
#include "feed/replicas.h"
#include "proxy.h"

enum { RDB_MARK_BYTES = 40 };

#define UNFIT_ADVICE "see its log, fix that, and run REPLICAOF NO ONE and REPLICAOF on it"

struct link {
	struct client *client; /* NULL: the link is free */
	struct feed_replica *entry;
	struct psync request;
	uint64_t total_in;      /* of its client, at entry->heard_ms */
	uint64_t over_since_ms; /* it exceeds the soft limit */
	uint64_t keepalive_ms;

	/* sync.c */
	uint64_t first_request; /* the first for a cut that is sent after it has pinned the feed */
	bool has_instant;       /* of its RDB file, which is `sent` */
	struct {
		uint64_t bytes;
		char head[RDB_MARK_BYTES + 8], tail[RDB_MARK_BYTES];
		bool is_sent;
	} file;

	/* stream.c */
	struct feed_cursor sent; /* the end of the batch in `reader` */
	struct feed_cursor acked;
	struct feed_reader reader;
	struct feed_test proven;
	struct {
		struct feed_test needs;
		uint64_t multi_offset;
		unsigned acks;
	} proof; /* of the batch that ends at entry->unverified_offset */
	struct {
		uint64_t offset, cuts;
	} unsynced; /* an earlier `acked`, which the replica's disk has yet to reach */
};

/* ---- link.c ---- */

/* Returns NULL if the proxy has FEED_REPLICAS_MAX links. */
struct link *link_open(struct client *c, const struct psync *request);
/* Returns the link after `l`, or the first one for NULL. `l` may have been closed. */
struct link *link_next(const struct link *l);
struct link *link_of(const struct client *c);
void link_write(struct link *l, const char *text);
/* Frees the link of a connection that ends. The replica may resume if it was online. */
void link_close(struct link *l);
/* Ends the connection, and shows the problem in the log and in health. */
void link_drop(struct link *l, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* The same, because its feed has ended or cannot be read. */
void link_drop_with_feed(struct link *l);

/* ---- sync.c ---- */

/* Advances a link in the state FEED_WAITING or FEED_EXPORTING. May drop it. */
void sync_step(struct link *l);

/* ---- stream.c: each may drop the link ---- */

/* Returns true if it has added output. */
bool stream_send(struct link *l);
void stream_take_ack(struct link *l, uint64_t offset, uint64_t durable_offset);
/* Measures the lag, and applies its limits. */
void stream_check_lag(struct link *l);

#endif
