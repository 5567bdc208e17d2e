/* The replication backlog: a ring in the shardpage with the shard's recent deltas, its own and
 * those it merged, in the order in which they took effect. That order is causal. State syncs leave
 * no record, so a reader may find a delta whose context is not in the ring.
 *
 * The worker is the only writer and never waits: it overwrites the oldest records. The ring
 * outlives the worker and the gossip process. A recovery from files empties it.
 *
 * The writer moves `begin` past a record before it overwrites it (release fence); a reader copies,
 * then loads `begin` (acquire fence). So a reader that saw any overwritten byte also sees that its
 * position is gone. Records beyond `committed` may still be rolled back and are never read.
 *
 * The ring grows for a large transaction, and shrinks later. One size is a multiple of the other,
 * so a byte either keeps its offset or moves to an unused one: both layouts are valid when `size`
 * changes, and the worker may die at any point. A reader that overlaps a change reads again.
 */
#ifndef BULKHEAD_CRDT_BACKLOG_H
#define BULKHEAD_CRDT_BACKLOG_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/shardpage.h"

struct shard;

enum { BACKLOG_BYTES_MIN = 4096 };

enum backlog_kind {
	BACKLOG_OWN,     /* a delta of this node */
	BACKLOG_MERGED,  /* a delta from a peer */
	BACKLOG_OMITTED, /* empty: a local transaction found no room, peers need a state sync */
	BACKLOG_PUBLISH, /* a client's message: partition u8, then bytes private to src/crdt */
	BACKLOG_MARK,    /* empty; strong mode: a change without a delta, which replies wait for */
	BACKLOG_SECTION, /* a struct log_point: the frame at `lsn` begins a section (log/cut.h) */
};

struct backlog_record {
	enum backlog_kind kind;
	uint64_t lsn; /* a delta is durable once log.stable is greater */
	/* Of a cross-shard transaction: its sequence number, as in shardpage.done, and all its
	 * participants. Else 0. */
	uint64_t key, shards;
	struct slice payload;
	uint64_t payload_bytes, bytes; /* of the whole payload, and of the whole record */
};

/* ---- any process that maps the page ---- */

/* Replaces `out` with whole committed records from `position`, a record boundary, on: about `bytes`
 * of them, and at least one unless there is none. The next position is position + out->len. Returns
 * false if the position has been overwritten: continue at replica.begin. */
bool backlog_read(const struct shardpage *page, uint64_t position, uint64_t bytes, struct buf *out);
/* Decodes the next of the records that were read. Returns false at their end. */
bool backlog_next(struct wire *in, struct backlog_record *ret);
/* Reads the committed record at `position`, but only up to `bytes` of its payload, from `offset`
 * on. They replace `out`. Returns false if it has been overwritten. */
bool backlog_read_part(const struct shardpage *page, uint64_t position, uint64_t offset,
		       uint64_t bytes, struct buf *out, struct backlog_record *ret);

/* ---- the worker ---- */

/* Empties the ring and gives it a size. Readers find their positions overwritten. Between
 * transactions. */
void backlog_reset(struct shard *sh, uint64_t bytes);
/* Returns true if one transaction may append so many records with so many payload bytes. */
bool backlog_takes(const struct shard *sh, uint64_t records, uint64_t bytes);
/* Enlarges the ring until backlog_takes() is true. Returns false if it cannot be that large. */
bool backlog_grow(struct shard *sh, uint64_t records, uint64_t bytes);
/* Returns to the size of the last reset, keeps the newest records, and frees the other pages.
 * Between transactions. */
void backlog_shrink(struct shard *sh, uint64_t bytes);
/* Drops the records that begin before `position`, which is not beyond the committed ones, and frees
 * all pages that hold no record. Between transactions. */
void backlog_drop(struct shard *sh, uint64_t position);
/* In the open transaction, before its WAL frame is appended. */
void backlog_append(struct shard *sh, enum backlog_kind kind, struct slice payload);
/* The same in steps: exactly `bytes` of payload must follow by backlog_write(). Both return the
 * offset in the ring at which the next part goes. */
uint64_t backlog_begin(struct shard *sh, enum backlog_kind kind, uint64_t bytes);
uint64_t backlog_write(struct shard *sh, uint64_t offset, struct slice part);
/* Counts all records so far as this node's writes, which WAIT covers. In the open transaction. */
void backlog_claim(struct shard *sh);
/* Lets readers see what was committed. Not while a transaction is prepared. */
void backlog_publish(struct shard *sh);

#endif
