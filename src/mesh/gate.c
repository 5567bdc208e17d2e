/* Keeps clients out while the shards hold writes whose dependencies they may lack: after a recovery
 * from files, and while more is merged than can wait for a cut.
 *
 * Those writes are the debt. It is paid once reached cuts include it. Some writes are in no peer's
 * cut: this node's unsent ones, and those of a peer whose own gate is closed. A survey covers them:
 * it asks every member for a new cut, torn or not, and waits until this node has all of it.
 *
 * When neither makes progress for consistency-wait, the gate opens and the debt stays.
 */
#include <inttypes.h>

#include "causal.h"

static void close_gate(struct mesh *m, const char *cause)
{
	struct gate *gate = &m->causal->gate;
	if (gate->state == MESH_GATE_CLOSED)
		return;
	gate->state = MESH_GATE_CLOSED;
	gate->progress_us = m->now.mono_us;
	status_log(m, false, "clients wait until this node is causally consistent: %s", cause);
}

void gate_owe(struct mesh *m, unsigned p, const struct vector *v)
{
	struct gate *gate = &m->causal->gate;
	if (FAULT_BREAKS("causal.debt"))
		return;
	vectors_join(&gate->debt, p, v);
	gate->is_surveying = false;
}

static bool has_new_tear(const struct mesh *m, unsigned shard)
{
	const struct gate_words *words = &m->port[shard].page->gate;
	uint64_t tears = load_acquire(&words->tears);
	return tears != load_acquire(&words->mended) && tears != m->causal->gate.tears[shard];
}

/* A closed gate may also be the work of an earlier gossip process, whose debt is unknown. */
static void look_for_tears(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct gate_words *words = &m->port[i].page->gate;
		if (!has_new_tear(m, i) && (gate->has_looked || !load_acquire(&words->is_closed)))
			continue;
		gate->tears[i] = load_acquire(&words->tears);
		gate->owes_all = true;
		gate->is_surveying = false;
		close_gate(m, "a shard was recovered from files, or did not finish catching up");
	}
	gate->has_looked = true;
}

bool gate_is_torn(const struct mesh *m)
{
	bool is_torn = m->causal->round.closes;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_torn |= has_new_tear(m, i);
	return is_torn;
}

void gate_note_round(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	gate->is_closed = m->causal->round.closes;
	gate->has_unanswered_flush = false;
	for (unsigned p = 0; p < BH_PARTITIONS && gate->owes_all; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		if (v->count > 0)
			gate_owe(m, p, v);
	}
	gate->owes_all = false;
	if (!gate->is_paid)
		return;
	vectors_free(&gate->debt);
	gate->is_paid = gate->is_surveying = false;
	gate->state = MESH_GATE_OPEN;
	status_log(m, false, "this node has caught up and serves clients");
}

static bool has_answered(const struct mesh *m, const struct link *l)
{
	return m->causal->gate.is_surveying && l->cuts->reached >= l->cuts->survey;
}

/* Returns true if the survey is complete. Without the absent members, once it has timed out. */
static bool survey(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	if (!gate->is_surveying && m->now.mono_us >= gate->survey_us) {
		gate->is_surveying = true;
		gate->survey_us = m->now.mono_us + TICK_US;
		for (unsigned i = 0; i < m->links; i++)
			m->link[i]->cuts->survey = ++m->link[i]->cuts->ask;
		wake_in(m, 0);
	}
	for (unsigned i = 0; i < m->links; i++) {
		if (!has_answered(m, m->link[i]))
			return false;
	}
	return gate->is_surveying && (gate->state == MESH_GATE_FORCED || members_roster(m) != 0 ||
				      FAULT_BREAKS("causal.survey"));
}

static void time_out(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	PARTSET_EACH (p, &m->repairing) {
		if (partset_is_empty(&m->paused) && !has_answered(m, m->partition[p].repair.source))
			gate->progress_us = m->now.mono_us;
	}
	if (!gate_closes(m) || elapsed_us(m, gate->progress_us) <= m->consistency_wait_us)
		return;
	gate->state = MESH_GATE_FORCED;
	gate->timeouts++;
	status_log(m, true,
		   "serving clients although this node may lack writes that its data depends on: "
		   "%s, and consistency-wait (%" PRIu64 " s) has passed",
		   partset_is_empty(&m->paused) ? "a peer is unreachable or stalled"
						: "merging is paused",
		   m->consistency_wait_us / (1000 * 1000));
}

static bool must_flush(const struct mesh *m)
{
	const struct causal *c = m->causal;
	if (c->pending.bytes == 0 || c->pending.needs_reset)
		return false;
	if (c->pending.bytes > c->pending.limit && (c->pending.is_full || !pending_is_ready(c) ||
						    c->pending.bytes > SHARDPAGE_STAGING_BYTES))
		return true;
	if (c->gate.state == MESH_GATE_OPEN)
		return false;
	return c->gate.wants_flush || !partset_is_empty(&c->pending.states.used) ||
	       (c->gate.state == MESH_GATE_FORCED && !partset_is_empty(&m->paused));
}

static void flush(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	if (gate->state == MESH_GATE_OPEN && !partset_is_empty(&m->paused)) {
		m->causal->pending.needs_reset = true; /* they might be refused too */
		return;
	}
	if (gate->state == MESH_GATE_OPEN)
		close_gate(m, "more has arrived than it can hold back");
	if (gate->state == MESH_GATE_CLOSED && !gate->is_closed && !FAULT_BREAKS("causal.gate"))
		return;
	pending_flush(m);
	gate->has_unanswered_flush = true;
	if (partset_is_empty(&m->paused))
		gate->progress_us = m->now.mono_us;
}

static bool is_vouched_for(const struct causal *c)
{
	PARTSET_EACH (p, &c->gate.debt.used) {
		if (!stored_includes(&c->pending.safe.of[p], &c->gate.debt.of[p]))
			return false;
	}
	return true;
}

void gate_step(struct mesh *m)
{
	struct causal *c = m->causal;
	struct gate *gate = &c->gate;
	look_for_tears(m);
	bool flushes = must_flush(m);
	gate->wants_flush = gate->is_paid = false;
	if (flushes)
		flush(m);
	if (gate->state == MESH_GATE_OPEN)
		return;
	/* The debt must be known and merged, and the next round must bring all that is safe. */
	if (!flushes && !gate->owes_all && !gate->has_unanswered_flush && !c->pending.needs_reset)
		gate->is_paid = is_vouched_for(c) || survey(m);
	time_out(m);
}

bool gate_closes(const struct mesh *m)
{
	return m->causal->gate.state == MESH_GATE_CLOSED && !m->causal->gate.is_paid;
}

bool gate_wants_round(const struct mesh *m)
{
	const struct gate *gate = &m->causal->gate;
	return gate_closes(m) != gate->is_closed || gate->is_paid || gate->owes_all ||
	       gate->has_unanswered_flush;
}

void causal_describe(const struct mesh *m, struct mesh_status *status)
{
	if (m->causal == NULL)
		return;
	status->gate = m->causal->gate.state;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (shardpage_is_gated(m->port[i].page))
			status->gate = MESH_GATE_CLOSED;
	}
	status->gate_timeouts = m->causal->gate.timeouts;
	status->pending_bytes = m->causal->pending.bytes;
}
