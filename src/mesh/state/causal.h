/* Causal mode (docs/internals/PEER-PROTOCOL.md, tests/model/causal.pml).
 *
 * A cut is a node's vectors at one point of its serial order, so it includes all that its writes
 * depend on. A write in the shards that no cut covers is unverified: its dependencies may be
 * missing. The gate keeps clients out while there are such writes.
 *
 * Inbox and repair work as in eventual mode, but what they feed to a worker waits in pending.c.
 * Once `fed` includes a peer's cut (cuts.c), that cut's writes go into a round (rounds.c), which
 * merges them on all shards at once and yields this node's next cut. A union of cuts is a cut.
 *
 * What is too large to wait is merged at once, behind the gate (gate.c).
 *
 * Strong mode uses all this with one source, its primary (log.c, replace.c). But what is too large
 * to wait goes through the redo file, as with any other primary (state/prefix.h).
 */
#ifndef BULKHEAD_MESH_STATE_CAUSAL_H
#define BULKHEAD_MESH_STATE_CAUSAL_H

#include "state/mesh.h"

#ifdef BH_TINY_SLABS
enum { CUTS_BYTES_MAX = 4 << 10 };
#else
enum { CUTS_BYTES_MAX = 4 << 20 };
#endif

struct link_cuts {
	/* Sending. */
	struct partset changed;
	uint64_t asked;     /* the peer's latest PEER_CUT_ASK */
	uint64_t answering; /* `asked` when the running round began */
	uint64_t answered;  /* in the last cut */
	bool has_sent_inconsistent;
	uint64_t sent_index, sent_libraries; /* strong mode */
	/* Receiving. */
	struct fifo queue; /* cuts that are not reached yet, and the messages that follow them */
	uint64_t library_bytes; /* of the last set among them, which does not count as overrun */
	uint64_t checked;       /* bytes of the first one's vectors that are reached */
	uint64_t ask, sent_ask;
	uint64_t awaited;     /* cuts that answer an earlier ask are useless */
	uint64_t reached;     /* the ask that the last reached cut answers */
	uint64_t broadcast;   /* the ask that went to all members */
	bool is_inconsistent; /* the peer's latest cut was, or there is none yet */
	bool is_overrun;      /* cuts are dropped until the queue is empty */
};

/* What the rounds yield. */
struct own_cut {
	bool closes;
	uint64_t due_us;                  /* of the next one */
	uint64_t position[BH_SHARDS_MAX]; /* of the cut, in each backlog */
	struct stored_vector cut[BH_PARTITIONS];
	struct partset stale;   /* `applied` has changed since the shard's last WORKER_CUT */
	struct partset changed; /* `cut` has, since the links were told */
};

/* What causal mode adds to struct held. */
struct pending {
	uint64_t limit;
	struct vectors states; /* of pending states that are not within `safe` */
	uint64_t states_us;    /* when those were last being completed */
	bool is_full;          /* over the limit even after the last round */
	bool needs_reset;
};

struct gate {
	enum mesh_gate state;
	bool is_closed;         /* on the shards, as of the last round */
	uint64_t spared;        /* shards that serve although the state is MESH_GATE_CLOSED */
	bool is_all_unverified; /* all that the next round finds in the shards */
	bool wants_flush, has_unanswered_flush;
	bool has_looked; /* at what the last gossip process left */
	bool has_broadcast;
	bool is_verified; /* once the next round is applied */
	struct vectors unverified;
	uint64_t recoveries[BH_SHARDS_MAX]; /* that are accounted for */
	uint64_t progress_us, broadcast_us;
	uint64_t timeouts;
};

/* Strong mode: the function libraries, as in WORKER_LIBRARIES. Each number counts changes. */
struct library_sets {
	struct buf own,
		reached; /* as of the last round; of the source's last cut that was reached */
	uint64_t own_version, reached_version;
	uint64_t in_round, applied; /* values of reached_version */
};

struct causal {
	struct library_sets libraries;
	struct own_cut own;
	struct pending pending;
	struct gate gate;
};

#endif
