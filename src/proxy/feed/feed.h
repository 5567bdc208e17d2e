/* The interface of src/proxy/feed, with a section for each file. */
#ifndef BULKHEAD_PROXY_FEED_FEED_H
#define BULKHEAD_PROXY_FEED_FEED_H

#include "bulkhead/command/feed_cut.h"
#include "bulkhead/feed/reader.h"
#include "proxy.h"

/* ---- cuts.c ---- */

/* Asks the shards for cuts of the feed, one request at a time.
 *
 * A proxy sends its replicas only what precedes a reply to such a request. Workers hold that reply
 * like any read, so a replica gets no write that a power failure under `appendfsync always`, or a
 * failover in strong mode, could undo.
 */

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

/* ---- replicas.c ---- */

/* Serves Redis and Valkey servers that are replicas of this node (ADR 123). */

struct psync {
	char replid[FEED_REPLID_SIZE];
	uint64_t offset; /* of the stream that the replica has */
	uint64_t since;  /* its data is the same as at this offset, if has_since */
	bool has_since;
	uint32_t port;
	uint32_t export_flags; /* enum export_flag */
	bool is_bulkhead;
};

/* Makes c a replica, or answers an error. c has nothing in flight. */
void replicas_add(struct client *c, const struct psync *request);
/* These two ignore a client that is no replica. A durable offset of 0 means none. */
void replicas_take_ack(const struct client *c, uint64_t offset, uint64_t durable_offset);
void replicas_forget(const struct client *c);

/* A replica's output waits in the shards' feed. Returns its bytes, or 0 for other clients. */
size_t replicas_held_bytes(const struct client *c);

/* Once a turn. Returns true if there may be more to send at once. */
bool replicas_step(void);
/* Returns true if an online replica has not acknowledged all writes. */
bool replicas_are_behind(void);

/* ---- link.c ---- */

/* The connection of one Redis replica. Private to this folder.
 *
 *   WAITING ─┬─ sync.c: +CONTINUE ───────────────────────────────────┬─► ONLINE: stream.c
 *            └─► EXPORTING ── +FULLRESYNC ─► COPYING ── its first ACK ┘
 */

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

/* ---- parent.c ---- */

/* Connects the feed with the stream of the node's former master, its parent (ADR 265). Replicas of
 * that master can then continue here, and this node can continue on another master. */

/* Answers the follower's REPLCONF FOLLOW, RESUMED and UNFOLLOW (ipc/follower.h). Returns false for
 * other arguments. The client has nothing in flight. */
bool parent_answer(struct client *c, uint32_t argc, const struct arg *argv);

/* Returns true if the replica holds a prefix of the parent. It then needs the bytes that are
 * appended to `backlog`, and the feed from the cut on. */
bool parent_continue(const struct psync *request, struct buf *backlog, struct feed_cursor *ret_cut);

/* ---- roster.c ---- */

/* This proxy's table of Redis replicas in its proxypage (ipc/feed.h), connected or not. */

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
