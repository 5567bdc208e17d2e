/* The replication stream for Redis replicas, called the feed, in shared memory (ADR 123).
 *
 * Each worker appends commands to a ring in its shardpage. The ring is a sequence of segments:
 *
 *   struct feed_segment | commands | guard | struct feed_segment | commands … ← end
 *
 * All shards close a segment at the same points of the cross-shard order: at a cut, which a proxy
 * requests, and at a command that changes all shards, such as FLUSHALL. Positions only grow.
 */
#ifndef BULKHEAD_IPC_FEED_H
#define BULKHEAD_IPC_FEED_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/ipc/limits.h"

#define FEED_RING_BYTES 0x40000000ull /* 1 GiB, sparse */
#define FEED_STALE_BYTES 0x2000000ull /* 32 MiB, sparse; feed/stale.c */

enum { FEED_REPLID_SIZE = 41, FEED_BACKLOG_BYTES = 16 << 20 };

/* ---- in a shardpage ---- */

/* What only some replicas can apply. Bits 32 and up of `types` are in a field `more_needs`. */
struct feed_needs {
	uint32_t types; /* a bit for each type with a newer command, and feed_optional_command */
	uint32_t db;    /* the highest database, or 0 */
};

struct feed_segment {
	uint64_t position;
	uint64_t number, cuts, bytes; /* segments, cuts and stream bytes before it */
	/* Written when it is closed. */
	uint64_t len; /* of the commands */
	uint32_t guard_len;
	uint32_t is_cut : 1, more_needs : 31; /* the second is 0 without the first */
	uint64_t closed_ms;                   /* monotonic */
	struct feed_needs needs;              /* since the previous cut */
};

/* Why a shard has stopped writing. */
enum feed_end {
	FEED_UNUSED,
	FEED_RELOADED,
	FEED_REPLACED,
	FEED_OVERFLOWED,
	FEED_RESYNCED,
	FEED_END__COUNT,
};

enum feed_export { FEED_EXPORT_OF_WAL, FEED_EXPORT_OF_SNAPSHOT, FEED_EXPORT__COUNT };

struct feed_tail {
	uint64_t end;
	uint64_t open, last_cut; /* the open segment, and the first one after the last cut */
	uint64_t cuts, bytes;
	uint32_t selected; /* database + 1; 0: the open segment has no SELECT yet */
	uint32_t stale_keys;
	struct feed_needs needs;
};

struct feed_words {
	struct feed_tail tail;  /* [tx] */
	_Atomic uint64_t id;    /* random, and the same on all shards; 0: there is no feed */
	_Atomic uint64_t begin; /* the oldest segment; stored before older ones are freed */
	_Atomic uint64_t exported[FEED_EXPORT__COUNT]; /* last_cut at the latest export's instant */
	_Atomic uint32_t ended;                        /* enum feed_end */
	uint32_t shards;
	uint32_t more_needs; /* [tx] of tail.needs */
	/* These may include a transaction that was rolled back. */
	_Atomic uint64_t written_cuts;          /* the batches after this cut change no data */
	_Atomic uint64_t large_at, large_bytes; /* a large transaction that a replica may lack */
	/* The client id of the follower, as long as nobody else has changed the data; else 0. */
	_Atomic uint64_t follower;
};

/* ---- in a proxypage ---- */

enum { FEED_REPLICAS_MAX = 16, FEED_HOST_MAX = 256, FEED_PROBLEM_MAX = 192 };

enum feed_state {
	FEED_FREE,
	FEED_AWAY,      /* disconnected */
	FEED_WAITING,   /* for the shards, which decide between a partial and a full sync */
	FEED_EXPORTING, /* for the instant of its RDB file */
	FEED_COPYING,   /* it receives or loads that file */
	FEED_ONLINE,
};

/* It outlives the connection and the proxy, because the replica may return to any proxy. */
struct feed_replica {
	uint32_t state; /* enum feed_state */
	uint32_t port;
	uint64_t connected_ns, heard_ms; /* monotonic */
	uint64_t id;                     /* of its feed */
	uint64_t offset, cuts;           /* that it has acknowledged */
	uint64_t lag_ms;                 /* age of the oldest cut that it has not */
	/* End of a transaction that it may have discarded, or has if is_unfit; 0: none. */
	uint64_t unverified_offset;
	uint32_t is_unfit;
	uint32_t failed_syncs; /* in a row */
	uint64_t retry_ms;     /* no full sync before this time */
	uint64_t is_pinned;    /* the rings are kept from `position` on */
	uint64_t position[BH_SHARDS_MAX];
	char host[FEED_HOST_MAX];
	char problem[FEED_PROBLEM_MAX]; /* why it was disconnected; empty once it follows again */
	uint64_t durable_cuts;          /* that it has on disk; 0: none */
};

/* What workers must keep for one proxy's replicas. The fields are stored from last to first. */
struct feed_pin {
	_Atomic bool keeps_all;
	_Atomic uint64_t id;
	_Atomic uint64_t position[BH_SHARDS_MAX];
};

/* What a server's data is a copy of: a replication stream up to an offset (ADR 265). */
struct feed_history {
	char replid[FEED_REPLID_SIZE];
	uint64_t offset;
	uint64_t since;  /* the stream changes no data from here to `offset` */
	uint64_t tested; /* a Redis that has not come beyond this may have discarded a batch */
	uint64_t db;     /* that the stream has selected */
};

/* The stream of the node's former master, which its feed continues. Only proxy 0 has one. Its last
 * bytes are at PROXYPAGE_BACKLOG_OFFSET. */
struct feed_parent {
	_Atomic uint64_t made_ns; /* monotonic; 0: there is none. Cleared first, and stored last. */
	struct feed_history history;
	uint64_t backlog_len;
	uint64_t id, position[BH_SHARDS_MAX]; /* the cut that has the data of that history */
	uint64_t used_ms;                     /* when the node was last a replica */
	bool is_pending;                      /* the shards are making that cut */
};

struct feed_replicas {
	struct feed_pin pin;
	struct feed_parent parent;
	_Atomic uint32_t used; /* the later entries have always been free */
	struct feed_replica replica[FEED_REPLICAS_MAX];
};

#endif
