/* Operations over several shards are in the logs of all of them, or in none.
 *
 * Each shard that takes part in an operation that may write logs a frame with the operation's key,
 * in key order. When the machine stops, some logs may have it on the disk and others not. Then it
 * is cut off from all of them, with whatever came after it there. So that this takes nothing away
 * that a client was told of, a shard's log is *final* only up to `stable`: everything before it is
 * on the disk, and so are all operations before it on all shards that take part, and everything
 * before those there. Recovery never cuts a log before `stable`.
 *
 * While the node runs, wal_settle() finds out how far that is, from three words of each other
 * shard:
 *
 *   synced_key    all its frames of operations up to this key are on the disk
 *   open_key      its first operation that is not final; UINT64_MAX: there is none
 *   blocked_key   its first operation that is not on the disks of all that take part, or UINT64_MAX
 *
 * An operation k is final when synced_key ≥ k holds for all that take part, and then one of these:
 *
 *   open_key ≥ k for all that take part: nothing before it is open there. Of all operations that
 *     are not final the one with the smallest key waits for nobody, so there is no deadlock; and
 *     shards that have nothing to do with each other do not wait for each other.
 *   blocked_key > k for all shards, at one moment: nothing before it is open anywhere. So shards
 *     that share many operations need not tell each other about one after the other.
 *
 * A shard stores the other two words before synced_key and readers load them after it, so they
 * never see an operation as synced whose predecessors they do not see. The model is
 * tests/model/log.pml.
 *
 * Where that takes long, because a shard is down or busy, the escrow says what is final
 * (log/escrow.h). Nothing ever becomes final by waiting alone.
 *
 * When the node starts from files, wal_judge() decides what is kept: it first cuts off incomplete
 * operations, and then takes the newest cut (log/cut.h) of what is left.
 */
#ifndef BULKHEAD_LOG_PARTS_H
#define BULKHEAD_LOG_PARTS_H

#include <stdbool.h>

#include "bulkhead/log/cut.h"

struct shard;

/* Is there room for one more operation that is not final? Without it several are final together,
 * and later. */
bool wal_has_room_for_part(const struct log_words *log);
/* The open transaction's frame is the shard's part of journal.key, or begins or ends it. `end` is
 * UINT64_MAX if it begins a batch. */
void wal_add_part(struct shard *sh, uint64_t begin, uint64_t end);

void wal_announce_last_part(struct log_words *log);
/* Stores the last part in log->wanted, unless it is still to be committed. Operations up to
 * `committed_key` have been, and a batch is begun again if its first frame is rolled back. */
static inline void wal_announce_part(struct log_words *log, uint64_t committed_key)
{
	if (log->part_key != atomic_load_explicit(&log->announced_key, memory_order_relaxed) &&
	    log->last_key == committed_key)
		wal_announce_last_part(log);
}

/* Between transactions: moves log->stable as far as possible, up to `limit` (wal_needs_met()); but
 * not before the node's start is complete, as other shards may not have on their disks yet what all
 * have kept. Returns the shards that may go on by what has changed here. Worker. */
uint64_t wal_settle(struct shardpage *page, const struct wal_peers *peers, uint64_t limit);
/* Is everything before the position on the disk, and will a start keep it? A checkpoint counts only
 * when that holds for its cut. Any process. */
bool wal_is_final(const struct log_words *log, uint64_t position);

/* The escrow keeps this shard's operations up to the key. Before wal_settle(). */
void wal_keep(struct log_words *log, uint64_t key);

/* Operations on this shard's disk that wait for others: the last of them, and since when. Zeros at
 * first. */
struct wal_patience {
	uint64_t key, since_ms;
	uint64_t lsn, lsn_since_ms; /* the same for all synced frames */
};
enum { WAL_OVERDUE_MS = 10000 };
/* Sets log->others_error while an operation waits for a shard whose disk refuses, directly or by
 * way of others, or for an escrow that is overdue: what is written behind it could be cut off with
 * it. The same holds for needs that are overdue, if the other shards sync by themselves. After each
 * wal_settle(); `now_ms` is monotonic. */
void wal_note_others_error(struct log_words *log, const struct wal_peers *peers,
			   struct wal_patience *p, bool others_sync, uint64_t now_ms);

/* ---- a start from files ---- */

/* What the log holds beyond what was final, oldest first. Zeros: nothing. */
struct wal_found {
	struct log_part *part;
	size_t count, cap;
	uint64_t last_key; /* of any operation that has ended in the log; 0: none */
	struct wal_sections sections;
	uint64_t end;
	struct log_point floor;    /* the cut at this point was final */
	struct log_point complete; /* as in struct wal_reach */
};

void wal_found_fini(struct wal_found *found);

enum wal_judgement {
	WAL_JUDGED,
	WAL_JUDGE_LATER, /* others have to say something first */
};

/* Tells the others where the log ends. */
void wal_tell_end(struct log_words *log, uint64_t end);
/* Has any other log a frame? Every shard has its first file before one of them gets a frame. So
 * where others have some, and this shard has no file, its files are lost; that is asked before the
 * others hear what it has, and cut theirs. */
enum wal_judgement wal_judge_others(const struct wal_peers *peers, bool *ret_have_frames);

/* Reports that durable frames of this log are lost (recover = truncate). The other shards then keep
 * the transactions that it lacks, which may have been acknowledged. Call after wal_tell_end() and
 * before wal_tell_found(). */
void wal_tell_loss(struct log_words *log);
/* Tells the others what the log has. Once in a node's life: what was told first stays. */
void wal_tell_found(struct log_words *log, const struct wal_found *found);

/* Finds the newest cut that all logs reach. WAL_JUDGED: it lies at *ret_limit in this log, which is
 * UINT64_MAX for its end, and log->key_base is set. */
enum wal_judgement wal_judge(struct log_words *log, const struct wal_found *found,
			     const struct wal_peers *peers, uint64_t *ret_limit);
/* The same for the logs of all `n` shards, by one process that has read them: ret_limit[i] is how
 * far the log with found[i] is good, UINT64_MAX for all of it. */
void wal_judge_all(const struct wal_found *found, unsigned n, uint64_t *ret_limit);

/* Once all logs are truncated: returns true if a section before `limit` needs more of another log
 * than that has kept. Only a new section then lets a copy of the logs reach that cut. */
bool wal_has_void_needs(const struct wal_found *found, uint64_t limit,
			const struct wal_peers *peers);

/* What a shard has on the disk. */
enum wal_stage {
	WAL_STAGE_NONE,
	WAL_STAGE_CUT,    /* what it keeps, and no more */
	WAL_STAGE_REDONE, /* and what it owed */
};
/* Tells the others that it has come so far. True: all of them have. */
bool wal_reach_stage(struct log_words *log, enum wal_stage stage, const struct wal_peers *peers);

#endif
