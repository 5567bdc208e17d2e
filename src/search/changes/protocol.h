/* The messages between the search process and a worker. Each is a section (crdt/wire.h) that begins
 * with its type. Numbers have 64 bits. The worker trusts no request.
 *
 *   FETCH     session | ring position received | scan cursor | ids of the indexes to scan …
 *   LOAD      id | cut | now_ms | is_json u8 | has_all_fields u8 | section of names | keys …
 *   RELEASE   the oldest cut that is still pinned | ids of snapshots that have ended …
 *   BUSY      nothing; the reader is still indexing, so writers should go on waiting
 *
 *   NEWS      nothing; there is something to fetch
 *   BATCH     struct batch_head | records …; answers a FETCH or a cut
 *   LOADED    id | enum changes_result u8 | a section for each of the first keys
 *   SNAPSHOTS all struct open_snapshot as bytes | position | the new records (snapshot_log.c)
 *
 * Records:
 *
 *   CATALOG   a section with all definitions by rising id: id | library name | code. The last two
 *             are empty except the first time that the shard sends them.
 *   ADDED     the same for new definitions, in any order, if no other has changed
 *   PUT       index id | key | deadline | document as a section
 *   REFUSE    index id | key | deadline; the document is too large
 *   DEFER     the same; there is no memory to copy it, and it will be sent again
 *   REMOVE    index id | key
 *   REPLACED  partition u8; any of its keys may have changed
 */
#ifndef BULKHEAD_SEARCH_CHANGES_PROTOCOL_H
#define BULKHEAD_SEARCH_CHANGES_PROTOCOL_H

#include "bulkhead/base/arg.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/search/schema/document.h"
#include "bulkhead/store/keyspace.h"

enum changes_message {
	CHANGES_FETCH,
	CHANGES_LOAD,
	CHANGES_RELEASE,
	CHANGES_BUSY,
	CHANGES_NEWS,
	CHANGES_BATCH,
	CHANGES_LOADED,
	CHANGES_SNAPSHOTS,
};

enum changes_record {
	CHANGES_CATALOG,
	CHANGES_PUT,
	CHANGES_REFUSE,
	CHANGES_REMOVE,
	CHANGES_DEADLINE, /* a PUT without the document, which has not changed */
	CHANGES_REPLACED,
	CHANGES_DEFER,
	CHANGES_ADDED,
};

enum {
	CHANGES_REQUEST_BYTES_MAX = 64 << 20,
	/* Of all rings together. Beyond it writers are throttled, so a cut has little to send. */
	CHANGES_WINDOW_BYTES = 64 << 10,
	CURSOR_PARTITION_SHIFT = 48, /* keyspace_scan() */
};

/* Which old versions a cut makes the workers keep. */
enum changes_keep { KEEP_NONE, KEEP_SMALL, KEEP_ALL };

enum batch_flag {
	BATCH_IS_LOST = 1 << 0,    /* the session has ended */
	BATCH_HAS_MORE = 1 << 1,   /* changes are left, so it is no complete cut */
	BATCH_IS_STALLED = 1 << 2, /* the worker is short of memory, or has no definitions yet */
	BATCH_IS_FIRST = 1 << 3,   /* the session begins with it on this shard */
};

struct batch_head {
	uint64_t session;
	uint64_t cut;      /* 0: it answers a FETCH */
	uint64_t position; /* in the ring, after these changes */
	uint64_t cursor;   /* where the scan goes on */
	uint64_t flags;
};

/* Returns the cursor at the beginning of a shard, which is the end of the one before. */
static inline uint64_t first_cursor(unsigned shard, unsigned shards)
{
	return (uint64_t)partition_first(shard, shards) << CURSOR_PARTITION_SHIFT;
}

/* Returns true if neither the key nor another of its slot has changed since the cut. */
static inline bool is_unchanged_since(const struct shardpage *page, const struct key *k,
				      uint64_t cut)
{
	const uint64_t session = page->search.session;
	return session != 0 && session < cut &&
	       shardpage_changes(page)->changed_after[k->hash % CHANGES_VERSIONS] < cut;
}

static inline size_t begin_message(struct buf *out, enum changes_message type)
{
	const size_t begin = wire_begin_section(out);
	wire_put_u8(out, type);
	return begin;
}

static inline void put_word(struct buf *out, struct arg word)
{
	wire_put_bytes(out, (struct slice){ word.ptr, word.len });
}

static inline struct arg word_of_slice(struct slice s)
{
	return (struct arg){ s.ptr, (uint32_t)s.len };
}

static inline struct arg read_word(struct wire *in)
{
	return word_of_slice(wire_bytes(in));
}

static inline void put_selection(struct buf *out, const struct document_selection *selection)
{
	wire_put_u8(out, selection->has_all_fields);
	const size_t names = wire_begin_section(out);
	for (uint32_t i = 0; i < selection->count; i++)
		put_word(out, selection->names[i]);
	wire_end_section(out, names);
}

#endif
