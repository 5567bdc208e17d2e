/* The state of sync/late/: a former primary's unsent writes (ADR 159, tests/model/history.pml).
 *
 * The primary handles one peer's at a time, as a *case*:
 *
 *   NONE → ASKING → RECALLING → JUDGING → FETCHING ──states have arrived──▶ JUDGING → SAVING
 *                                             ▲                                          │
 *                                             └──────── the workers get the states ◀─────┘
 *
 * If the states share a transaction, the last step is READY, until a joint round begins, and then
 * MERGING, until that ends.
 */
#ifndef BULKHEAD_MESH_STATE_LATE_H
#define BULKHEAD_MESH_STATE_LATE_H

#include "bulkhead/crdt/history.h"
#include "util/containers.h"

/* The unsent writes, sorted by transaction (sync/late/transactions.c). */
struct unsent_list {
	struct buf encoded;
	struct listed_write *write;
	struct listed_transaction *transaction;
	struct keyed_write *by_key;
	uint32_t writes, transactions;
	/* The transaction from which the commands were last asked for, and the first that waits for
	 * another such page; or `transactions`. */
	uint32_t page, wanted;
	struct partset rejected; /* those with a write of a rejected transaction */
	struct partset unsaved;  /* those where one lacks its commands, and may lose the merge */
	struct partset spanned;  /* those with a write of a transaction on several */
	struct partset merged;   /* in this case */
	uint32_t divided;        /* saved, although a merged partition has accepted a part */
};

/* This node's files of rejected writes (sync/late/keeper.c). */
struct keeper {
	uint64_t numbers; /* of texts and of requests to the driver */
	bool has_pending; /* or that is not known */
	struct partset to_lead;
	/* The terms for the driver, their digest, and the WAL positions that make them durable. */
	uint64_t term[BH_PARTITIONS], terms, digest, lsn[BH_SHARDS_MAX];
	uint64_t request;             /* that has them; or 0 */
	uint64_t settled, settled_us; /* the digest of the last one that was answered */
};

struct link_keeper {
	uint64_t theirs;           /* the number of the peer's case, if it may send texts */
	struct partset partitions; /* of that case */
	uint64_t request;          /* for tags, until the last has been sent */
	struct buf text;
	uint64_t text_number; /* once it is complete */
};

struct late {
	bool has_files; /* the driver saves rejected transactions */
	uint64_t cases, asks;
	unsigned turn; /* of the links */

	enum {
		LATE_NONE,
		LATE_ASKING,
		LATE_RECALLING,
		LATE_JUDGING,
		LATE_FETCHING,
		LATE_SAVING,
		LATE_READY,
		LATE_MERGING
	} stage;
	struct peer_link *link;
	enum unsent_extent extent;
	enum stray_rule stray_rule;
	enum stray_finding finding; /* the worst */
	struct partset surveyed;
	bool has_conflict;   /* of a listed write */
	struct buf question; /* the partitions of PEER_UNSENT_ASK, the same for each page */
	bool has_merged;     /* so the peer could no longer give the same list */
	struct unsent_list list;
	struct partset open;     /* still late */
	struct partset outdated; /* their workers have yet to get the latest ruling */
	struct partset judging;  /* their answers are awaited */
	struct partset held;     /* their states have arrived */
	struct partset joint;    /* those of them that the joint round merges */
	struct buf state[BH_PARTITIONS];
	uint64_t held_bytes;
	bool is_judged;       /* the first round has ended, so states are fetched */
	bool is_releasing;    /* the held states follow this round of judging */
	struct buf conflicts; /* of this round of judging, as in WORKER_JUDGED */
	struct buf strays;    /* encoded writes, yet to be saved */
	struct fifo text;     /* what the peer has yet to get of it */
	/* withdraw.c: the partitions that the peer is to replace, and that it has been told of; its
	 * vectors then. */
	struct partset withdrawn, told;
	struct stored_vector saved[BH_PARTITIONS];
	/* Beyond the case: the writes that their origin has been told to drop. */
	struct stored_vector dropped[BH_PARTITIONS];

	/* As a late node. */
	struct keeper keeper;
	/* It has yet to reconnect, since that shard has withdrawn writes. */
	bool has_withdrawn;
	unsigned withdrawn_shard;
	struct partset to_replace; /* a primary has told it to replace these, and it has not yet */
};

/* The answer to a peer's PEER_UNSENT_ASK (sync/late/answer.c). */
struct link_unsent {
	uint64_t theirs, ours;        /* the numbers of its request, and of those to the workers */
	uint64_t unasked, unanswered; /* a bit for each shard */
	uint64_t retry_us;
	enum unsent_extent extent;
	struct buf vectors, writes;
};

#endif
