/* Strong mode: gives each round its place in the log. Every round of the primary is a new cut. A
 * replica takes writes from the primary alone, and names the cut that a round completes.
 *
 * Invariant: unless the gate is closed, the shards hold the cut in `cut`, and besides it only
 * writes that this node made as the primary of that term.
 */
#include "sync/causal/causal.h"

#include "bulkhead/crdt/delta.h"
#include "sync/prefix/prefix.h"

const struct queued_cut *cut_queue_first(const struct cut_queue *q)
{
	return q->count > 0 ? &q->cut[q->first] : NULL;
}

void cut_queue_pop(struct cut_queue *q)
{
	q->first = (q->first + 1) % CUT_QUEUE_MAX;
	q->count--;
}

static uint64_t *enqueue(struct cut_queue *q, uint64_t index)
{
	q->count += q->count < CUT_QUEUE_MAX;
	struct queued_cut *last = &q->cut[(q->first + q->count - 1) % CUT_QUEUE_MAX];
	last->index = index;
	return last->mark;
}

bool log_is_partial(const struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	bool is_partial = !log->is_known || log->is_torn ||
			  m->causal->gate.state != MESH_GATE_OPEN || m->loading.stage != LOAD_IDLE;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_partial |= shardpage_is_gated(m->channel[i].page);
	return is_partial;
}

static bool is_mergeable(const struct mesh *m)
{
	return m->consensus->log.reached != 0 && !m->causal->pending.needs_reset &&
	       !redo_is_in_use(m);
}

bool log_can_complete(const struct mesh *m)
{
	if (m->loading.stage != LOAD_IDLE)
		return m->loading.stage == LOAD_COMPLETE;
	if (m->consensus->log.accepts_torn)
		return true;
	for (unsigned p = 0; p < BH_PARTITIONS && is_mergeable(m); p++) {
		if (!stored_includes(&m->held.safe.of[p], &m->partition[p].applied))
			return false;
	}
	return is_mergeable(m);
}

bool log_wants_round(const struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	if (log->leads != log->led || (log->is_leading && log->wants_cut))
		return true;
	return log->reached > log->held && is_mergeable(m) &&
	       m->causal->gate.state == MESH_GATE_OPEN;
}

void log_begin_round(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	uint64_t index = 0;
	if (log->is_leading && !log_is_partial(m))
		index = ++log->made;
	else if (is_mergeable(m) && !m->causal->own.closes)
		index = log->reached;
	log->round_cut = (struct cut_id){ index != 0 ? log->term : 0, index };
	if (m->loading.stage == LOAD_COMPLETE && !m->causal->own.closes)
		log->round_cut = m->loading.segment.cut;
	log->round_leads = log->leads;
	log->wants_cut = false;
}

static void read_cut(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	struct cut_id lowest = m->channel[0].cut;
	bool differ = false;
	for (unsigned i = 1; i < m->self.shards; i++) {
		const struct cut_id cut = m->channel[i].cut;
		differ |= cut_precedes(cut, lowest) || cut_precedes(lowest, cut);
		lowest = cut_precedes(cut, lowest) ? cut : lowest;
	}
	log->is_torn |= differ && !log->accepts_torn && m->causal->gate.state == MESH_GATE_OPEN;
	m->consensus->is_due |=
		!log->is_known || log->held == 0 || log->is_torn || log->led != log->round_leads;
	log->cut = lowest;
	log->is_known = true;
	log->led = log->round_leads;
}

static void keep_base(struct mesh *m)
{
	struct buf *base = &m->consensus->log.base;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->causal->own.cut[p]);
		if (v->count == 0)
			continue;
		wire_put_u8(base, p);
		wire_put_vector(base, v);
	}
}

bool log_end_round(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	const struct cut_id cut = log->round_cut;
	read_cut(m);
	const bool is_held = cut.term != 0 && cut.term == log->term &&
			     !cut_precedes(log->cut, cut) && !log->is_torn;
	if (m->loading.stage == LOAD_COMPLETE && !m->causal->own.closes)
		load_note_logged(m);
	if (is_held)
		library_set_note_held(m);
	if (is_held) /* also for the same cut again: its messages may come in a later round */
		memcpy(enqueue(&log->uncommitted, cut.index), m->causal->own.position,
		       m->self.shards * sizeof(uint64_t));
	if (!is_held || cut.index == log->held)
		return false;
	if (log->is_leading && log->held == 0)
		keep_base(m);
	log->held = cut.index;
	log->accepts_torn = false;
	if (log->led != 0)
		log->fence_index = 0;
	else if (log->fence_index == 0)
		log->fence_index = cut.index;
	uint64_t *lsn = enqueue(&log->unsynced, cut.index);
	for (unsigned i = 0; i < m->self.shards; i++)
		lsn[i] = m->channel[i].cut_lsn;
	return log->is_leading;
}
