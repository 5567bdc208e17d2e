/* Strong mode: keeps a replica's last cut on disk while the next one is merged in place.
 *
 * A replica whose data is at no one cut cannot lead. If the primary fails then, it may be the only
 * voter of the majority that has all committed writes, and no election could succeed. So it saves
 * each partition before the first change (save.c), and restores them if it turns out to be needed
 * (restore.c).
 *
 * The first record has the cut and all its vectors. The others are pieces (crdt/copy.h). A
 * partition is unchanged exactly if it still has its vector, so no progress has to be recorded, and
 * any process may die at any step. The model is tests/model/rollback.pml.
 *
 * A replica that is partial without such a file has no cut to return to. Once a majority holds a
 * later cut it needs none, because every election has a better candidate. In both cases the file
 * is *torn*: the replica saves only each partition that it drops, as it is then, and `cluster
 * recover` loads those that have not returned.
 *
 * Invariant: while there is a cut to return to, a partition changes only after its copy is durable.
 * None is dropped without a durable copy, which stays until its successor is durable.
 */
#include "sync/rollback/rollback.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "sync/causal/log.h"
#include "sync/records.h"
#include "sync/rollback/restore.h"
#include "sync/rollback/save.h"
#include "transport/channel.h"
#include "util/events.h"

/* A voter with complete data gets this long to win the election instead. */
enum { RESTORE_AFTER_US = 500 * 1000 };
enum { SAVE_RETRY_US = 5000 * 1000 };

void rollback_free(struct rollback *r)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&r->vector[p]);
	buf_free(&r->copy.answer);
	buf_free(&r->file.job.bytes);
}

static bool is_busy(const struct rollback *r)
{
	return r->file.state != FILE_IDLE || r->copy.awaits_worker;
}

static void reset(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	if (r->stage == ROLLBACK_RESTORING)
		restore_end(m);
	else
		save_end_copy(m);
	rollback_free(r);
	*r = (struct rollback){ .stage = ROLLBACK_NONE };
}

static void discard(struct mesh *m)
{
	reset(m);
	records_clear(&m->causal->rollback.file);
}

/* Like discard(), but the file stays until the WALs have what has replaced its partitions. */
static void retire(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	reset(m);
	r->is_retiring = true;
	for (unsigned i = 0; i < m->self.shards; i++)
		r->retire_lsn[i] = m->channel[i].vectors_lsn;
}

static void finish_retiring(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (r->retire_lsn[i] != 0 && channel_durable_lsn(&m->channel[i]) < r->retire_lsn[i])
			return;
	}
	r->is_retiring = false;
	records_clear(&r->file);
}

static void note_needed(struct rollback *r)
{
	r->needed_end = r->file.end;
	r->needed = r->saved;
	r->write_error = 0;
}

/* After a failed write. The file keeps the partitions that may have changed already. */
static void postpone(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	const int error = r->file.error;
	events_log(m, true,
		   "cannot write bulkhead.rollback: %s; this node keeps its data, and catches up "
		   "once a retry succeeds",
		   strerror(error));
	if (r->needed_end == 0) {
		discard(m);
	} else {
		if (r->stage == ROLLBACK_SAVING)
			save_end_copy(m);
		records_rewind(&r->file, r->needed_end);
		r->saved = r->needed;
	}
	r->write_error = error;
	r->next_attempt_us = m->now.mono_us + SAVE_RETRY_US;
}

/* The file cannot restore the cut. A node that still has the cut saves it again. */
static void give_up(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	events_log(m, true,
		   "cannot use bulkhead.rollback: %s; if the primary fails before this node has "
		   "caught up, the cluster may have to wait for it",
		   r->failure != NULL ? r->failure : strerror(r->file.error));
	discard(m);
	r->next_attempt_us = m->now.mono_us + TICK_US;
}

static bool is_obsolete(const struct mesh *m)
{
	const struct rollback *r = &m->causal->rollback;
	if (r->is_torn)
		return !log_is_partial(m) &&
		       (!log_is_overtaken(m) ||
			partset_is_empty(&m->consensus->log.replacement.crowded));
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (cut_precedes(r->cut, m->channel[i].cut) ||
		    cut_precedes(m->channel[i].cut, r->cut))
			return true;
	}
	if (r->cut.term == 0)
		return true;
	if (log_is_partial(m))
		return false;
	const struct partset changed = restore_find_changed(m);
	return !partset_is_empty(&changed) || log_is_overtaken(m);
}

/* The second condition finds a file that an earlier process has come to treat as torn. */
static bool has_become_torn(const struct mesh *m)
{
	const struct rollback *r = &m->causal->rollback;
	if (r->is_torn || !m->consensus->log.is_known)
		return false;
	const struct partset changed = restore_find_changed(m);
	return log_is_overtaken(m) || !partset_includes(&r->saved, &changed);
}

bool rollback_is_possible(const struct mesh *m)
{
	const struct rollback *r = &m->causal->rollback;
	if (r->stage < ROLLBACK_SAVING || r->is_torn || is_obsolete(m))
		return false;
	const struct partset changed = restore_find_changed(m);
	return partset_includes(&r->saved, &changed);
}

static bool is_needed_to_lead(const struct mesh *m)
{
	const uint64_t since_us = m->consensus->log.electable_us;
	if (m->causal->rollback.is_torn)
		return m->consensus->log.accepts_torn;
	return since_us != 0 && elapsed_us(m, since_us) >= RESTORE_AFTER_US && log_is_partial(m);
}

void rollback_step(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	r->is_restored = false;
	if (r->is_retiring)
		finish_retiring(m);
	if (r->stage == ROLLBACK_SCANNING && !is_busy(r) && save_scan(r)) {
		r->stage = ROLLBACK_SAVING;
		note_needed(r);
	}
	/* A reset follows the loss of a worker, whose cut is not known before the next round. */
	if (r->stage < ROLLBACK_SAVING || is_busy(r) || m->causal->pending.needs_reset)
		return;
	if (r->file.error != 0 && r->file.job.kind != MESH_FILE_READ) {
		postpone(m);
	} else if (r->failure != NULL || r->file.error != 0) {
		give_up(m);
	} else if (is_obsolete(m)) {
		retire(m);
	} else if (has_become_torn(m)) {
		r->is_torn = true;
	} else if (is_needed_to_lead(m)) {
		if (r->stage == ROLLBACK_SAVING) {
			save_end_copy(m);
			restore_begin(m);
		}
		restore_step(m);
	} else if (r->stage == ROLLBACK_RESTORING) {
		restore_end(m);
	}
}

bool rollback_permits(struct mesh *m, const struct partset *partitions)
{
	struct rollback *r = &m->causal->rollback;
	const struct cut_log *log = &m->consensus->log;
	if (r->stage == ROLLBACK_NO_FILE || log->cut.term == 0)
		return true;
	const bool is_torn =
		r->stage == ROLLBACK_NONE ? log_is_partial(m) || log_is_overtaken(m) : r->is_torn;
	if (is_torn) {
		partitions = &log->replacement.crowded;
		if (partset_is_empty(partitions))
			return true;
		PARTSET_EACH (p, partitions) {
			if (!stored_includes(&r->vector[p], &m->partition[p].applied))
				partset_remove(&r->saved, p);
		}
	}
	/* A node that could win an election must not spoil that for a primary without a lease. */
	if (is_busy(r) || r->is_retiring || r->stage == ROLLBACK_RESTORING ||
	    (log->electable_us != 0 && !is_torn))
		return false;
	if (m->now.mono_us < r->next_attempt_us ||
	    (r->stage == ROLLBACK_SAVING && r->file.error != 0))
		return false;
	if (r->stage == ROLLBACK_NONE) {
		events_log(m, false,
			   "the next cut does not fit in memory beside cut %" PRIu64
			   " of epoch %" PRIu64 ": saving the partitions that it changes",
			   log->cut.index, log->cut.term);
		save_begin(m, is_torn);
	}
	if (!save_step(m, partitions))
		return false;
	note_needed(r);
	return true;
}

bool rollback_on_answer(struct mesh *m, enum worker_message type, struct wire *in)
{
	struct wire fields = *in;
	if (type == WORKER_PIECE)
		(void)wire_u64(&fields);
	const struct slice piece = { fields.at, fields.left };
	const unsigned p = wire_u8(&fields);
	if (m->consensus == NULL || wire_varint(&fields) != ROLLBACK_ATTEMPT)
		return false;
	struct rollback *r = &m->causal->rollback;
	(void)wire_take(in, in->left);
	if (!wire_require(in, r->copy.awaits_worker && p == r->copy.partition &&
				      (type == WORKER_PIECE) == (r->stage == ROLLBACK_SAVING)))
		return true;
	r->copy.awaits_worker = false;
	if (type == WORKER_PIECE)
		buf_append(&r->copy.answer, piece.ptr, piece.len);
	else
		restore_on_status(m, &fields);
	return true;
}

void rollback_close_channel(struct mesh *m, const struct worker_channel *channel)
{
	struct rollback_copy *copy = m->consensus != NULL ? &m->causal->rollback.copy : NULL;
	if (copy == NULL)
		return;
	if (m->partition[copy->partition].channel == channel)
		rollback_copy_reset(copy);
	m->causal->rollback.retire_lsn[channel->shard] = 0; /* its successor may never get there */
}
