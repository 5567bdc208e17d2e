/* Lets a torn replica return to the data that it had when it was last whole (ADR 215,
 * tests/model/base.pml).
 *
 *   SCANNING → CLOSED ──a part cannot wait──▶ SAVING ◀──▶ RETIRING ──whole on disk──▶ CLOSED
 *                                               └──▶ RESTORING ──▲
 *
 * While the file is open, a partition gets a possible part only after its base is durable (loose.c,
 * base.c), and never in a round. The node acknowledges no later write to it, and is no source for a
 * peer.
 * Once the node is whole, parts wait until its member table says so. Then rounds resume.
 *
 * The node rolls back if it has a write that no whole peer has, since the rest of that transaction
 * may then be gone. Otherwise it gets the rest from such a peer.
 *
 * A torn node without bases is *stuck*. It too acknowledges nothing and is no source. It leads only
 * by force, and saves and drops the writes that a new primary lacks (sync/diverged/).
 *
 * Invariant: while the file is open, the bases and the other partitions have each transaction whole
 * or not at all. It is closed before the node leads.
 */
#include "sync/whole/undo.h"

#include "bulkhead/crdt/term.h"
#include "membership/members.h"
#include "membership/reach.h"
#include "sync/diverged/terms.h"
#include "sync/repair.h"
#include "sync/spool.h"
#include "sync/whole/base.h"
#include "sync/whole/parts.h"
#include "sync/whole/revertible.h"
#include "transport/channel.h"
#include "util/events.h"

enum {
	PATIENCE_US = SILENCE_US,           /* for a peer to report a write */
	RETIRE_US = STALL_US + SILENCE_US,  /* for which parts wait until the WAL is durable */
	RETIRE_PAUSE_US = 10 * 1000 * 1000, /* after that was in vain */
};

static void enter(struct mesh *m, enum undo_stage stage)
{
	base_cancel(m);
	m->undo.stage = stage;
	m->undo.lacks_disk = false;
	m->undo.since_us = m->undo.asked_us = m->now.mono_us;
	m->undo.excess_us = m->undo.equal_us = 0;
	wake_in(m, 0);
}

void undo_free(struct undo *u)
{
	PARTSET_EACH (p, &u->saved)
		stored_free(&u->base[p]);
	buf_free(&u->copy.answer);
	buf_free(&u->file.job.bytes);
}

/* The vectors have shrunk. Peers can never acknowledge an own write that is undone. */
static void note_rollback(struct mesh *m)
{
	PARTSET_EACH (p, &m->undo.saved) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		stored_set(&m->partition[p].fed, v);
		m->partition[p].own_last = 0;
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			if (span_node(s) == m->self.node_id)
				m->partition[p].own_last = s->last;
		}
		if (m->partition[p].own_last == 0)
			partset_remove(&m->written, p);
		m->undo.shard = m->partition[p].channel->shard;
	}
	m->undo.must_reconnect = true;
}

static void give_up(struct mesh *m, const char *cause)
{
	if (m->undo.stage == UNDO_NO_FILE || m->undo.stage == UNDO_VOID)
		return;
	events_log(m, true, "this node cannot undo the parts of transactions that it has: %s",
		   cause);
	if (m->undo.stage == UNDO_RESTORING)
		note_rollback(m);
	enter(m, UNDO_VOID);
}

/* ---- saving ---- */

/* Returns true if no round with parts can be merged any more, except by a shard that is down. The
 * last one stays undecided for as long as a worker that has yet to stage it is frozen. */
static bool have_rounds_ended(const struct mesh *m)
{
	bool is_applied = true;
	if (m->group.stage == GROUP_IN_ROUND || !m->group.has_open_round)
		return m->group.stage != GROUP_IN_ROUND;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		const bool is_staged = load_acquire(&channel->page->round.staged) >= m->group.round;
		if (!channel->is_ready && !is_staged)
			return true;
		is_applied &=
			is_staged && !(channel->is_ready && shardpage_is_in_round(channel->page));
	}
	return is_applied;
}

/* A base would bring back its part of a round that the WAL has lost. A shard whose disk has stalled
 * must not stop the others, though. */
static void await_wal(struct mesh *m, struct undo *u)
{
	bool is_durable = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!u->is_quiet)
			u->lsn[i] = m->channel[i].vectors_lsn;
		is_durable &= channel_durable_lsn(&m->channel[i]) >= u->lsn[i];
	}
	u->is_quiet = true;
	u->is_logged |= is_durable || elapsed_us(m, u->since_us) > STALL_US;
}

/* ---- rolling back ---- */

static bool is_running(const struct mesh *m, const struct peer_link *l)
{
	bool has_all_shards = reach_hears(m, l) && l->report.has_arrived;
	for (unsigned i = 0; i < l->stream->remote.shards; i++)
		has_all_shards &= !l->report.shard[i].is_stalled;
	return has_all_shards;
}

static bool is_whole(const struct mesh *m, const struct peer_link *l)
{
	return is_running(m, l) && !l->parts.may_undo && !l->parts.is_unknown &&
	       (l->parts.has_answered || !parts_apply(m));
}

/* Returns true if no whole peer has the writes, and they are not to be saved as unsent ones. A term
 * counts only if it came with a replacement, which no such peer could then complete. */
static bool is_excess(const struct mesh *m, unsigned p, const struct span *s)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if ((is_whole(m, l) && vector_covers_span(stored_get(&l->report.latest[p]), s)) ||
		    (terms_has_diverged(m, l, p) && !base_lacks(m, p, s)))
			return false;
	}
	return span_term(s) == 0 || base_is_replaced(m, p);
}

static bool find_excess(const struct mesh *m, unsigned *ret_partition, struct span *ret)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		for (const struct span *s = v->span; s < v->span + v->count; s++) {
			if (is_excess(m, p, s)) {
				*ret_partition = p;
				*ret = *s;
				return true;
			}
		}
	}
	return false;
}

static bool has_diverged_with_parts(const struct mesh *m, const struct peer_link *l)
{
	PARTSET_EACH (p, &m->undo.saved) {
		if (undo_precedes_replacement(m, p, stored_get(&l->report.latest[p])))
			return true;
	}
	return false;
}

/* A node that hears no whole peer waits for the primary, which most likely has the rest. */
static bool should_restore(struct mesh *m, struct undo *u)
{
	unsigned running = 1;
	bool has_primary = false,
	     has_witness = is_primary(m, 0) && m->members.table.primary[0].reason == REASON_FORCED;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (is_whole(m, l) && has_diverged_with_parts(m, l))
			return true;
		running += is_running(m, l);
		has_witness |= is_whole(m, l);
		has_primary |= reach_hears(m, l) && !partset_is_empty(&l->primary.stance.writing);
	}
	if (has_primary || !(has_witness || running >= members_count(m)))
		u->excess_us = 0;
	else if (u->excess_us == 0 || !is_excess(m, u->excess_partition, &u->excess))
		u->excess_us =
			find_excess(m, &u->excess_partition, &u->excess) ? m->now.mono_us : 0;
	return u->excess_us != 0 && elapsed_us(m, u->excess_us) > PATIENCE_US;
}

static void begin_restore(struct mesh *m)
{
	events_log(m, true,
		   "no member that this node hears has the rest of its transactions: it returns %u "
		   "partitions to the time when it was last whole",
		   partset_count(&m->undo.saved));
	enter(m, UNDO_RESTORING);
	PARTSET_EACH (p, &m->repairing)
		repair_cancel(m, p);
	spool_cancel(m);
	m->group.must_drop = true;
}

static void end_restore(struct mesh *m)
{
	events_log(m, false, "this node is whole again");
	note_rollback(m);
	parts_start_over(m);
	enter(m, UNDO_RETIRING);
}

bool undo_permits_leading(struct mesh *m)
{
	struct undo *u = &m->undo;
	if (u->stage == UNDO_SAVING && parts_are_torn(m)) {
		if (find_excess(m, &u->excess_partition, &u->excess))
			begin_restore(m);
		else
			parts_forgive(m); /* it has just what the whole peers have */
	}
	u->retire_us = 0;
	return !undo_is_open(m);
}

/* ---- without bases ---- */

static bool has_same_writes(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!stored_includes(&m->partition[p].applied, &l->report.latest[p]) ||
		    !stored_includes(&l->report.latest[p], &m->partition[p].fed))
			return false;
	}
	return true;
}

/* A node that has just the writes of a whole peer is whole. Shards report at different times, and
 * the peer may have become torn, so that has to last until the peer has answered again. */
static void compare_with_peers(struct mesh *m, struct undo *u)
{
	const struct peer_link *twin = NULL;
	for (unsigned i = 0; i < m->links && parts_are_stuck(m) && channels_have_reported(m); i++) {
		if (is_whole(m, m->link[i]) && has_same_writes(m, m->link[i]))
			twin = m->link[i];
	}
	if (twin == NULL || u->equal_us == 0) {
		u->equal_us = twin != NULL ? m->now.mono_us : 0;
		return;
	}
	const bool has_answered =
		!parts_apply(m) || (twin->parts.asked_us > u->equal_us && !twin->parts.is_asking);
	if (has_answered && elapsed_us(m, u->equal_us) > PATIENCE_US)
		parts_forgive(m);
}

/* ---- the steps ---- */

bool undo_on_answer(struct mesh *m, const struct worker_channel *channel, enum worker_message type,
		    struct wire *in)
{
	struct wire fields = *in;
	if (type == WORKER_PIECE)
		(void)wire_u64(&fields);
	const struct slice piece = { fields.at, fields.left };
	(void)wire_u8(&fields);
	if (m->causal != NULL || wire_varint(&fields) != ROLLBACK_ATTEMPT)
		return false;
	if (type == WORKER_PIECE)
		base_on_piece(m, channel, piece);
	else
		base_on_status(m, channel, &fields);
	(void)wire_take(in, in->left);
	return true;
}

void undo_close_channel(struct mesh *m, const struct worker_channel *channel)
{
	if (m->partition[m->undo.copy.partition].channel == channel)
		base_cancel(m);
	m->undo.unheeded &= ~(1ull << channel->shard);
}

static bool is_whole_on_disk(const struct mesh *m)
{
	return !parts_are_torn(m) && partset_is_empty(&m->loose.partitions) &&
	       partset_is_empty(&m->members.table.torn) && loose_is_recorded(m);
}

static void scan(struct mesh *m, struct undo *u)
{
	if (!base_scan(u))
		return;
	if (partset_is_empty(&m->members.table.torn)) {
		enter(m, UNDO_CLOSED);
	} else if (partset_is_empty(&u->saved) || u->file.error != 0) {
		give_up(m, "bulkhead.undo does not have them");
	} else {
		enter(m, UNDO_SAVING);
		u->is_used = true;
	}
}

static void save(struct mesh *m, struct undo *u, bool is_tick)
{
	if (u->is_quiet || have_rounds_ended(m)) {
		await_wal(m, u);
		base_save(m);
	}
	const bool is_wanted = !u->is_used && elapsed_us(m, u->wanted_us) <= 2 * TICK_US;
	if (!parts_are_torn(m) && m->group.bytes == 0 && !is_wanted &&
	    m->now.mono_us >= u->retire_us)
		enter(m, UNDO_RETIRING);
	else if (is_tick && channels_have_reported(m) && should_restore(m, u))
		begin_restore(m);
}

static void retire(struct mesh *m, struct undo *u)
{
	if (is_whole_on_disk(m)) {
		enter(m, UNDO_CLOSED);
	} else if (elapsed_us(m, u->since_us) > RETIRE_US) {
		enter(m, UNDO_SAVING);
		u->retire_us = m->now.mono_us + RETIRE_PAUSE_US;
	}
}

bool undo_step(struct mesh *m, bool is_tick)
{
	struct undo *u = &m->undo;
	if (u->failure != NULL)
		give_up(m, u->failure);
	u->failure = NULL;
	if (is_tick)
		compare_with_peers(m, u);
	if (u->stage == UNDO_NO_FILE || u->file.state != FILE_IDLE)
		return false;
	if (u->stage == UNDO_SCANNING)
		scan(m, u);
	else if (u->stage == UNDO_SAVING)
		save(m, u, is_tick);
	else if (u->stage == UNDO_RETIRING)
		retire(m, u);
	else if (u->stage == UNDO_RESTORING && base_restore(m))
		end_restore(m);
	else if (u->stage != UNDO_RESTORING && u->file.end != 0)
		base_clear(u);
	else if (u->stage == UNDO_VOID && is_whole_on_disk(m))
		enter(m, UNDO_CLOSED);
	const bool must_reconnect = u->must_reconnect;
	u->must_reconnect = false;
	return must_reconnect;
}
