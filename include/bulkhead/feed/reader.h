/* Reads the feed (ipc/feed.h) as one Redis replication stream. Any process; nothing blocks.
 *
 * The segments between two cuts form a batch:
 *
 *   guards | MULTI | first segment of each shard | second … | EXEC | REPLCONF GETACK *
 *
 * The stream depends only on the rings, so every proxy produces the same bytes at the same offsets.
 * A worker may free its ring at any time. Functions that return false have found that, or shards
 * that disagree; the reader then needs a full sync.
 */
#ifndef BULKHEAD_FEED_READER_H
#define BULKHEAD_FEED_READER_H

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/shardpage.h"

#define FEED_GETACK "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"
#define FEED_BATCH_HEAD "*1\r\n$5\r\nMULTI\r\n"
#define FEED_BATCH_FOOT "*1\r\n$4\r\nEXEC\r\n" FEED_GETACK

enum {
	FEED_FRAME_BYTES = sizeof(FEED_BATCH_HEAD FEED_BATCH_FOOT) - 1,
	FEED_GETACK_BYTES = sizeof(FEED_GETACK) - 1,
	/* GETACKs within the transaction of a batch that has needs. A replica answers them only if
	 * it executes it. There are several, because it also sends its own ACK each second. */
	FEED_PROOF_ACKS = 4,
};

/* Bits of feed_test.bits after those of the types. */
enum feed_optional_command {
	FEED_LAST_TYPE = TYPE__COUNT - 1,
#define NEED(id, name) id,
#include "bulkhead/feed/needs.def"
#undef NEED
	FEED_NEEDS_END,
};
_Static_assert(FEED_NEEDS_END <= 63, "each has a bit in a segment");

static inline const char *feed_optional_name(enum feed_optional_command command)
{
	static const char *const names[] = {
#define NEED(id, name) [id] = (name),
#include "bulkhead/feed/needs.def"
#undef NEED
	};
	return names[command];
}

/* A struct feed_needs, joined with its `more_needs`. */
struct feed_test {
	uint64_t bits;
	uint32_t db;
};

struct settings;

struct feed_node {
	const struct shardpage *const *shards;
	const struct proxypage *const *proxies;
	unsigned shard_count, proxy_count;
};

/* A place between two batches. */
struct feed_cursor {
	uint64_t id, offset, cuts;
	uint64_t position[BH_SHARDS_MAX];
};

struct feed_batch {
	struct feed_cursor end;
	struct feed_test needs;
	uint64_t multi_offset; /* of the stream before MULTI */
	uint64_t closed_ms;
};

/* The part of a batch that has not been read. All zero is empty; release it with buf_free(). */
struct feed_reader {
	struct buf pieces;
	size_t at;
};

/* Completes a cursor that has its id and positions. */
bool feed_locate(const struct feed_node *node, struct feed_cursor *cursor);
/* Finds the first retained cursor with at least this offset and these cuts, but none after
 * `last`. */
bool feed_seek(const struct feed_node *node, const struct feed_cursor *last, uint64_t offset,
	       uint64_t cuts, struct feed_cursor *ret);
/* Describes the batch after `from`, whose cut must have been committed on all shards. Also loads it
 * into `reader`, unless that is NULL. */
bool feed_next(const struct feed_node *node, const struct feed_cursor *from,
	       struct feed_reader *reader, struct feed_batch *ret);
/* Appends up to `max` bytes of the batch to `out`. */
bool feed_read(const struct feed_node *node, struct feed_reader *reader, size_t max,
	       struct buf *out);

static inline bool feed_reader_is_empty(const struct feed_reader *reader)
{
	return reader->at == reader->pieces.len;
}

/* ---- figures, which may include transactions that are still open ---- */

struct feed_status {
	uint64_t id;           /* 0: a shard has no feed, and the other fields are 0 */
	uint64_t offset, cuts; /* once all writes so far have been cut */
	bool needs_cut;
};

struct feed_status feed_status(const struct feed_node *node);
/* Returns the bytes that the rings hold from these positions on; with NULL, all that they hold. */
uint64_t feed_held_bytes(const struct feed_node *node, const uint64_t *position);
/* Returns the size of the largest write among them, or 0 if none is large. */
uint64_t feed_large_bytes(const struct feed_node *node, const uint64_t *position);
/* Copies the parent of the present feed, and locates its cut. Returns false if it has none. */
bool feed_find_parent(const struct feed_node *node, struct feed_parent *ret,
		      struct feed_cursor *ret_cut);
void feed_replid(uint64_t id, char ret[FEED_REPLID_SIZE]);

/* Copies the node's next replica, with its texts terminated. Start with *at = 0. Returns false
 * after the last one. */
bool feed_next_replica(const struct feed_node *node, unsigned *at, struct feed_replica *ret);

/* Returns how many replicas count for min-replicas-to-write. On a member none does, because a
 * failover cannot use its copy. */
unsigned feed_good_replicas(const struct proxypage *const *proxies, unsigned proxy_count,
			    const struct settings *settings);

/* Returns true if the replica is connected, and has a place in the present feed. */
static inline bool feed_is_following(const struct feed_replica *r, const struct feed_status *status)
{
	return r->state >= FEED_EXPORTING && r->id == status->id;
}

/* Returns Redis' name for the state of such a replica. */
static inline const char *feed_state_name(const struct feed_replica *r)
{
	if (r->state == FEED_ONLINE)
		return "online";
	return r->state == FEED_COPYING ? "send_bulk" : "wait_bgsave";
}

#endif
