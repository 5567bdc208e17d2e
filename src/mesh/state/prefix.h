/* The state of sync/prefix/: each replica of a primary is a prefix of its history (ADR 171,
 * tests/model/prefix.pml).
 *
 * The primary's stream goes from cut to cut (live_cuts.c), and a replica changes its data only from
 * one cut to a later one (peer_cuts.c). It does so in a round if the writes fit in memory
 * (intake.c). Otherwise it writes them to the redo file (redo.c), and loads them once all of them
 * are durable there (load.c). So it needs no peer to finish what it has begun.
 *
 * Strong mode has its own cuts (state/causal.h), and shares the redo file.
 *
 * A replica whose data is at no cut, and that has no file to get there, is *torn* (integrity.c).
 */
#ifndef BULKHEAD_MESH_STATE_PREFIX_H
#define BULKHEAD_MESH_STATE_PREFIX_H

#include "bulkhead/crdt/channel.h"
#include "bulkhead/mesh/table.h"
#include "state/records.h"
#include "state/rounds.h"

/* The cuts of this node's backlogs, each as a position per shard. */
struct live_cuts {
	uint64_t latest[BH_SHARDS_MAX];
	struct fifo earlier; /* some of them, oldest first, for a link that lags */
	struct shard_sections {
		struct fifo list; /* those that begin after `latest`; struct backlog_section */
		uint64_t read;    /* the position up to which it is complete */
		uint64_t lsn, frame_position; /* of the last record; of the first with that LSN */
	} sections[BH_SHARDS_MAX];
};

struct peer_cut {
	/* Receiving. */
	struct stored_vector of[BH_PARTITIONS]; /* includes all that the peer has sent */
	struct partset open;                    /* has grown since it was last reached */
	struct partset led;                     /* by the peer, as of the last step */
	bool must_ask, is_asking;               /* while either is set, `of` is no cut */
	bool is_torn;                           /* or loading, as of its last answer */
	uint64_t asked_us;
	/* Answering. */
	bool owes_answer;
	uint64_t awaited[BH_SHARDS_MAX]; /* backlog positions */
};

struct data_sizes {
	uint64_t sent, theirs; /* as in PEER_DATA_SIZE */
};

struct intake {
	bool follows;            /* as of the last step */
	struct partset in_round; /* of a round that is running or abandoned */
	struct partset dropped;  /* repair.c has yet to start their replays over */
	bool must_drop;
	bool has_orphans;    /* a link has closed whose writes may not have reached the workers */
	uint64_t unnamed_us; /* since when no peer's cut has included some held write; or 0 */
	struct large_delta {
		uint64_t stamp, received; /* bytes; 0: there is none */
	} large[BH_PARTITIONS];
};

/* What takes a replica from one cut to another, in the redo file. */
struct segment {
	uint64_t begin, end;
	struct vectors goals;    /* of the partitions that it changes */
	struct vectors replaced; /* of those among them that have diverged, as they were */
	struct cut_id cut;       /* strong mode: that it leads to, with these function libraries */
	struct buf libraries;
	uint64_t copy_id[BH_PARTITIONS]; /* of the partition's last complete copy, or 0 */
};

struct redo {
	bool has_file;
	struct record_file file;
	bool is_open;   /* writes go to `segment` instead of struct held */
	bool is_sealed; /* it has its end, but is not durable yet */
	struct segment segment;
	struct fifo unwritten;
	bool must_rewind; /* to the segment's beginning */
	bool has_hurried; /* the workers were told to sync their WALs */
	struct redo_copy {
		uint64_t id, offset;
	} copy[BH_PARTITIONS];
};

struct loading {
	enum {
		LOAD_IDLE,
		LOAD_SCANNING, /* for the segment that an earlier process has left */
		LOAD_PAUSED,   /* before a pass over the segment */
		LOAD_READING,
		LOAD_POLLING,
		LOAD_COMPLETE, /* strong mode: a round has yet to log the segment's cut */
	} stage;
	struct segment segment, scanned;
	struct vectors worker;  /* as reported, for the segment's partitions */
	struct partset missing; /* the worker has not reached the goal */
	struct partset changed; /* load_vector() has a new result */
	bool wants_gate;        /* strong mode: to be closed */
	bool has_failed;        /* so vectors have shrunk, and the node has yet to reconnect */
	/* The pass. */
	uint64_t offset;
	struct fifo unread;
	bool has_messages;       /* only the first delivers them, so that none arrives twice */
	struct partset skipped;  /* were not missing when it began, or have been refused */
	struct partset uncopied; /* their copy's last piece is still to come */
	unsigned missing_before, vain_passes;
	enum refusal refusal; /* the first of this or the last pass */
	uint64_t due_us, reported_us;
};

struct integrity {
	enum data_state state;    /* the member table says WHOLE only later */
	uint64_t members_version; /* from which it does */
	bool is_mending;          /* the workers have been sent a cut */
	uint64_t ack_version;     /* the one that has cleared `was_empty` */
	bool has_lsn;
	uint64_t lsn[BH_SHARDS_MAX]; /* at which it became whole */
	uint64_t lost_us;            /* when it last began to lead although it was torn; or 0 */
};

#endif
