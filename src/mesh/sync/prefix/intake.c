/* Decides when the writes that a replica holds go to its workers (state/prefix.h).
 *
 * They go into a round as soon as they form a cut. If more has to wait than fits in memory, or if a
 * partition needs a copy, all goes to the redo file instead. If no peer can send the rest of their
 * cut, they are dropped, and the replica stays at the cut that it has.
 *
 * So a shard that is busy or down holds up its replica once the primary has written to it. Letting
 * the other shards go on would show later writes without that one.
 *
 * Invariant: unless the node is torn, a write of its history reaches a worker only in a round or
 * from the redo file.
 */
#include "sync/prefix/prefix.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/file.h"
#include "bulkhead/store/gate.h"
#include "membership/membership.h"
#include "state/causal.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

void intake_open(struct mesh *m)
{
	m->integrity.state = m->members.table.data_state == DATA_WHOLE ? DATA_WHOLE : DATA_TORN;
	/* The last process may have left a round, whose writes the workers have yet to report. */
	for (unsigned i = 0; i < m->self.shards && m->causal == NULL; i++) {
		if (shardpage_is_in_round(m->channel[i].page))
			m->intake.in_round = partset_all();
	}
}

/* ---- holding ---- */

static bool can_start_round(const struct mesh *m)
{
	return m->round.stage == ROUND_IDLE && !redo_is_in_use(m) &&
	       m->integrity.state == DATA_WHOLE;
}

static bool is_full(const struct mesh *m)
{
	if (m->redo.is_open)
		return redo_is_behind(&m->redo);
	const uint64_t limit = memory_share(m, POOL_CAUSAL_PENDING);
	/* What only waits for a round must not overflow into the redo file. */
	return m->held.bytes > (m->round.stage == ROUND_IDLE ? limit : limit / 8);
}

/* Feeding stops while the items only wait for the workers or the disk. */
static void limit_feeding(struct mesh *m, struct worker_channel *channel)
{
	const bool stops = is_full(m);
	if (!stops && channel->deferred_bytes != 0)
		wake_in(m, 0);
	channel->deferred_bytes = stops ? WINDOW_BYTES : 0;
}

void intake_hold(struct mesh *m, unsigned type, struct slice item)
{
	struct worker_channel *channel = m->partition[item.ptr[0]].channel;
	if (m->redo.is_open)
		redo_add(&m->redo, type, item);
	else
		held_add(&m->held, channel->shard, type, item);
	if (m->causal == NULL || m->redo.is_open)
		limit_feeding(m, channel);
	else if (m->held.bytes > m->causal->pending.limit)
		channel->deferred_bytes = OUTPUT_BYTES_MAX;
}

/* The pieces are held too, so that the redo file has all of a large delta. */
bool intake_hold_delta(struct mesh *m, const struct delta *delta, struct slice bytes)
{
	struct large_delta *large = &m->intake.large[delta->partition];
	if (delta->form != DELTA_WHOLE && large->stamp != delta->span.last)
		*large = (struct large_delta){ .stamp = delta->span.last };
	if (delta->form == DELTA_STUB && large->received != delta->length)
		return false;
	if (delta->form != DELTA_PIECE) {
		large->received = 0;
		intake_hold(m, WORKER_DELTAS, bytes);
	} else if (delta->offset <= large->received &&
		   delta->offset + delta->ops.len > large->received) {
		large->received = delta->offset + delta->ops.len;
		intake_hold(m, HELD_PIECE, bytes);
	}
	return true;
}

/* A message follows the writes that were sent before it. */
bool intake_hold_message(struct mesh *m, struct slice message)
{
	if (m->causal != NULL || m->integrity.state == DATA_TORN ||
	    (!prefix_has_writes(m) && m->round.stage != ROUND_RUNNING &&
	     m->loading.stage == LOAD_IDLE))
		return false;
	intake_hold(m, WORKER_PUBLISH, message);
	return true;
}

bool intake_is_idle(const struct mesh *m)
{
	return m->causal != NULL || (!prefix_has_writes(m) && m->loading.stage == LOAD_IDLE &&
				     (m->round.stage == ROUND_IDLE || !prefix_applies(m)));
}

bool intake_has_any(const struct mesh *m, const struct partset *partitions)
{
	struct partset own = m->held.partitions;
	partset_join(&own, &m->intake.in_round);
	partset_join(&own, &m->redo.segment.goals.used);
	partset_join(&own, &m->loading.segment.goals.used);
	own = partset_common(own, partitions);
	PARTSET_EACH (p, partitions) {
		if (m->partition[p].repair.is_for_file)
			return true;
	}
	return m->causal == NULL && (!partset_is_empty(&own) || m->loading.stage == LOAD_SCANNING);
}

bool intake_is_busy(const struct mesh *m)
{
	return (m->causal == NULL && m->round.stage == ROUND_RUNNING) || redo_is_behind(&m->redo);
}

static const struct partset *held_partitions(const struct mesh *m)
{
	return m->redo.is_open ? &m->redo.segment.goals.used : &m->held.partitions;
}

/* ---- dropping ---- */

static void send_messages(const struct held *held, struct worker_channel *channel)
{
	for (struct wire in = wire_of(slice_of_buf(&held->items[channel->shard])); in.left > 0;) {
		const unsigned type = wire_u8(&in);
		const struct slice item = wire_bytes(&in);
		if (type == WORKER_PUBLISH && channel->is_ready)
			channel_put(channel, type, item);
	}
}

/* Repair fetches the writes again, if a peer still has them. */
static void drop(struct mesh *m)
{
	struct intake *in = &m->intake;
	struct partset partitions = m->redo.segment.goals.used;
	partset_join(&partitions, &m->held.partitions);
	partset_join(&partitions, &in->in_round);
	PARTSET_EACH (p, &partitions) {
		struct mesh_partition *part = &m->partition[p];
		stored_set(&part->fed, stored_get(&part->applied));
		part->channel->wants_poll = true;
	}
	partset_join(&in->dropped, &partitions);
	for (unsigned i = 0; i < m->self.shards; i++) {
		send_messages(&m->held, &m->channel[i]);
		held_clear(&m->held, &m->channel[i]);
	}
	redo_discard(&m->redo);
	peer_cuts_forget(m);
	memset(in->large, 0, sizeof(in->large));
	in->must_drop = false;
	in->unnamed_us = 0;
	m->is_repair_due = true;
}

static void start_over(struct mesh *m)
{
	if (m->consensus == NULL) {
		drop(m);
		return;
	}
	redo_discard(&m->redo);
	m->causal->pending.needs_reset = true;
}

static void tear(struct mesh *m)
{
	integrity_set(m, DATA_TORN);
	drop(m);
}

void intake_note_loss(struct mesh *m, unsigned p)
{
	if (m->consensus != NULL || m->integrity.state != DATA_WHOLE || !prefix_follows(m, p))
		return;
	integrity_set(m, DATA_TORN);
	m->intake.must_drop = true;
}

static bool has_data(const struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (stored_get(&m->partition[p].applied)->count > 0)
			return true;
	}
	return false;
}

bool intake_prepare_copy(struct mesh *m)
{
	if (m->redo.is_open)
		return true;
	if (m->integrity.state == DATA_TORN || m->round.stage == ROUND_ABANDONED)
		return false;
	const struct peer_link *primary = sizes_find_excess(m);
	if (primary != NULL) {
		PARTSET_EACH (p, &primary->report.behind)
			repair_pause(m, p, REFUSAL_MEMORY, peer_latest(primary, p), false);
		if (m->held.bytes > 0 && m->round.stage == ROUND_IDLE)
			start_over(m);
		return false;
	}
	if (m->consensus != NULL)
		return m->redo.has_file && !m->causal->pending.needs_reset && redo_open(m);
	if (m->redo.has_file && (has_data(m) || m->round.stage == ROUND_RUNNING))
		return redo_open(m);
	if (m->round.stage == ROUND_IDLE) {
		tear(m);
		m->members.table.was_empty = !has_data(m);
	}
	return false;
}

/* A long transfer is worth keeping while its source may reconnect, unless this node is to lead. */
static void review_sources(struct mesh *m)
{
	struct intake *in = &m->intake;
	const bool is_to_lead = !partset_includes(&m->primary.active, &m->primary.named);
	bool hears_peer = false;
	const bool is_empty = partset_is_empty(held_partitions(m));
	if (m->redo.is_open && is_empty ? redo_awaits_copy(m)
					: peer_cuts_can_complete(m, held_partitions(m))) {
		in->unnamed_us = 0;
		return;
	}
	for (unsigned i = 0; i < m->links; i++)
		hears_peer |= reach_hears(m, m->link[i]);
	if (in->unnamed_us == 0 || !hears_peer)
		in->unnamed_us = m->now.mono_us;
	in->must_drop |=
		!m->redo.is_open || is_to_lead || elapsed_us(m, in->unnamed_us) > SILENCE_US;
}

void intake_close_link(struct mesh *m, struct peer_link *l)
{
	if (prefix_follows_any(m))
		peer_cuts_reach(m, l);
	peer_cut_free(&l->cut);
	m->intake.has_orphans |= !intake_is_idle(m);
}

/* ---- rounds ---- */

/* A round that was declined stays staged on the other shards, where it prevents direct reads. */
static bool is_any_staged(const struct mesh *m)
{
	bool is_staged = false;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_staged |= shardpage_is_in_round(m->channel[i].page);
	return is_staged;
}

/* A shard closes its gate if it cannot apply a round for which it has voted. */
static bool has_any_failed(const struct mesh *m)
{
	bool has_failed = false;
	for (unsigned i = 0; i < m->self.shards; i++)
		has_failed |= gate_has(m->channel[i].page, GATE_ROUND);
	return has_failed;
}

/* It replaces a staged one and opens the gates. Its answers follow all that was sent before. */
static void start_empty_round(struct mesh *m)
{
	rounds_begin(&m->round, all_shards(m), m->now.mono_us);
	for (unsigned i = 0; i < m->self.shards; i++) {
		(void)rounds_open_message(&m->round, &m->channel[i], (struct round_head){ 0 });
		rounds_send_message(&m->channel[i]);
	}
}

static void start_round(struct mesh *m)
{
	struct held *held = &m->held;
	const bool is_complete = peer_cuts_are_complete(m, &held->partitions);
	uint64_t shards = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		shards |= (uint64_t)held_has_safe(held, i, is_complete) << i;
	held->has_news = false;
	const bool is_alone = __builtin_popcountll(shards) == 1;
	if (shards == 0)
		return;
	m->intake.in_round = held->partitions;
	rounds_begin(&m->round, is_alone ? shards : all_shards(m), m->now.mono_us);
	for (uint64_t left = m->round.unanswered; left != 0; left &= left - 1) {
		struct worker_channel *channel = &m->channel[__builtin_ctzll(left)];
		struct buf *fields =
			rounds_open_message(&m->round, channel,
					    (struct round_head){ .is_alone = is_alone });
		m->round.items += held_take(held, channel, is_complete, fields);
		rounds_send_message(channel);
	}
}

void intake_on_answer(struct mesh *m, unsigned shard, uint64_t round)
{
	if (!rounds_note_answer(&m->round, shard, round) || m->round.stage != ROUND_IDLE)
		return;
	m->intake.in_round = (struct partset){ 0 };
	if (m->integrity.is_mending && !m->members.table.was_empty)
		events_log(m, false, "this node's data is consistent again");
	if (m->integrity.is_mending)
		integrity_set(m, DATA_WHOLE);
}

/* The shards apply all of the round or none, but it is not known which. */
void intake_abandon_round(struct mesh *m)
{
	rounds_abandon(&m->round, m->now.mono_us);
	m->integrity.is_mending = false;
	drop(m);
}

void intake_note_refusal(struct mesh *m, unsigned p)
{
	if (partset_has(&m->intake.in_round, p) || m->integrity.is_mending)
		intake_abandon_round(m);
	m->intake.must_drop |=
		m->integrity.state == DATA_TORN || partset_has(held_partitions(m), p);
}

/* ---- a torn node ---- */

/* Later writes are held. If the workers refuse none of the earlier ones, the node is whole. */
static void mend(struct mesh *m)
{
	const struct partset all = integrity_unsound(m);
	if (m->round.stage != ROUND_IDLE || !partset_includes(&m->held.safe.used, &all) ||
	    spool_has_writes(m) || !peer_cuts_are_complete(m, &all))
		return;
	spool_cancel(m);
	start_empty_round(m);
	m->integrity.is_mending = true;
}

static void review_last_round(struct mesh *m)
{
	const bool has_settled = rounds_settle(m);
	const bool has_failed = m->round.stage != ROUND_RUNNING && has_any_failed(m);
	if (has_settled)
		m->intake.in_round = (struct partset){ 0 };
	if (has_failed && prefix_follows_any(m) && m->integrity.state == DATA_WHOLE) {
		events_log(m, true,
			   "a shard could not apply its part of the primary's writes; clients wait "
			   "until it has");
		tear(m);
	}
	if (m->round.stage == ROUND_IDLE && has_failed && integrity_is_recorded(m))
		start_empty_round(m);
	else if (has_settled && !has_failed && is_any_staged(m))
		start_empty_round(m);
}

/* ---- the steps ---- */

/* Only a follower keeps track of its peers' cuts. In cluster mode they have what each peer
 * leads. */
static void review_role(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		l->cut.must_ask |= m->primary.is_spread &&
				   !partset_equals(&l->cut.led, &l->primary.stance.writing);
		l->cut.led = l->primary.stance.writing;
	}
	if (m->intake.follows == prefix_follows_any(m))
		return;
	m->intake.follows = !m->intake.follows;
	peer_cuts_note_repair(m);
	if (!m->intake.follows)
		drop(m);
}

static void seal(struct mesh *m)
{
	if (m->round.stage != ROUND_IDLE || partset_is_empty(held_partitions(m)) ||
	    !peer_cuts_are_complete(m, held_partitions(m)))
		return;
	(void)redo_seal(m, (struct cut_id){ 0 }, (struct slice){ 0 });
}

static void note_write_error(struct mesh *m, int error)
{
	events_log(m, true,
		   "cannot write " REDO_FILE_NAME ": %s; this node keeps its data, and catches up "
		   "once a retry succeeds",
		   strerror(error));
	struct partset partitions = m->redo.segment.goals.used;
	partset_join(&partitions, &m->repairing);
	PARTSET_EACH (p, &partitions) {
		struct vector wanted;
		vector_copy(&wanted, stored_get(&m->partition[p].fed));
		(void)vector_join(&wanted, stored_get(&m->partition[p].repair.goal));
		repair_pause(m, p, REFUSAL_DISK, &wanted, true);
	}
	start_over(m);
}

/* What is safe goes first, so that a failed primary's last complete cuts are kept. */
static void advance(struct mesh *m)
{
	if (m->held.has_news && can_start_round(m) && m->held.bytes <= ROUND_BYTES_MAX)
		start_round(m);
	if (m->redo.is_open)
		seal(m);
	else if (m->round.stage == ROUND_IDLE &&
		 m->held.bytes > memory_share(m, POOL_CAUSAL_PENDING))
		(void)intake_prepare_copy(m);
}

static void step_rounds(struct mesh *m, bool is_tick)
{
	struct intake *in = &m->intake;
	review_role(m);
	review_last_round(m);
	if (in->must_drop && m->round.stage != ROUND_RUNNING)
		drop(m);
	peer_cuts_step(m);
	for (unsigned i = 0; i < m->links && in->follows; i++)
		peer_cuts_reach(m, m->link[i]);
	if (in->follows && m->integrity.state == DATA_TORN && !m->integrity.is_mending)
		mend(m);
	advance(m);
	if ((is_tick || in->has_orphans) && m->round.stage != ROUND_RUNNING && !m->redo.is_sealed)
		review_sources(m);
	if (in->must_drop && m->round.stage != ROUND_RUNNING)
		wake_in(m, 0);
}

void intake_step(struct mesh *m, bool is_tick)
{
	if (m->causal == NULL)
		step_rounds(m, is_tick);
	const int error = redo_step(m);
	if (error != 0)
		note_write_error(m, error);
	load_step(m);
	integrity_step(m);
	m->intake.has_orphans &= !intake_is_idle(m);
	for (unsigned i = 0; i < m->self.shards && m->causal == NULL; i++)
		limit_feeding(m, &m->channel[i]);
	BH_ASSERT(!m->redo.is_open || m->held.bytes == 0);
}
