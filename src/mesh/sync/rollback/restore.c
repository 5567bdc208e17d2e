/* Returns the shards to the cut in the rollback file. A worker takes the pieces as if a peer sent
 * them. All changed partitions are dropped first, so the data never exceeds its size at the cut.
 *
 * Invariant: the gate is closed throughout, and no write of the primary is merged.
 */
#include "sync/rollback/restore.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/copy.h"
#include "sync/causal/replace.h"
#include "sync/causal/room.h"
#include "sync/repair.h"
#include "sync/records.h"
#include "transport/channel.h"
#include "util/events.h"

struct partset restore_find_changed(const struct mesh *m)
{
	const struct rollback *r = &m->causal->rollback;
	struct partset changed = { 0 };
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		if (!rollback_is_at_cut(r, p, v) &&
		    (!r->is_torn || (v->count == 0 && partset_has(&r->saved, p))))
			partset_add(&changed, p);
	}
	return changed;
}

void restore_begin(struct mesh *m)
{
	struct rollback *r = &m->causal->rollback;
	events_log(m, true,
		   "the primary was lost while this node was catching up: %s cut %" PRIu64
		   " of epoch %" PRIu64 ", so that it can be elected",
		   r->is_torn ? "loading the partitions that it has dropped since" : "returning to",
		   r->cut.index, r->cut.term);
	r->stage = ROLLBACK_RESTORING;
	PARTSET_EACH (p, &m->repairing)
		repair_cancel(m, p);
	replace_note_loss(m);
}

void restore_end(struct mesh *m)
{
	m->causal->rollback.stage = ROLLBACK_SAVING;
	rollback_copy_reset(&m->causal->rollback.copy);
	replace_note_loss(m);
}

void restore_on_status(struct mesh *m, struct wire *in)
{
	struct rollback *r = &m->causal->rollback;
	const unsigned refusal = wire_u8(in), stage = wire_u8(in);
	(void)wire_u8(in);
	(void)wire_varint(in);
	(void)wire_varint(in);
	if (refusal == REFUSAL_NONE) {
		r->copy.offset = r->copy.next;
		if (stage == COPY_READY)
			buf_append(&r->copy.answer, in->at, in->left);
		return;
	}
	r->retry_us = m->now.mono_us + TICK_US;
	if (refusal == REFUSAL_GAP)
		rollback_copy_reset(&r->copy);
	else if (refusal >= REFUSAL_MALFORMED)
		r->failure = "it is corrupt";
	else
		events_log(m, true, "returning to the last cut is paused and will be retried: %s",
			   refusal_text(refusal));
}

/* Returns true if it has chosen a partition to load. */
static bool choose_partition(struct mesh *m, struct rollback *r)
{
	const struct partset changed = restore_find_changed(m);
	if (!partset_includes(&r->saved, &changed)) {
		r->failure = "it lacks a partition that has changed";
		return false;
	}
	PARTSET_EACH (p, &changed) {
		if (stored_get(&m->partition[p].applied)->count == 0)
			continue;
		room_vacate(m, p);
		r->retry_us = m->now.mono_us + TICK_US; /* the worker may refuse */
	}
	r->is_restored = partset_is_empty(&changed);
	if (r->is_restored || m->causal->gate.has_unanswered_flush)
		return false;
	r->copy.is_active = true;
	r->copy.partition = partset_next(&changed, 0);
	r->copy.offset = r->begin[r->copy.partition];
	return true;
}

void restore_step(struct mesh *m)
{
	struct causal *c = m->causal;
	struct rollback *r = &c->rollback;
	BH_ASSERT(!m->consensus->log.replacement.is_planned);
	/* Each of the first three is settled by a round, which also reports the vectors. */
	if (c->pending.needs_reset || !c->gate.is_closed || c->gate.has_unanswered_flush ||
	    m->now.mono_us < r->retry_us || (!r->copy.is_active && !choose_partition(m, r)))
		return;
	struct worker_channel *channel = m->partition[r->copy.partition].channel;
	if (r->copy.answer.len > 0) {
		channel_put(channel, WORKER_STATE_PUT, slice_of_buf(&r->copy.answer));
		c->gate.has_unanswered_flush = true;
		rollback_copy_reset(&r->copy);
		return;
	}
	struct slice piece;
	r->copy.next = r->copy.offset;
	const enum record_result result = records_read(&r->file, &r->copy.next, &piece);
	if (result == RECORD_MISSING)
		r->failure = "it is corrupt";
	if (result != RECORD_READ)
		return;
	channel_put(channel, WORKER_COPY_PUT, piece);
	r->copy.awaits_worker = true;
}
