/* The worker channel: the messages between gossip and one worker, over a Unix stream socket.
 *
 * A message is a section (crdt/wire.h) that starts with its type, one byte. The worker handles
 * requests in order and answers in order. Every request is idempotent, except PUBLISH, so either
 * side may die at any time: the supervisor hands both a new socket, and they start over.
 */
#ifndef BULKHEAD_CRDT_CHANNEL_H
#define BULKHEAD_CRDT_CHANNEL_H

#include "bulkhead/crdt/wire.h"

/* The versions of the peer protocol, with its deltas and states. A cluster uses at least version 4.
 * The older ones occur in stored data, and in the handshake of a new node of release 0.4.0.
 * Version 5 has plain partitions (crdt/term.h). */
enum {
	PEER_VERSION_OLDEST = 2,
	PEER_VERSION_3,
	PEER_VERSION_4,
	PEER_VERSION_5,
	PEER_VERSION = PEER_VERSION_5
};

/* Longest state that is sent whole, and longest message. */
#define STATE_BYTES_MAX (960ull << 20)
#define WORKER_MESSAGE_MAX (3840ull << 20) /* a comparison's status (crdt/diff.h) */

enum worker_message {
	/* ---- gossip to worker ---- */
	/* Deltas, each as a byte string; about 64 KiB of them, or one. Each is merged, skipped if
	 * the partition has it, or refused. A piece is kept until its stub comes. */
	WORKER_DELTAS = 1,
	/* The oldest backlog position that a peer awaits u64, enum poll_flag u8. Answered by
	 * WORKER_VECTORS. */
	WORKER_POLL,
	/* Backlog position u64, may_repeat u8. Answered by WORKER_WAKE once a record follows it
	 * that is not a merged delta, or an eighth of the backlog does. */
	WORKER_SLEEP,
	/* Partition u8. Answered by WORKER_STATE or WORKER_REFUSED. */
	WORKER_STATE_GET,
	/* A state, to be merged in one transaction, or refused. */
	WORKER_STATE_PUT,
	/* received_ms u64, stable_ms u64, has_peers u8, heard_ms u64, cluster_ms u64, lost u64,
	 * incarnation u64.
	 * The shard has every write stamped before received_ms that a member has reported. Expired
	 * keys are freed up to it.
	 * No write stamped before stable_ms can ever arrive, not even one that its origin lost.
	 * Metadata is dropped up to it and, if there are peers, epochs are merged.
	 * heard_ms is like received_ms, but leaves out the members that are away.
	 * cluster_ms is the latest clock that a connected peer has reported, or 0; on a node
	 * without peers, its own.
	 * lost is the latest stamp of this node that a peer has and the shard lacks, or 0.
	 * An epoch that began before `incarnation` is of an earlier data directory. */
	WORKER_WATERMARKS,
	/* The payload of a peer's BACKLOG_PUBLISH record. */
	WORKER_PUBLISH,

	/* ---- worker to gossip ---- */
	/* clock_ms u64, backlog position u64, lsn u64, membership u8; then partition u8, vector for
	 * each partition that changed since the last answer on this socket (the first: all). Later
	 * writes are stamped clock_ms or later. The vectors are as of the position, durable once
	 * log.stable reaches the LSN. membership: the shard's bits of enum membership. */
	WORKER_VECTORS,
	/* repeats u8: the WORKER_SLEEP stands, from the present position. While writes are rare,
	 * that saves gossip a timer and the worker a wake-up for each. */
	WORKER_WAKE,
	/* lsn u64, as above; then a state: partition u8, vector, bytes private to src/crdt. */
	WORKER_STATE,
	/* Request type u8, partition u8, enum refusal u8, the partition's vector. Nothing of the
	 * delta or state was merged. Sent at most once per partition and request. */
	WORKER_REFUSED,

	/* ---- causal mode (crdt/round.h) ---- */
	/* To the worker: round u64, gate_words.verified u64, closes + 2 * is_alone u8, the cut,
	 * round_words.leads u64; then items, each the type WORKER_DELTAS, WORKER_STATE_PUT or
	 * WORKER_PUBLISH and a byte string. Answered by one of the next two, unless another worker
	 * declines the round. */
	WORKER_ROUND,
	/* Round u64, backlog position u64, shardpage.cut as 2 u64, then the lsn and the vectors as
	 * in WORKER_VECTORS. */
	WORKER_CUT,
	/* Round u64. Follows the WORKER_REFUSED that says why. */
	WORKER_ROUND_DECLINED,

	/* ---- placement ---- */
	/* To the worker: partition u8. Adds a span of this node to the vector if it has none. */
	WORKER_CLAIM,
	/* To the worker: partition u8, vector. Drops the partition unless it has more. */
	WORKER_DROP,
	/* The answer: partition u8, is_dropped u8, backlog position u64. */
	WORKER_DROPPED,

	/* ---- state sync in pieces (crdt/copy.h) ---- */
	/* To the source's worker: partition u8, attempt varint, the receiver's node id varint,
	 * needs_copy u8, id u64, acknowledged offset varint, offset varint. An unknown id begins a
	 * new copy. Answered by WORKER_PIECE; or, if little data is there, like
	 * WORKER_STATE_GET. */
	WORKER_COPY_GET,
	/* lsn u64, as above; then a piece. Id 0: ask again later. */
	WORKER_PIECE,
	/* To the source's worker: partition u8, node id varint. The receiver has all of it. */
	WORKER_COPY_END,
	/* To the receiver's worker: partition u8, attempt varint; a piece; again those two.
	 * If the copy is to replace the partition, two vectors end the first: the writes that may
	 * be dropped, and those that the copy must have. */
	WORKER_COPY_ASK,
	WORKER_COPY_PUT,
	WORKER_COPY_STEP,
	/* The answer to each: partition u8, attempt varint, enum refusal u8, enum copy_stage u8,
	 * needs_copy u8, the partition's bytes varint if it does not fit twice or else 0, offset
	 * varint; then the id u64 or, in COPY_READY, the state that adopts. */
	WORKER_COPY_STATUS,

	/* A request of crdt/audit.h from gossip, and the worker's answer. */
	WORKER_AUDIT,
	WORKER_AUDITED,

	/* To the worker: version u8. The node has peers, and they use it from now on. */
	WORKER_PROTOCOL,
	/* Either way: a notice of crdt/library.h. A worker offers what has changed when polled. */
	WORKER_LIBRARY,

	/* To the worker: counts of crdt/subscribers.h, summed over the peers. From then on it sends
	 * its own as they change, each time after a u8 that is 1 if all earlier ones are void. */
	WORKER_SUBSCRIBERS,

	/* Accesses of crdt/accesses.h. From the worker: its clients' reads. To the worker: after a
	 * u8 that is 1 for a copy, which replaces what the worker knows. */
	WORKER_ACCESSES,
	/* To the worker: node id varint, position. */
	WORKER_ACCESSES_GET,
	/* The answer: that node id, the next position, and the accesses of the keys in between. */
	WORKER_ACCESSES_COPY,

	/* To the worker, for each other member: node id varint, is_away u8, and the partitions that
	 * it may hold as 4 u64. */
	WORKER_MEMBERS,

	/* Strong mode, to the worker; no fields. The page's `commit` or lease has changed. */
	WORKER_COMMITTED = WORKER_MEMBERS + 2,
	/* Strong mode: a byte 0, then all libraries in a form private to src/crdt. Shard 0's
	 * worker sends it ahead of a WORKER_CUT, at first and when they have changed. As an item
	 * of a round, it replaces the shard's libraries. */
	WORKER_LIBRARIES,

	/* ---- state sync by difference (crdt/diff.h) ---- */
	/* To the source's worker: a query. */
	WORKER_DIFF_QUERY = 64,
	/* lsn u64, as above; then the answer. */
	WORKER_DIFF_ANSWER,
	/* To the receiver's worker: partition u8, attempt varint, may_spool u8; an answer. */
	WORKER_DIFF_BEGIN,
	WORKER_DIFF_STEP,
	/* The answer to each: partition u8, attempt varint, enum refusal u8. Unless it refuses:
	 * enum diff_stage u8, the diff's id u64, a byte string for the spool, and what the stage
	 * says. */
	WORKER_DIFF_STATUS,
	/* To the worker: partition u8, the diff's id u64, enum spool_step u8, bytes. */
	WORKER_SPOOL,
	/* The answer: enum refusal u8, lsn u64. */
	WORKER_SPOOLED,
	/* From the worker, ahead of that or WORKER_VECTORS: each half-merged partition, as u8. */
	WORKER_UNFINISHED,

	/* ---- after a failover (crdt/term.h) ---- */
	/* To the worker: partition u8, term varint. Adds it to the vector, by a delta. Between two
	 * polls the worker changes the form of only a few partitions, and ignores further requests
	 * for that. WORKER_REFUSED says that it could not convert one. */
	WORKER_TERM = 96,
	/* To the worker; no fields. It syncs its WAL, and goes on in a new file. */
	WORKER_CLOSE_WAL,
	/* The same without the new file. */
	WORKER_SYNC_WAL,

	/* ---- to the worker, from the redo file; the only answer is WORKER_REFUSED ---- */
	/* Partition u8, the goal's vector, a vector of other writes that may go. Drops a partition
	 * that lacks some of the goal, unless it has writes that neither vector includes. In strong
	 * mode it drops any partition that differs from the goal. */
	WORKER_LOAD_DROP,
	/* A piece (crdt/copy.h) for a dropped partition. The last one adopts the copy. */
	WORKER_LOAD_PIECE,
};

enum poll_flag {
	POLL_EXPECTS_STUBS = 1, /* otherwise the pieces so far are of no more use */
};

enum refusal {
	REFUSAL_NONE,
	REFUSAL_GAP,       /* the delta's context is missing */
	REFUSAL_CLOCK,     /* stamped more than CLOCK_SKEW_MAX_MS ahead */
	REFUSAL_MEMORY,    /* node-memory or the arena is full */
	REFUSAL_DISK,      /* a file cannot be written, or the WAL waits for another shard */
	REFUSAL_TOO_LARGE, /* for one transaction or one message */
	REFUSAL_OVERLAP,   /* vector_conflicts() */
	REFUSAL_EPOCHS,    /* the vector is full */
	REFUSAL_MALFORMED,
	REFUSAL_DIVERGED, /* only a state sync can give the delta's result; never sent to a peer */
	REFUSAL__COUNT
};

/* Returns the cause as a static text for operators. */
const char *refusal_text(enum refusal refusal);

/* Starts a message; wire_end_section() ends it. */
static inline size_t worker_message_begin(struct buf *out, enum worker_message type)
{
	size_t begin = wire_begin_section(out);
	wire_put_u8(out, type);
	return begin;
}

static inline void worker_message_put(struct buf *out, enum worker_message type,
				      struct slice fields)
{
	const size_t begin = worker_message_begin(out, type);
	buf_append(out, fields.ptr, fields.len);
	wire_end_section(out, begin);
}

#endif
