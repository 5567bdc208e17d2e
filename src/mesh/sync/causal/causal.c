/* Starts a round (sync/rounds.c) whenever causal mode has something to merge, a cut to make or a
 * gate to move, and passes on the cut that it yields.
 */
#include "sync/causal/causal.h"

#include "bulkhead/base/mem.h"
#include "sync/sync.h"
#include "sync/prefix/prefix.h"
#include "util/containers.h"

/* A round wakes every worker twice and sends a cut to every peer, so rounds are spaced. */
enum { ROUND_MIN_US = 4000, US_PER_LINK = 250, US_PER_ITEM = 64, ROUND_MAX_US = 12000 };
/* In strong mode replies wait, so the next cut follows the last one's commit, or this long after
 * its start. */
enum { UNCOMMITTED_US = 1000 };

void causal_create(struct mesh *m, const struct mesh_config *config)
{
	if (!config->is_causal && !config->is_strong)
		return;
	m->causal = mem_calloc(1, sizeof(*m->causal));
	struct pending *pending = &m->causal->pending;
	pending->needs_reset = true;
	pending->limit = config->pending_bytes != 0 ? config->pending_bytes
						    : memory_share(m, POOL_CAUSAL_PENDING);
}

void causal_abandon_round(struct mesh *m)
{
	rounds_abandon(&m->round, m->now.mono_us);
	causal_note_refusal(m);
}

void causal_note_refusal(struct mesh *m)
{
	if (m->causal == NULL)
		return;
	m->causal->pending.needs_reset = true;
	redo_discard(&m->redo);
}

void causal_note_vector(struct mesh *m, unsigned p)
{
	if (m->causal != NULL)
		partset_add(&m->causal->own.stale, p);
}

bool causal_has_leftovers(const struct mesh *m)
{
	return m->causal != NULL && m->causal->pending.needs_reset;
}

bool causal_is_stalled(const struct mesh *m)
{
	return m->causal != NULL && m->round.stage != ROUND_IDLE &&
	       m->now.mono_us > m->round.begun_us + stall_limit_us(m);
}

/* ---- the end of a round ---- */

static void complete(struct mesh *m)
{
	struct causal *c = m->causal;
	bool is_inconsistent = gate_is_inconsistent(m);
	bool is_cut = m->consensus == NULL || log_end_round(m);
	for (unsigned i = 0; i < m->links && is_cut; i++)
		cuts_send(m, m->link[i], is_inconsistent);
	c->own.changed = (struct partset){ 0 };
	gate_note_round(m);
	if (c->pending.needs_reset)
		pending_reset(m);
}

void causal_on_shard_cut(struct mesh *m, struct worker_channel *channel, uint64_t number,
			 uint64_t position)
{
	struct own_cut *own = &m->causal->own;
	if (!rounds_note_answer(&m->round, channel->shard, number))
		return;
	PARTSET_RANGE (p, &own->stale, channel->first, channel->end) {
		stored_set(&own->cut[p], stored_get(&m->partition[p].applied));
		partset_remove(&own->stale, p);
		partset_add(&own->changed, p);
	}
	own->position[channel->shard] = position;
	if (m->round.stage == ROUND_IDLE)
		complete(m);
}

/* Without running writes, the ends of the backlogs are a cut. The crashed shard may have merged a
 * round that it never reported, so its writes may depend on anything that was safe. This node may
 * never merge the rest of that, and a peer would wait for it for as long as the link lasts. */
bool causal_send_final_cut(struct mesh *m)
{
	struct causal *c = m->causal;
	struct own_cut *own = &c->own;
	if (m->round.stage != ROUND_ABANDONED || !c->gate.has_looked ||
	    c->gate.state != MESH_GATE_OPEN || gate_is_inconsistent(m))
		return false;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *fed = stored_get(&m->partition[p].fed);
		stored_join(&own->cut[p], stored_get(&m->partition[p].applied));
		stored_join(&own->cut[p], stored_get(&m->held.safe.of[p]));
		for (const struct span *s = fed->span; s < fed->span + fed->count; s++) {
			if (span_covers(s, m->partition[p].own_last))
				stored_add(&own->cut[p], s);
		}
	}
	own->stale = own->changed = partset_all();
	for (unsigned i = 0; i < m->self.shards; i++)
		own->position[i] = m->channel[i].scanned;
	for (unsigned i = 0; i < m->links; i++)
		cuts_send(m, m->link[i], false);
	return true;
}

/* ---- the start of a round ---- */

static bool has_new_records(const struct mesh *m)
{
	bool makes_cuts = m->consensus != NULL ? m->consensus->log.is_leading : m->links > 0;
	for (unsigned i = 0; i < m->self.shards && makes_cuts; i++) {
		if (m->channel[i].committed > m->causal->own.position[i])
			return true;
	}
	return false;
}

static bool is_wanted(const struct mesh *m)
{
	const struct causal *c = m->causal;
	bool is_cut_due = m->consensus != NULL ? log_wants_round(m)
					       : m->links > 0 && !partset_is_empty(&c->own.stale);
	for (unsigned i = 0; i < m->links; i++)
		is_cut_due |= cuts_are_due(m, m->link[i]);
	return is_cut_due || c->pending.needs_reset || pending_is_ready(m) || gate_wants_round(m) ||
	       has_new_records(m);
}

static void start(struct mesh *m)
{
	struct causal *c = m->causal;
	struct round *round = &m->round;
	struct own_cut *own = &c->own;
	const bool merges = pending_is_ready(m);
	rounds_begin(round, all_shards(m), m->now.mono_us);
	own->closes = gate_closes(m);
	const struct cut_log *log = m->consensus != NULL ? &m->consensus->log : NULL;
	if (log != NULL)
		log_begin_round(m);
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct round_head head = {
			.verifies = c->gate.recoveries[i],
			.closes = own->closes && !(c->gate.spared >> i & 1),
			.cut = log != NULL ? log->round_cut : (struct cut_id){ 0 },
			.leads = log != NULL ? log->round_leads : 0,
		};
		struct buf *fields = rounds_open_message(round, &m->channel[i], head);
		round->items += merges ? held_take(&m->held, &m->channel[i], true, fields) : 0;
		if (log != NULL)
			library_set_stage(m, fields);
		rounds_send_message(&m->channel[i]);
	}
	m->held.has_news &= !merges;
	c->pending.is_full = m->held.bytes > c->pending.limit;
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->cuts->answering = m->link[i]->cuts->asked;
	own->due_us = m->now.mono_us + (uint64_t)m->links * US_PER_LINK +
		      num_min(ROUND_MIN_US + round->items * US_PER_ITEM, ROUND_MAX_US);
}

static uint64_t next_round_us(const struct mesh *m)
{
	const struct round *round = &m->round;
	if (m->consensus == NULL)
		return m->causal->own.due_us;
	const struct cut_log *log = &m->consensus->log;
	return log->is_leading && log->committed < log->held ? round->begun_us + UNCOMMITTED_US : 0;
}

/* A shard that takes no more items must not wait for the pause to end. */
static bool is_due(struct mesh *m)
{
	uint64_t due_us = num_max(next_round_us(m), m->now.mono_us);
	for (unsigned i = 0; i < m->self.shards && pending_is_ready(m); i++) {
		if (m->channel[i].deferred_bytes >= WINDOW_BYTES)
			return true;
	}
	if (due_us > m->now.mono_us)
		wake_in(m, due_us - m->now.mono_us);
	return due_us == m->now.mono_us;
}

bool causal_awaits_writes(struct mesh *m)
{
	return m->consensus->log.is_leading && m->round.stage == ROUND_IDLE && is_due(m);
}

static void plan_catching_up(struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	replace_plan(m);
	if (!log->replacement.is_planned)
		return;
	/* Reports list only changes, so they do not show what was dropped or rolled back. */
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!partset_has(&log->source->report.behind, p))
			report_restart(m, log->source, p);
	}
}

static bool has_exactly_a_cut(const struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!stored_includes(&m->held.safe.of[p], &m->partition[p].fed))
			return false;
	}
	return m->consensus->log.reached != 0 && replace_is_fed(m);
}

/* Strong mode: decides when a replica's writes go to the redo file, and where that segment ends. */
static void review_overflow(struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	if (m->causal->pending.needs_reset)
		return;
	if (pending_overflows(m))
		(void)intake_prepare_copy(m);
	if (m->redo.is_open && has_exactly_a_cut(m))
		(void)redo_seal(m, (struct cut_id){ log->term, log->reached },
				slice_of_buf(&m->causal->libraries.reached));
}

void causal_step(struct mesh *m)
{
	struct causal *c = m->causal;
	if (c == NULL)
		return;
	for (unsigned i = 0; i < m->links; i++)
		cuts_step(m, m->link[i]);
	pending_review_states(m);
	(void)rounds_settle(m);
	if (m->round.stage == ROUND_IDLE) {
		if (m->consensus != NULL)
			review_overflow(m);
		gate_step(m);
		if (m->consensus != NULL && !m->consensus->log.replacement.is_planned)
			plan_catching_up(m);
		if (is_wanted(m) && is_due(m))
			start(m);
	}
	pending_limit_feeding(m);
}
