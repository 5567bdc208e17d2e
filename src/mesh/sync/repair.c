/* Anti-entropy: decides which lagging partition is fetched from which peer, and how.
 *
 *   NONE → PULL → REPLAY → REPLAYED → NONE    from the backlog of each peer that is ahead, in turn
 *   NONE → STATE → NONE                       once none of those backlogs reaches
 *
 * A partition has one source at a time. Writes that are merely slow to arrive are not repaired,
 * since that would add load to an overloaded node.
 *
 * Invariant: a partition has a source exactly while it is in `repairing`. That source is a live
 * link, and this node wants the partition.
 */
#include "sync/sync.h"

#include "bulkhead/store/tx.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

enum {
	GRACE_US = 100 * 1000,
	STATES_IN_FLIGHT_MAX = 8,
	RETRY_MIN_US = 100 * 1000,
	RETRY_MAX_US = 2000 * 1000,
	RETRY_COSTLY_US = 30 * 1000 * 1000, /* each attempt makes a whole state */
	PAUSE_LAPSE_US = 2000 * 1000,
};

static void finish(struct mesh *m, unsigned p)
{
	m->partition[p].repair.stage = REPAIR_NONE;
	m->partition[p].repair.source = NULL;
	m->partition[p].repair.attempt = 0;
	m->partition[p].repair.replaces = m->partition[p].repair.is_for_file = false;
	partset_remove(&m->repairing, p);
}

void repair_cancel(struct mesh *m, unsigned p)
{
	m->partition[p].repair.turn += partset_has(&m->repairing, p);
	finish(m, p);
}

void repair_skip_backlogs(struct mesh *m, unsigned p)
{
	if (m->partition[p].repair.stage != REPAIR_STATE)
		repair_cancel(m, p);
	for (unsigned i = 0; i < m->links; i++) {
		if (partset_has(&m->link[i]->report.behind, p))
			partset_add(&m->link[i]->repair.needs_state, p);
	}
}

void repair_pause(struct mesh *m, unsigned p, enum refusal refusal, const struct vector *refused,
		  bool is_state)
{
	struct repair *r = &m->partition[p].repair;
	finish(m, p);
	if (m->now.mono_us >= r->retry_us) {
		/* In strong mode commits may wait for this. */
		bool is_costly =
			refusal == REFUSAL_TOO_LARGE ||
			(is_state && (refusal == REFUSAL_MEMORY || refusal == REFUSAL_DISK) &&
			 m->consensus == NULL);
		r->backoff_us = num_min(num_max(2 * r->backoff_us, RETRY_MIN_US),
					is_costly ? RETRY_COSTLY_US : RETRY_MAX_US);
		r->retry_us = m->now.mono_us + r->backoff_us;
		r->turn++;
		r->copy_node = 0;
	}
	r->refusal = refusal;
	r->has_outgrown = false;
	stored_join(&r->refused, refused);
	partset_add(&m->paused, p);
	events_log(m, true, "replication into shard %u is paused and will be retried: %s",
		   m->partition[p].channel->shard, refusal_text(refusal));
	/* A copy is far dearer than a delta, so a short lack of memory is waited out. */
	if (refusal != REFUSAL_MEMORY || r->backoff_us < RETRY_MAX_US)
		return;
	/* The writes that would free the memory may come after the refused one. */
	for (unsigned other = 0; other < BH_PARTITIONS && !is_state; other++) {
		if (prefix_follows(m, other) || m->consensus != NULL)
			repair_skip_backlogs(m, other);
	}
}

void repair_retry_now(struct mesh *m, unsigned p)
{
	m->partition[p].repair.retry_us = m->now.mono_us;
	m->partition[p].repair.backoff_us = 0;
}

enum refusal repair_refusal(const struct mesh *m, const struct peer_link *l)
{
	PARTSET_EACH (p, &m->paused) {
		if (partset_has(&l->report.behind, p))
			return m->partition[p].repair.refusal;
	}
	return m->loading.refusal;
}

static void resume(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	r->refusal = REFUSAL_NONE;
	r->retry_us = r->backoff_us = 0;
	stored_free(&r->refused);
	partset_remove(&m->paused, p);
	if (partset_is_empty(&m->paused)) {
		events_forget_warnings(m);
		events_log(m, false, "replication is no longer paused");
	}
}

static void clear_needs_state(struct peer_link *l, unsigned p)
{
	if (!partset_has(&l->repair.needs_state, p))
		return;
	partset_remove(&l->repair.needs_state, p);
	l->repair.synced = partset_is_empty(&l->repair.needs_state) ? 0 : l->repair.synced + 1;
}

void repair_note_first_report(struct peer_link *l)
{
	l->repair.catching_up = l->report.behind;
}

void repair_note_reached(struct peer_link *l, unsigned p)
{
	partset_remove(&l->repair.catching_up, p);
	if (!partset_has(&l->report.behind, p))
		partset_remove(&l->repair.got_state, p);
	clear_needs_state(l, p);
}

bool repair_is_catching_up(const struct mesh *m, const struct peer_link *l)
{
	PARTSET_EACH (p, &m->repairing) {
		if (m->partition[p].repair.source == l)
			return true;
	}
	return !l->report.has_arrived || !partset_is_empty(&l->repair.catching_up);
}

void repair_on_replay(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in)
{
	while (in->left > 0) {
		unsigned p = wire_u8(in);
		struct repair *r = &m->partition[p].repair;
		if (r->source != l)
			continue;
		if (type == PEER_REPLAY_BEGIN && r->stage == REPAIR_PULL) {
			/* The replay repeats these deltas, after those that they wait for. */
			inbox_discard(l, p);
			r->stage = REPAIR_REPLAY;
		} else if (type == PEER_REPLAY_END && r->stage == REPAIR_REPLAY) {
			r->stage = REPAIR_REPLAYED;
			m->is_repair_due = true;
		}
	}
}

/* Chunks and batches share a link evenly, so deltas that it can carry fit in the state's size. */
void repair_hold_deltas(struct mesh *m, unsigned p, uint64_t state_bytes)
{
	struct repair *r = &m->partition[p].repair;
	uint64_t extra_bytes = memory_share(m, POOL_SYNC_DELTAS);
	r->hold_bytes = num_max(r->hold_bytes, extra_bytes + state_bytes);
	partset_add(&m->holding, p);
}

void repair_release_deltas(struct mesh *m, unsigned p)
{
	m->partition[p].repair.hold_bytes = 0;
	partset_remove(&m->holding, p);
}

/* The extra room lasts while the state is being transferred or merged. */
static void review_hold(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	bool is_merging = !m->redo.is_open && stored_includes(&part->fed, &part->repair.goal) &&
			  !stored_includes(&part->applied, &part->repair.goal);
	if (!is_merging && part->repair.attempt == 0 && !spool_is_merging(m, p))
		repair_release_deltas(m, p);
}

void repair_note_filed_copy(struct mesh *m, struct peer_link *l, unsigned p, const struct vector *v)
{
	finish(m, p);
	repair_note_state(m, l, p);
	stored_set(&m->partition[p].fed, v);
	partset_remove(&m->divergence.partitions, p);
	replace_note_copy(m, p);
	if (prefix_follows(m, p))
		peer_cuts_add_copy(m, l, p, v);
	partset_add(&m->releasable, p);
}

void repair_note_state(struct mesh *m, struct peer_link *l, unsigned p)
{
	m->is_repair_due = true;
	l->peer->states_received++;
	m->partition[p].repair.copy_node = 0;
	if (partset_has(&l->report.behind, p))
		partset_add(&l->repair.got_state, p);
	for (unsigned i = 0; i < m->links; i++)
		clear_needs_state(m->link[i], p);
}

static void feed_state(struct mesh *m, struct peer_link *l, const struct vector *v,
		       struct buf *state)
{
	const unsigned p = (uint8_t)state->data[0];
	struct mesh_partition *part = &m->partition[p];
	if (prefix_follows(m, p))
		peer_cuts_add_copy(m, l, p, v);
	if (!causal_defer(m, WORKER_STATE_PUT, slice_of_buf(state)))
		channel_put_state(part->channel, state);
	part->channel->wants_poll = true;
	stored_join(&part->fed, v);
	partset_add(&m->releasable, p);
}

/* No round can hold it, and `fed` follows only when the worker has reported the new vector. */
static void feed_replacement(struct mesh *m, unsigned p, struct buf *state)
{
	struct mesh_partition *part = &m->partition[p];
	peer_cuts_note_repair(m);
	channel_put_state(part->channel, state);
	part->channel->wants_poll = true;
	part->repair.retry_us = m->now.mono_us + TICK_US;
}

/* A state that arrives after its request was given up is still used if there is room. Strong mode
 * takes only copies in pieces. */
bool repair_merge_state(struct mesh *m, struct peer_link *l, struct buf *state)
{
	struct wire in = wire_of(slice_of_buf(state));
	struct vector v;
	unsigned p = wire_u8(&in);
	if (!wire_vector(&in, &v))
		return false;
	struct mesh_partition *part = &m->partition[p];
	if (!partset_has(&m->ownership.wants, p) || m->consensus != NULL)
		return true;
	const bool is_awaited = part->repair.source == l && part->repair.stage == REPAIR_STATE;
	const bool replaces =
		is_awaited && part->repair.replaces && state_is_reference(slice_of_buf(state));
	if (is_awaited)
		finish(m, p);
	else if (!channel_has_room(part->channel, OUTPUT_BYTES_MAX))
		return true;
	/* It was asked for while this node was torn, and is at no cut with the other partitions. */
	if (prefix_holds(m, p) && (replaces || vector_includes(&v, stored_get(&part->fed))))
		return true;
	repair_note_state(m, l, p);
	if (replaces)
		feed_replacement(m, p, state);
	else if (!vector_includes(stored_get(&part->fed), &v) &&
		 !unawaited_blocks_vector(m, p, &v) && !terms_refuse_state(m, p, &v) &&
		 !divergence_has(&m->divergence, p))
		feed_state(m, l, &v, state);
	return true;
}

/* In causal mode, a primary's gate may stay closed until a node that has diverged has its copy. */
static bool is_responsive(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return elapsed_us(m, l->stream->received_us) < SILENCE_US &&
	       !report_shard(l, p)->is_stalled &&
	       (causal_is_source(m, l) || divergence_has(&m->divergence, p)) && !peer_is_torn(l, p);
}

/* Returns true if the link's target has writes that will not arrive by themselves. */
static bool is_overdue(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct target *target = &l->report.target[p];
	if (replace_is_due(m, p))
		return true;
	if (divergence_has(&m->divergence, p))
		return partset_has(&l->report.behind, p) && divergence_is_source(m, l, p);
	if (!partset_has(&l->report.behind, p) || elapsed_us(m, target->since_us) < GRACE_US ||
	    terms_differ(m, l, p))
		return false;
	if (terms_apply(m) && stored_includes(&m->partition[p].fed, &l->report.latest[p]))
		return false; /* the peer has dropped the target's writes, and will reconnect */
	const struct vector *fed = stored_get(&m->partition[p].fed), *v = causal_goal(m, l, p);
	bool is_missing = false;
	for (uint64_t i = 0; i < v->count; i++) {
		if (vector_covers_span(fed, &v->span[i]))
			continue;
		const struct peer_link *origin = link_of_node(m, span_node(&v->span[i]));
		uint64_t stamp_ms = tx_stamp_ms(v->span[i].last);
		/* pushed_ms follows the clock, so it says nothing after that was set back. */
		if (origin != NULL && is_responsive(m, origin, p) &&
		    report_shard(origin, p)->pushed_ms <= stamp_ms &&
		    stamp_ms <= m->now.wall_ms + CLOCK_SET_BACK_MS)
			return false;
		is_missing = true;
	}
	return is_missing;
}

/* Prefers a peer whose backlog has not been tried, then one that can continue a copy. */
static struct peer_link *choose_source(const struct mesh *m, unsigned p)
{
	struct peer_link *for_state = NULL;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[(m->partition[p].repair.turn + i) % m->links];
		if (!is_overdue(m, l, p) || !is_responsive(m, l, p) ||
		    (prefix_follows(m, p) && !peer_cuts_concern(m, l, p)) ||
		    !link_has_room(l, OUTPUT_BYTES_MAX))
			continue;
		if (!partset_has(&l->repair.needs_state, p))
			return l;
		if (for_state == NULL || l->peer->node_id == m->partition[p].repair.copy_node)
			for_state = l;
	}
	return for_state;
}

static void start(struct mesh *m, unsigned p, unsigned *states)
{
	const struct worker_channel *channel = m->partition[p].channel;
	struct repair *r = &m->partition[p].repair;
	if (r->stage != REPAIR_NONE || m->now.mono_us < r->retry_us || spool_is_merging(m, p) ||
	    integrity_blocks(m, p) || !channel_has_room(channel, OUTPUT_BYTES_MAX) ||
	    (channel->is_polling && elapsed_us(m, channel->polled_us) > 4 * TICK_US &&
	     !(prefix_holds(m, p) && m->round.stage == ROUND_IDLE)))
		return;
	if (m->members.table.rule_change.refuses_writes && !members_are_saved(m))
		return; /* moved keys must not arrive before the workers refuse writes */
	struct peer_link *l = choose_source(m, p);
	if (l == NULL || inbox_is_flowing(m, p))
		return;
	if (log_words_refusal(&channel->page->log) != 0) {
		/* The peer would send it all again for each refusal. */
		repair_pause(m, p, REFUSAL_DISK, causal_goal(m, l, p), false);
		return;
	}
	const bool replaces = replace_is_due(m, p) || divergence_has(&m->divergence, p);
	const bool is_converted = vector_is_plain(stored_get(&m->partition[p].fed)) &&
				  !vector_is_plain(causal_goal(m, l, p));
	if (!partset_has(&l->repair.needs_state, p) && !replaces && !is_converted &&
	    !terms_forbid_replay(m, l, p)) {
		partset_add(&l->repair.to_pull, p);
		r->stage = REPAIR_PULL;
	} else if (!replaces && unawaited_must_save(m, p)) {
		m->divergence.must_save_all = true;
		return;
	} else if (*states < STATES_IN_FLIGHT_MAX && copy_may_begin(m, l, p)) {
		if (*states == 0 && l->repair.synced == 0 && r->refusal == REFUSAL_NONE &&
		    !replaces && !is_converted)
			events_log(m, false,
				   "peer %s: state sync from node %u, whose backlog no longer "
				   "has the missing writes",
				   l->peer->address, l->peer->node_id);
		if (partset_has(&l->repair.got_state, p) && r->refusal == REFUSAL_NONE &&
		    !is_converted)
			events_set_error(m, &l->peer->error, l->stream,
					 "state sync repeats because writes outrun the backlog: "
					 "raise peer-backlog-size on that peer");
		++*states;
		m->next_repair = p + 1;
		r->source = l;
		copy_begin(m, p);
		repair_hold_deltas(m, p, 0);
		r->stage = REPAIR_STATE;
	} else {
		return;
	}
	r->source = l;
	if (partset_has(&l->report.behind, p))
		partset_add(&l->repair.catching_up, p);
	stored_set(&r->goal, causal_goal(m, l, p));
	partset_add(&m->repairing, p);
}

/* A pause also lapses if no peer offers the refused writes any more. With a gate it lapses anyway,
 * because an open gate flushes nothing during a pause, so a large retry would reach no worker. */
static void review_pause(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	bool has_lapsed = r->stage == REPAIR_NONE &&
			  m->now.mono_us > r->retry_us + PAUSE_LAPSE_US &&
			  (m->causal != NULL || choose_source(m, p) == NULL);
	bool is_merged = r->refusal != REFUSAL_OVERLAP && r->refusal != REFUSAL_EPOCHS &&
			 stored_includes(&m->partition[p].applied, &r->refused);
	if (has_lapsed || is_merged)
		resume(m, p);
}

/* Making an answer with a large element can itself stall the source, and would do so again. So each
 * comparison that is given up lets the next one wait four times as long. */
static void review_stalled_comparison(struct mesh *m, unsigned p)
{
	enum { STALLS_MAX = 3 };
	struct repair *r = &m->partition[p].repair;
	if (elapsed_us(m, r->source->transfer.chunk_us) < (uint64_t)SILENCE_US << 2 * r->stalls)
		return;
	r->stalls += r->stalls < STALLS_MAX;
	repair_cancel(m, p);
}

static bool compares_with_stalled_worker(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	return r->stage == REPAIR_STATE && r->attempt != 0 &&
	       (r->copy == REPAIR_AWAITS_ANSWER || r->copy == REPAIR_COMPARES) &&
	       report_shard(r->source, p)->is_stalled &&
	       elapsed_us(m, r->source->stream->received_us) < SILENCE_US;
}

static void review(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	if (compares_with_stalled_worker(m, p)) {
		review_stalled_comparison(m, p);
	} else if (r->stage != REPAIR_REPLAYED) {
		/* A state that has been made no longer depends on the source's worker. */
		bool is_arriving = r->stage == REPAIR_STATE &&
				   elapsed_us(m, r->source->transfer.chunk_us) < SILENCE_US;
		if (!is_arriving && !is_responsive(m, r->source, p))
			repair_cancel(m, p);
	} else if (stored_includes(&m->partition[p].fed, &r->goal)) {
		finish(m, p);
	} else if (!inbox_is_flowing(m, p)) {
		if (partset_has(&r->source->report.behind, p))
			partset_add(&r->source->repair.needs_state, p);
		finish(m, p);
	}
}

static void send_pull(const struct mesh *m, struct peer_link *l)
{
	if (partset_is_empty(&l->repair.to_pull))
		return;
	size_t begin = peer_begin(link_out(l), PEER_PULL);
	PARTSET_EACH (p, &l->repair.to_pull) {
		wire_put_u8(link_out(l), p);
		wire_put_vector(link_out(l), stored_get(&m->partition[p].fed));
	}
	wire_end_section(link_out(l), begin);
	l->repair.to_pull = (struct partset){ 0 };
}

void repair_step(struct mesh *m)
{
	unsigned states = 0;
	struct partset lagging = { 0 };
	m->is_repair_due = false;
	PARTSET_EACH (p, &m->intake.dropped) {
		if (m->partition[p].repair.stage != REPAIR_STATE)
			repair_cancel(m, p);
	}
	m->intake.dropped = (struct partset){ 0 };
	PARTSET_EACH (p, &m->paused)
		review_pause(m, p);
	PARTSET_EACH (p, &m->holding)
		review_hold(m, p);
	PARTSET_EACH (p, &m->repairing) {
		review(m, p);
		states += m->partition[p].repair.stage == REPAIR_STATE;
	}
	for (unsigned i = 0; i < m->links; i++)
		partset_join(&lagging, &m->link[i]->report.behind);
	if (m->consensus != NULL)
		partset_join(&lagging, &m->consensus->log.replacement.due);
	/* Goes round, so that a partition that keeps falling behind does not starve the rest. */
	unsigned first = m->next_repair;
	PARTSET_RANGE (p, &lagging, first, BH_PARTITIONS)
		start(m, p, &states);
	PARTSET_RANGE (p, &lagging, 0, first)
		start(m, p, &states);
	for (unsigned i = 0; i < m->links; i++)
		send_pull(m, m->link[i]);
}
