/* The state of sync/diverged/: a node with writes that its primary's history lacks (ADR 248,
 * tests/model/diverged.pml). Each of its partitions goes through these steps:
 *
 *   diverged ──the WAL is durable and linked──▶ saved ──the primary's copy arrives──▶ replaced
 *       ▲                                         │
 *       └── a later primary lacks more of its writes
 *
 * Nothing of this is stored. After a crash the vectors show again which partitions have diverged.
 */
#ifndef BULKHEAD_MESH_STATE_DIVERGED_H
#define BULKHEAD_MESH_STATE_DIVERGED_H

#include "bulkhead/crdt/term.h"
#include "bulkhead/ipc/limits.h"
#include "util/containers.h"

/* One request of mesh/unsent.h at a time. */
struct unsent_save {
	enum { SAVE_IDLE, SAVE_SYNCING, SAVE_LINKING } stage;
	uint64_t number;
	struct buf request;          /* empty exactly in SAVE_IDLE */
	uint64_t lsn[BH_SHARDS_MAX]; /* the WALs have the request's writes up to there */
};

struct divergence {
	struct partset partitions; /* that have diverged; readers are kept out of them */
	uint64_t grown_us;         /* when the last one was added */
	/* For each partition, the digest of the unsent writes that were last saved; or 0. */
	uint64_t saved[BH_PARTITIONS];
	bool must_save_all; /* a blind merge waits (membership/unawaited.c) */
	struct unsent_save save;
	/* A vector of that shard has shrunk, and the node has yet to reconnect. */
	bool has_replaced;
	unsigned replaced_shard;
};

#endif
