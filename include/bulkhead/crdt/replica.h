/* One shard as a CRDT replica: records local writes as deltas and merges those of peers.
 *
 *   command → mutators → effects → recorder → metadata, delta → backlog → gossip → peers
 *   peer → gossip → replica_serve() → merge → mutators → effects → WAL, WATCH, blocked clients
 *
 * In a plain partition (crdt/term.h) there is no metadata, and a delta has the effects themselves.
 *
 * No I/O and no clock but sh->now_ms, so the simulator runs the same code as a worker. All
 * functions are called between transactions, from one thread per process.
 */
#ifndef BULKHEAD_CRDT_REPLICA_H
#define BULKHEAD_CRDT_REPLICA_H

#include "bulkhead/base/arg.h"
#include "bulkhead/crdt/channel.h"

struct replica;
struct round_host;
struct shard;

struct replica_config {
	unsigned node_id; /* 1 … NODE_ID_MAX */
	unsigned shards;  /* of this node */
	uint64_t backlog_bytes;
	bool may_grow_backlog; /* for a large transaction */
	/* How long history is kept, at most, for a member that is unreachable. */
	uint64_t expire_hold_ms;
	const struct round_host *host; /* NULL: it takes no WORKER_ROUND */
	uint64_t (*mono_ms)(void);     /* NULL: stamps follow every step of the clock */
	/* schema_unite(), for concurrent changes of an index. NULL: one replaces the other. */
	bool (*unite_schemas)(struct arg stored, struct arg other, struct buf *out);
	/* Runs between the transactions that make a partition mergeable, for which clients wait.
	 * Returns why that has to be given up. May be NULL. */
	enum refusal (*pause_conversion)(void *context);
	void *context;
	bool is_strong;
	bool has_gate;        /* in causal and strong mode, where every merge is in a round */
	bool has_lost_writes; /* recovery has dropped durable ones */
	/* For state sync (crdt/copy.h); 0: the default. The size of a piece, at most PIECE_BYTES,
	 * and how long a copy that was broken off waits to be continued. */
	uint64_t piece_bytes, copy_keep_ms;
};

/* Starts recording, after recovery and after the WAL's sink is attached. Continues the epoch and
 * the backlog of a predecessor whose arena was kept, else starts new ones. */
struct replica *replica_create(struct shard *sh, const struct replica_config *config);
void replica_destroy(struct replica *r);

/* Gives dots to some of the data that the shard had as a standalone node. Must be repeated while
 * *ret_more is set, before anything is served. Returns why a value could not be converted. */
enum refusal replica_convert(struct replica *r, bool *ret_more);

/* Merges one delta, or a partition's state, in one transaction. Trusts nothing. */
enum refusal replica_merge_delta(struct replica *r, struct slice delta);
enum refusal replica_merge_state(struct replica *r, struct slice state);
/* Appends the state of one of the shard's partitions. */
enum refusal replica_dump_state(struct replica *r, unsigned partition, struct buf *out);

/* A new socket to the gossip process: forgets what was said on the last one. */
void replica_connect(struct replica *r);
/* Handles one message (type and fields, without the length) and appends the answers. Merges are
 * refused with `pressure` unless that is REFUSAL_NONE. Returns false if it is malformed. */
bool replica_serve(struct replica *r, struct slice message, enum refusal pressure, struct buf *out);
/* Publishes the backlog and appends WORKER_WAKE if it is due. After each batch of transactions. */
void replica_flush(struct replica *r, struct buf *out);

/* One bounded step of background work: merges epochs and removes metadata that is no longer needed.
 * Several times a second, and again soon while it returns true. */
bool replica_maintain(struct replica *r);
/* Memory is short: for the next second, expiry and replica_maintain() drop what is kept for absent
 * members. Returns true if there may be such history. */
bool replica_note_shortage(struct replica *r);

#endif
