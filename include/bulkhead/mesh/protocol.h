/* The messages between peers; docs/internals/PEER-PROTOCOL.md says how they are used.
 *
 * A message is a section (crdt/wire.h) that starts with its type, one byte. PEER_BYE and the
 * first two fields of PEER_HELLO are the same in every version.
 */
#ifndef BULKHEAD_MESH_PROTOCOL_H
#define BULKHEAD_MESH_PROTOCOL_H

#include "bulkhead/crdt/channel.h"
#include "bulkhead/crdt/delta.h"

#define PEER_MAGIC 0x646165686b6c7542ull /* "Bulkhead" */
/* The sender's recovery count starts at (its newest version - PEER_VERSION_OLDEST) << this. */
enum { PEER_HELLO_VERSION_SHIFT = 56 };
/* Added to that count: the features that every peer must have. Release 0.4.0 is the first to set
 * all these bits, and uses a feature only if its peer sets the bit too. Bits 39 and 43 must stay
 * clear, or that release would send the messages with which it merges a former primary's writes. */
#define PEER_HELLO_REQUIRED (0x1f106ull << 39)
/* Likewise if its answers to PEER_DIFF_QUERY report the keys that lose their last element. */
#define PEER_HELLO_REMOVALS (1ull << 42)

/* Longest message before and after the handshake. */
#define PEER_HANDSHAKE_MAX (32ull << 10)
#define PEER_MESSAGE_MAX (2 * WHOLE_DELTA_BYTES_MAX + 64)

enum peer_type {
	/* Magic u64, version in use varint, cluster name, node id varint, instance u64, recovery
	 * count varint, wall_ms u64, shards u8, replication factor u8, then the fields of
	 * PEER_ORIGINS; incarnation varint, and removed_ms varint and state u8 of its own row.
	 * Unless the version is 2, the cluster id u64, or 0. */
	PEER_HELLO = 1,
	/* enum peer_bye u8, cause. */
	PEER_BYE,
	/* No fields. */
	PEER_WELCOME,
	/* merge_data u8, then three lists of node ids, varints ended by 0: those in the sender's
	 * vectors, those converted with standalone data, those known to have had none. */
	PEER_ORIGINS,
	/* wall_ms u64, enum refusal u8. Per shard: is_stalled u8, clock_ms u64, pushed_ms u64,
	 * membership hash u64. Then partition u8 and vector for each partition that changed.
	 * is_stalled is 2 while the shard is loading. */
	PEER_REPORT,
	/* Repeated: enum peer_item u8, byte string. */
	PEER_BATCH,
	/* Repeated: partition u8, the receiver's latest span that the sender has applied there. */
	PEER_ACK,
	/* Repeated: partition u8, vector. Asks for the deltas of all origins beyond the vector. */
	PEER_PULL,
	/* Repeated: partition u8. These two enclose the batches that answer PEER_PULL. */
	PEER_REPLAY_BEGIN,
	PEER_REPLAY_END,
	/* Partition u8. Only release 0.4.0 sends it, before it has saved the cluster's version. */
	PEER_STATE_GET,
	/* is_last u8, then the next bytes of a state. States are not interleaved. */
	PEER_STATE_CHUNK,
	/* Partition u8, enum refusal u8. */
	PEER_STATE_REFUSED,
	/* Causal mode. is_inconsistent u8, the ask that it answers as a varint, in strong mode its
	 * index as a varint and the libraries as a byte string, empty if unchanged. Then partition
	 * u8 and vector for each that changed; for all after a new ask or an inconsistent cut. */
	PEER_CUT,
	/* A varint that grows with each ask. */
	PEER_CUT_ASK,
	/* The partitions that the sender wants and those that it serves, as 4 u64 each; its host
	 * for clients; port, TLS port and peer port as varints. Then partition u8 and extra
	 * replicas u8 for each hot partition. */
	PEER_OWNERSHIP,
	/* Partition u8, round varint, vector. The sender wants to drop this copy. */
	PEER_RELEASE,
	/* Partition u8, round varint. The sender owns the partition and has that vector on disk. */
	PEER_RELEASED,
	/* Repeated: partition u8, commands per second varint. */
	PEER_LOAD,
	/* The version and cluster id, and the changed pins and rows, as text (mesh/table.h). */
	PEER_MEMBERS,
	/* Repeated, where it has changed: node id varint, the instance u64 that the sender hears
	 * under that id, or 0. */
	PEER_REACH,
	/* A varint that grows with each request. */
	PEER_DURABLE_ASK,
	/* That varint. The sender is active, and what it had applied by then is durable. */
	PEER_DURABLE,
	/* A request and an answer of crdt/audit.h. */
	PEER_AUDIT,
	PEER_AUDITED,
	/* A notice of crdt/library.h. Empty: all libraries have been offered. */
	PEER_LIBRARY,
	/* The sender's cluster-announce-hostname, ahead of each PEER_OWNERSHIP. */
	PEER_HOSTNAME,
	/* The version of the mode varint, enum mesh_writers u8, flags u8 (from the lowest bit: has
	 * primaries, cluster mode, has resigned, is restarting, has replica-priority 0, is not
	 * announced, has a priority, is resharding). If it has one, that priority varint. With
	 * primaries: its sentinel-port varint; the partitions that the sender is ready to lead and
	 * those that it may be writing; its request's number, from and to as varints; the ids that
	 * it suspects, ended by 0; then repeated: first and last partition u8, term varint, node id
	 * varint, reason u8 (plus 128 if the sending process wrote the record), since_ms varint,
	 * instance u64. */
	PEER_PRIMARY,
	/* The sender's monotonic clock, and the receiver's latest or 0, as varints. To a peer that
	 * speaks version 5, a u8 may follow (from the lowest bit: waits for the receiver's workers,
	 * is restarting). */
	PEER_LEASE,
	/* The sender's counts of crdt/subscribers.h that have changed. */
	PEER_SUBSCRIBERS,
	/* The reads of the sender's clients, as in crdt/accesses.h. */
	PEER_ACCESSES,
	/* A position of crdt/accesses.h. */
	PEER_ACCESSES_GET,
	/* The next position, and the accesses of the keys in between. Empty: the sender
	 * does not know the partition's history either. */
	PEER_ACCESSES_COPY,
	/* How many bytes the sender has read from this connection, as a varint; then a
	 * u8 that is 1 if its workers are what holds it up. Then its credit as a varint: a
	 * message that is not urgent may begin within so many further bytes. */
	PEER_RECEIVED,
	/* See crdt/copy.h. Partition u8, attempt varint, id u64, offset varint, needs_copy
	 * u8. Asks for pieces from there on. Without needs_copy the answer may be a whole state. */
	PEER_COPY_GET,
	/* The same without needs_copy: the bytes before the offset are stored. */
	PEER_COPY_ACK,
	/* Partition u8, is_complete u8. No more pieces are wanted. */
	PEER_COPY_END,
	/* A piece. */
	PEER_PIECE,

	/* ---- strong mode; numbers are varints unless stated ---- */
	/* struct election_state of src/mesh/state/consensus.h, field by field. */
	PEER_ELECTION_STATE,
	/* The term that the primary's data was of when it was elected; then partition u8 and
	 * vector for each partition, as of its first cut. Follows its first PEER_ELECTION_STATE. */
	PEER_BASE,
	/* The primary's monotonic clock, or 0 if it asks for no lease; the committed index. */
	PEER_HEARTBEAT,
	/* Term; the index of the latest cut that the sender holds, or 0; the clock of the latest
	 * PEER_HEARTBEAT for which it grants a lease, or 0. */
	PEER_ACCEPTED,

	/* is_last u8, then the next bytes of a message, from its type on. Only urgent
	 * messages come in between: PEER_LEASE, PEER_RECEIVED, PEER_HEARTBEAT, PEER_ACCEPTED and
	 * PEER_BYE. */
	PEER_FRAGMENT,
	/* is_lazy u8: whether PEER_ACK may wait for the next tick. On a new link it may not.
	 * MESH_BATCH_BYTES follow a 0. The first is 1 if the receiver is to sync at once what it
	 * acknowledges, and to send PEER_SYNC. The others are 0. */
	PEER_ACK_PACE,
	/* Between PEER_HELLO and PEER_WELCOME. enum peer_claim u8, the text of the sender's
	 * placement rule as a byte string, and a vector of its relocations (crdt/relocate.h). */
	PEER_RULE,
	/* enum definition_kind u8, then as PEER_LIBRARY. */
	PEER_DEFINITION,
	/* The ids of the sender and the receiver as varints, and a byte string for the
	 * receiver's supervisor. A third node passes it on. */
	PEER_ADMIN,
	/* The sender's replication offset, and the receiver's if the sender is the sole
	 * primary or else 0, as varints. If it has no routes: its port for clients as a varint, and
	 * its host. */
	PEER_OFFSET,
	/* Repeated, for each request that has lately crashed a worker of the sender: its
	 * fingerprint u64, the wall_ms of the crash u64, the command's name as a byte string. */
	PEER_CULPRITS,
	/* enum peer_hold u8, and the number of the request or 0 as a varint. */
	PEER_HOLD,
	/* The number of a read barrier as a varint; 1 to ask for all partitions u8. */
	PEER_BARRIER_ASK,
	/* That number. Repeated: a partition u8, its vector. */
	PEER_BARRIER,
	/* A varint that names the question, and is not 0. */
	PEER_DEFINITIONS_ASK,
	/* That number, once the sender has every library and user that was offered. */
	PEER_DEFINITIONS_HELD,
	/* A query of crdt/diff.h, and its answer. */
	PEER_DIFF_QUERY = 80,
	PEER_DIFF_ANSWER,
	/* See src/mesh/sync/prefix/peer_cuts.c. No fields; one at a time. */
	PEER_CUT_GET = 98,
	/* A u8 that is not 0 if the sender's data is at no cut; then partitions u8 with vectors. */
	PEER_CUT_VECTORS,
	/* From version 5 on: enum peer_wish u8, when it changes. */
	PEER_WISH,
	/* From version 5 on: the bytes of the sender's data as a varint, when they have changed
	 * much. */
	PEER_DATA_SIZE,
	/* enum peer_sync u8. Only to a node that has asked for it in PEER_ACK_PACE. */
	PEER_SYNC,
};

/* SYNC_DONE: the sender is active, and all that it had acknowledged before its last SYNC_BEGUN is
 * durable. */
enum peer_sync { SYNC_BEGUN, SYNC_DONE };

/* Which form a member wants the partitions to have (src/mesh/membership/forms.c). */
enum peer_wish { PEER_WISH_NONE, PEER_WISH_PLAIN, PEER_WISH_MERGEABLE };

/* Holding published messages for a node that reshards (src/mesh/sync/messages.c). */
enum peer_hold { PEER_HOLD_ASK, PEER_HOLD_HELD, PEER_HOLD_RESUME };

/* Of two nodes with different placement rules, the one with the lower claim may adopt. */
enum peer_claim {
	PEER_CLAIM_NONE,      /* never sent */
	PEER_CLAIM_LOADING,   /* another message follows if the rules differ */
	PEER_CLAIM_NEW,       /* no keys and no other members */
	PEER_CLAIM_MEMBER,    /* no keys and no links */
	PEER_CLAIM_CONNECTED, /* no keys */
	PEER_CLAIM_OWN_KEYS,  /* no other members */
	PEER_CLAIM_FIXED,
};

/* Added to the replication factor in PEER_HELLO. Strong mode sets both. */
enum { PEER_HELLO_CAUSAL = 128, PEER_HELLO_STRONG = 64 };

enum peer_item {
	PEER_ITEM_DELTA,
	PEER_ITEM_PUBLISH,
	PEER_ITEM_PART,     /* a delta that a replica applies only with the rest of its cut */
	PEER_ITEM_DISORDER, /* empty: the stream is at no cut, or has a gap */
};

enum peer_bye {
	PEER_BYE_FAILED,
	PEER_BYE_REFUSED,   /* lasts until an operator acts */
	PEER_BYE_REDUNDANT, /* not an error: a second connection, or one to the node itself */
	PEER_BYE_REMOVED,   /* the receiver has left the cluster or was forgotten */
};

/* Starts a message; wire_end_section() ends it. */
static inline size_t peer_begin(struct buf *out, enum peer_type type)
{
	size_t begin = wire_begin_section(out);
	wire_put_u8(out, type);
	return begin;
}

static inline void peer_put(struct buf *out, enum peer_type type, struct slice fields)
{
	const size_t begin = peer_begin(out, type);
	buf_append(out, fields.ptr, fields.len);
	wire_end_section(out, begin);
}

#endif
