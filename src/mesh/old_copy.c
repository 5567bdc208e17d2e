/* A node that has no room for a partition twice drops its old copy before the state sync (ADR 84).
 * It then continues like a node that has lost the partition in a crash.
 *
 *   1. It waits until the source has its writes so far, and until no other replica goes first.
 *   2. It withdraws: it refuses clients, gives up being primary, and saves the partition's number
 *      in the member table, so that a restart does not make it serve.
 *   3. The source confirms that it has all writes of the old copy on disk, and at least one more.
 *      So nodes never drop a write on each other's word.
 *   4. The worker drops the copy.
 *
 * Invariant: no client is admitted from step 2 until the partition has caught up. A write that no
 * peer has is never dropped: replication pauses instead.
 */
#include "old_copy.h"

#include "catch_up.h"
#include "membership/members.h"
#include "membership/reach.h"
#include "placement/ownership.h"
#include "placement/release.h"
#include "primary/election.h"
#include "sync/causal/rounds.h"
#include "sync/copy.h"
#include "sync/repair.h"
#include "sync/report.h"
#include "transport/durable.h"
#include "util/containers.h"
#include "util/events.h"

enum {
	WAIT_US = 10 * 1000 * 1000,        /* for the source, or for a peer that is paused */
	QUEUED_MAX_US = 600 * 1000 * 1000, /* for a peer that is copying */
	NOTICE_US = 1500 * 1000, /* for a peer that lags to stop announcing that it is ready */
	DRAIN_US = 500 * 1000,   /* for the commands that were admitted before step 2 */
};

static bool is_ahead(const struct stored_vector *theirs, const struct stored_vector *ours)
{
	return stored_includes(theirs, ours) && !stored_includes(ours, theirs);
}

/* ---- one replica at a time ---- */

static bool has_no_copy(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return stored_get(&l->report.latest[p])->count == 0 &&
	       stored_get(&m->partition[p].applied)->count > 0;
}

/* Returns true if the peer is incomplete, or lacks the same writes and has the lower id. */
static bool goes_first(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (!reach_hears(m, l) || !partset_has(&l->ownership.wants, p))
		return false;
	for (unsigned q = 0; q < BH_PARTITIONS; q++) {
		if ((q == p || m->ownership.factor == 0) && has_no_copy(m, l, q))
			return true;
	}
	return l->peer->node_id < m->self.node_id &&
	       !stored_includes(&l->report.latest[p], &m->partition[p].repair.goal);
}

static bool is_incomplete(const struct mesh *m)
{
	PARTSET_EACH (p, &m->members.table.dropped) {
		if (!m->partition[p].repair.room.is_intact)
			return true;
	}
	return false;
}

/* A peer reconnects after its drop, so one that has just left may be incomplete too. */
static bool must_queue(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	const uint64_t waited_us = r->room.queued_us != 0 ? elapsed_us(m, r->room.queued_us) : 0;
	if (waited_us > QUEUED_MAX_US || (m->ownership.factor == 0 && is_incomplete(m)))
		return false;
	for (const struct peer *peer = m->peer; peer < m->peer + MESH_PEERS_MAX; peer++) {
		const struct peer_link *l = peer->link;
		if (peer->node_id == 0 || l == r->source)
			continue;
		if (l == NULL &&
		    elapsed_us(m, max_u64(peer->contact.mono_us, m->created_us)) < PEER_DOWN_US)
			return true;
		if (goes_first(m, l, p) &&
		    (l->report.refusal == REFUSAL_NONE || waited_us < WAIT_US))
			return true;
	}
	return false;
}

/* ---- the steps ---- */

static bool may_withdraw(const struct mesh *m, unsigned p)
{
	const struct repair *r = &m->partition[p].repair;
	if (is_primary(m, p) && (elapsed_us(m, r->since_us) < NOTICE_US ||
				 !election_is_ready(m, p, r->source->peer->node_id)))
		return false;
	return stored_includes(&r->source->report.latest[p], &r->room.safe);
}

/* A node that has withdrawn but still has its copy serves again, and queues in its next attempt. */
static void queue(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	r->since_us = m->now.mono_us;
	if (r->room.queued_us == 0)
		r->room.queued_us = m->now.mono_us;
	if (r->room.is_intact && elapsed_us(m, r->room.withdrawn_us) > WAIT_US)
		repair_cancel(m, p);
}

static void withdraw(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	r->since_us = r->room.withdrawn_us = m->now.mono_us;
	r->room.is_intact = !partset_has(&m->members.table.dropped, p);
	partset_add(&m->members.table.dropped, p);
	m->members.version++;
	catch_up_restart(m);
	if (m->ownership.state[p] == COPY_SERVING)
		ownership_set(m, p, COPY_RETURNING);
	events_log(m, false, "refusing clients to make room for a state sync of partition %u", p);
}

/* Without a factor the whole node refuses clients, so it hands over all its partitions. */
static bool has_withdrawn(const struct mesh *m, unsigned p)
{
	const bool leads = m->ownership.factor != 0
				   ? is_primary(m, p)
				   : m->primary.is_on && !partset_is_empty(&m->primary.named);
	return !leads && members_are_saved(m) &&
	       elapsed_us(m, m->partition[p].repair.room.withdrawn_us) >= DRAIN_US;
}

static void drop_when_safe(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	struct old_copy *room = &part->repair.room;
	struct peer_link *l = part->repair.source;
	if (room->request == 0 || !is_ahead(&room->safe, &part->fed)) {
		stored_set(&room->safe, stored_get(&l->report.latest[p]));
		room->request = is_ahead(&room->safe, &part->fed) ? durable_ask(l) : 0;
		return;
	}
	if (l->durable.confirmed < room->request || !has_withdrawn(m, p))
		return;
	report_withdraw_watermarks(m, part->channel);
	release_send_drop(m, p, stored_get(&room->safe));
	if (room->is_intact || stored_get(&room->held)->count > 0)
		stored_join(&room->held, stored_get(&part->fed));
	room->is_dropping = true;
	room->is_intact = false;
}

static void advance(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	struct repair *r = &part->repair;
	const struct peer_link *l = r->source;
	if (partset_has(&l->transfer.wanted, p) && l->report.refusal == REFUSAL_NONE)
		r->since_us = m->now.mono_us; /* it is copying this node's writes */
	if (!copy_may_drop_old(m, p) || stored_includes(&part->fed, &l->report.latest[p])) {
		repair_cancel(m, p);
	} else if (elapsed_us(m, r->since_us) > WAIT_US) {
		events_log(m, true,
			   "partition %u may not fit in memory twice, but its old copy is kept: "
			   "node %u has not confirmed all its writes",
			   p, l->peer->node_id);
		r->room.has_failed = true;
		repair_cancel(m, p);
	} else if (r->room.withdrawn_us == 0 && !may_withdraw(m, p)) {
		return;
	} else if (must_queue(m, p)) {
		queue(m, p);
	} else if (r->room.withdrawn_us == 0) {
		withdraw(m, p);
	} else {
		drop_when_safe(m, p);
	}
}

/* Ends the withdrawal if the copy is back, or was not dropped after all. */
static void review_dropped(struct mesh *m, unsigned p)
{
	struct repair *r = &m->partition[p].repair;
	if (repair_makes_room(r) || r->room.is_dropping || !m->partition[p].channel->is_ready)
		return;
	r->room.withdrawn_us = 0;
	if (!r->room.is_intact && !has_caught_up(m, p))
		return;
	r->room.is_intact = false;
	stored_free(&r->room.held);
	partset_remove(&m->members.table.dropped, p);
	m->members.version++;
}

void old_copy_step(struct mesh *m)
{
	PARTSET_EACH (p, &m->repairing) {
		const struct repair *r = &m->partition[p].repair;
		if (repair_makes_room(r) && !r->room.is_dropping)
			advance(m, p);
	}
	PARTSET_EACH (p, &m->members.table.dropped)
		review_dropped(m, p);
}

bool old_copy_on_dropped(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	struct wire fields = *in;
	unsigned p = wire_u8(&fields);
	bool is_dropped = wire_u8(&fields) != 0;
	uint64_t position = wire_u64(&fields);
	struct repair *r = &m->partition[p].repair;
	if (fields.is_bad || m->partition[p].channel != channel || !r->room.is_dropping)
		return false;
	*in = fields;
	r->room.is_dropping = false;
	r->room.request = 0;
	if (!is_dropped)
		return true;
	events_log(m, true,
		   "partition %u does not fit in memory twice: dropped its old copy, and clients "
		   "wait until a peer has sent the new one",
		   p);
	r->room.dropped_us = m->now.mono_us;
	repair_cancel(m, p);
	repair_resume(m, p);
	causal_abandon_round(m);
	release_forget(m, p, position);
	if (m->ownership.state[p] != COPY_NONE && m->ownership.state[p] != COPY_DROPPING)
		ownership_set(m, p, COPY_INCOMING);
	catch_up_after_loss(m, channel->shard, "dropped an old copy");
	mesh_note_loading(m);
	return true;
}
