/* Strong mode: what lets a replica return to its last cut (sync/rollback/, ADR 116).
 *
 *   SCANNING ──▶ NONE ──data is to change in place──▶ SAVING ◀──▶ RESTORING
 *                 ▲                                     │
 *                 └──── a later cut is held
 *
 * A new mesh scans the file, and continues in SAVING if its predecessor has left one.
 */
#ifndef BULKHEAD_MESH_STATE_ROLLBACK_H
#define BULKHEAD_MESH_STATE_ROLLBACK_H

#include "bulkhead/mesh/vote_state.h"
#include "bulkhead/mesh/file.h"
#include "util/containers.h"

/* Marks the pieces of the rollback file. A copy from or for a peer has a higher number. */
enum { ROLLBACK_ATTEMPT = 0 };

struct rollback_file {
	enum { FILE_IDLE, FILE_HAS_JOB, FILE_AT_WORK } state;
	struct mesh_file_job job; /* while idle: what was read last, or what is to be written */
	uint64_t end;             /* of the records, including those that are not written yet */
	uint64_t synced;
	int error; /* of a job since the file was last emptied */
};

/* The partition that is on its way between a worker and the file. */
struct rollback_copy {
	bool is_active, awaits_worker;
	unsigned partition;
	uint64_t id;
	uint64_t offset;   /* saving: in the copy; restoring: in the file */
	uint64_t next;     /* restoring: `offset`, once the worker has stored the piece */
	struct buf answer; /* of the worker: a piece, or the state that adopts the copy */
};

struct rollback {
	enum {
		ROLLBACK_NO_FILE,
		ROLLBACK_SCANNING,
		ROLLBACK_NONE,
		ROLLBACK_SAVING,
		ROLLBACK_RESTORING,
	} stage;
	struct cut_id cut;
	bool is_torn; /* the file need only have what was dropped, and so restores no cut */
	struct stored_vector vector[BH_PARTITIONS]; /* of the shards at that cut */
	struct partset saved;                       /* complete in the file, or empty at the cut */
	uint64_t begin[BH_PARTITIONS];              /* of each one's first piece in the file */
	struct rollback_file file;
	struct rollback_copy copy;
	uint64_t retry_us, reported_us;
	const char *failure; /* a static text: why the file has to be given up */
	/* `file.end` and `saved` when a change was last permitted. A failed write returns there. */
	uint64_t needed_end;
	struct partset needed;
	int write_error; /* of the last attempt to save, or 0 */
	uint64_t next_attempt_us;
	/* In ROLLBACK_NONE: the file is emptied once each shard's WAL is durable up to there. */
	bool is_retiring;
	uint64_t retire_lsn[BH_SHARDS_MAX];
	bool is_restored; /* the shards hold the cut again, and the gate may open */
};

static inline bool rollback_is_at_cut(const struct rollback *r, unsigned p, const struct vector *v)
{
	const struct vector *saved = stored_get(&r->vector[p]);
	return vector_includes(saved, v) && vector_includes(v, saved);
}

static inline void rollback_copy_reset(struct rollback_copy *copy)
{
	buf_free(&copy->answer);
	*copy = (struct rollback_copy){ 0 };
}

#endif
