/* The state of sync/whole/: each replica of a sole primary is a prefix of its history (ADR 171,
 * tests/model/whole.pml). Causal and strong mode have sync/causal/ instead.
 *
 * The primary's stream goes from cut to cut (log/cut.h). The deltas between two cuts are the *parts*
 * of the later one. A node is *whole* if its data is that of a cut, and *torn* while it may have a
 * part without the others.
 */
#ifndef BULKHEAD_MESH_STATE_WHOLE_H
#define BULKHEAD_MESH_STATE_WHOLE_H

#include "bulkhead/ipc/limits.h"
#include "state/rollback.h"
#include "util/containers.h"

/* For each partition, a vector that covers its parts. */
struct part_set {
	struct stored_vector of[BH_PARTITIONS];
	struct partset open; /* each owner says what it means */
};

struct parts {
	struct part_set needed;   /* of all transactions that the shards have a part of; open: those
				   that `fed` may not include */
	struct part_set staged;   /* the same for the writes in `group`; open: not empty */
	struct partset unapplied; /* `applied` may not include `needed` */
	uint64_t version, changed[BH_PARTITIONS]; /* of `needed` */
	bool is_complete; /* otherwise any write in the shards may be a part that `needed` lacks */
	bool is_unknown;  /* a peer has sent writes, and was gone before it named their parts */
	bool is_settled;  /* this node leads, and has dealt with the debt that it began with */
	uint64_t lost_us; /* when it last began to lead without a part; or 0 */
};

/* The cuts of this node's backlogs, each as a position per shard (live_cuts.c). */
struct live_cuts {
	uint64_t latest[BH_SHARDS_MAX];
	struct fifo earlier; /* some of them, oldest first, for a link that lags */
	struct shard_sections {
		struct fifo list;            /* those that begin after `latest`; struct backlog_section */
		uint64_t read;               /* the position up to which it is complete */
		uint64_t lsn, frame_position; /* of the last record; of the first with that LSN */
	} sections[BH_SHARDS_MAX];
};

struct link_parts {
	/* Receiving. */
	struct part_set theirs; /* open: not yet in `needed` or `staged` */
	bool must_ask, is_asking;
	bool has_answered;
	bool is_unknown;   /* as in its last answer */
	bool may_undo;     /* likewise: its undo file is open, or it is stuck */
	bool has_deferred; /* a write of the peer that may be a part is in `group` */
	bool has_fed;      /* or has gone to a worker */
	bool is_comparing; /* the request is to a primary, and its answer replaces a debt */
	uint64_t asked_us;
	/* Answering. */
	enum { ANSWER_NONE, ANSWER_AWAITS_CUT } answer;
	uint64_t awaited[BH_SHARDS_MAX]; /* backlog positions */
	uint64_t sent_version;
};

/* What has been merged outside a round, and may be a part (loose.c). */
struct loose {
	struct partset partitions;
	uint64_t members_version;    /* from which the table names them */
	uint64_t whole_us;           /* since when there have been none; or 0 */
	uint64_t lsn[BH_SHARDS_MAX]; /* then */
};

enum undo_stage {
	UNDO_NO_FILE,
	UNDO_CLOSED,
	UNDO_VOID, /* the node is torn, and the file cannot undo that */
	/* The file is open. */
	UNDO_SCANNING,
	UNDO_SAVING,
	UNDO_RESTORING,
	UNDO_RETIRING,
};

/* What lets a torn replica roll back (undo.c, base.c). */
struct undo {
	enum undo_stage stage;
	uint64_t since_us;
	struct rollback_file file;
	struct partset wanted, saved, durable;
	struct stored_vector base[BH_PARTITIONS]; /* of each saved one */
	uint64_t begin[BH_PARTITIONS];            /* of its first piece in the file */
	uint64_t durable_end;                     /* a failed write returns there */
	struct rollback_copy copy;
	unsigned turn;     /* of the partitions */
	uint64_t unheeded; /* a bit for each shard that has yet to answer a cancelled request */
	uint64_t asked_us, wanted_us, retry_us, retire_us;
	bool is_quiet, is_logged; /* the rounds have ended; the WALs are durable up to `lsn` */
	uint64_t lsn[BH_SHARDS_MAX];
	bool is_used;        /* a saved partition has got a possible part */
	const char *failure; /* a static text: why the file has to be given up */
	bool lacks_disk;     /* the last attempt to write the file has failed */
	bool must_reconnect;
	unsigned shard; /* one that has rolled back */
	/* Writes that no whole peer has had since that time; or 0. */
	struct span excess;
	unsigned excess_partition;
	uint64_t excess_us;
	uint64_t equal_us; /* since when a stuck node has had just the writes of a peer; or 0 */
};

/* Peers' writes that wait to be merged together. */
struct group {
	struct buf items[BH_SHARDS_MAX]; /* as in WORKER_ROUND */
	uint64_t bytes;
	struct partset partitions, in_round;
	struct partset suspects; /* those of `partitions` with a possible part */
	struct partset dropped;  /* repair.c has yet to start their replays over */
	uint64_t waiting_us;     /* since when, not counting a round; or 0 */
	bool is_bypassed;        /* writes go straight to the workers */
	bool must_drop, must_flush;
	bool awaits_permit;       /* a flush is due once loose.c permits it */
	bool is_split;            /* some shards have been flushed, and wait for no other */
	bool has_refusal;         /* a worker has refused a write of the round */
	bool is_alone;            /* the last round went to one shard */
	bool has_open_round;      /* one with parts was abandoned, and may yet be merged */
	unsigned leftover_rounds; /* until the writes of closed links have reached the workers */

	enum { GROUP_UNSETTLED, GROUP_IDLE, GROUP_IN_ROUND } stage;
	uint64_t round, since_us;
	uint64_t unanswered; /* a bit per shard */
};

#endif
