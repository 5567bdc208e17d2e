/* Commits and leases. The primary's heartbeat carries its clock and the committed index. A replica
 * answers with the latest cut that it holds, and grants a lease by echoing the clock.
 *
 * A primary that does not hear a majority asks for no lease, so that the others are free to elect
 * (check-quorum). It keeps its term, and goes on if they return without having done so.
 *
 * Invariant: only cuts of the primary's own term are counted, and it has no lease before one of
 * them is committed. The lease ends before any of its grants does.
 */
#include "consensus/consensus.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

/* The committed index travels with the next cut, or alone after this time. */
enum { COMMIT_NOTICE_US = 2000 };

/* Advances `durable` to the latest cut that is synced in every shard's WAL. */
static void note_durable(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	for (const struct queued_cut *cut; (cut = cut_queue_first(&log->unsynced)) != NULL;) {
		for (unsigned i = 0; i < m->self.shards; i++) {
			if (channel_durable_lsn(&m->channel[i]) >= cut->mark[i] ||
			    FAULT_BREAKS("strong.durable"))
				continue;
			wake_in(m, BATCH_US);
			return;
		}
		log->durable = cut->index;
		cut_queue_pop(&log->unsynced);
	}
}

/* Returns the index up to which this node may be counted on: what a power failure leaves it. */
static uint64_t acknowledge(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct cut_id cut = { c->log.term, c->log.durable };
	if (cut.index != 0 && cut_precedes(c->acknowledged, cut))
		c->acknowledged = cut;
	return cut.index;
}

static void wake_workers(struct mesh *m, uint64_t shards)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if ((shards >> i & 1) && channel_has_room(&m->channel[i], OUTPUT_BYTES_MAX))
			channel_put(&m->channel[i], WORKER_COMMITTED, (struct slice){ 0 });
	}
}

/* Publishes the backlog positions of the committed cuts, for which the workers hold replies. */
static void release_replies(struct mesh *m)
{
	struct consensus *c = m->consensus;
	uint64_t shards = 0;
	for (const struct queued_cut *cut; (cut = cut_queue_first(&c->log.uncommitted)) != NULL &&
					   cut->index <= c->log.committed;) {
		for (unsigned i = 0; i < m->self.shards; i++) {
			shards |= (uint64_t)(cut->mark[i] > c->commit.position[i]) << i;
			c->commit.position[i] = num_max(c->commit.position[i], cut->mark[i]);
		}
		cut_queue_pop(&c->log.uncommitted);
	}
	wake_workers(m, shards);
}

/* ---- the primary ---- */

typedef uint64_t value_fn(const struct mesh *m, const struct peer *peer);

/* Returns the highest value that a majority of the voters has reached. */
static uint64_t majority_value(const struct mesh *m, uint64_t own, value_fn *value_of)
{
	const struct voters *v = &m->consensus->saved.voters;
	uint64_t sorted[VOTERS_ROOM] = { 0 };
	for (unsigned i = 0; i < v->count; i++) {
		const struct peer *peer = members_peer(m, v->id[i]);
		uint64_t value = peer != NULL ? value_of(m, peer) : 0;
		unsigned at = i;
		if (v->id[i] == m->self.node_id)
			value = own;
		for (; at > 0 && sorted[at - 1] < value; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = value;
	}
	return sorted[FAULT_BREAKS("strong.majority") ? 0 : voters_majority(v) - 1];
}

/* Returns true if the peer counts for commits and leases. One that has lost its votes may have
 * helped to elect a later primary. */
static bool counts(const struct peer_link *l)
{
	return l != NULL && l->consensus.election.recovery != RECOVERING_VOTES;
}

/* Returns Raft's match index. Until the peer has been sent this term's base, `accepted` is of an
 * earlier term. */
static uint64_t accepted_by(const struct mesh *m, const struct peer *peer)
{
	return counts(peer->link) && sends_writes_to(m, peer->link) ? peer->link->consensus.accepted
								    : 0;
}

static uint64_t granted_by(const struct mesh *m, const struct peer *peer)
{
	(void)m;
	return peer->consensus.granted_us;
}

/* A large write takes time on a slow link, and then to merge. A replica that lacks
 * earlier cuts as well may need any time, and does not count. */
static uint64_t progress_of(const struct mesh *m, const struct peer *peer)
{
	const struct cut_log *log = &m->consensus->log;
	const uint64_t accepted = accepted_by(m, peer);
	if (accepted == 0 || accepted < log->committed)
		return 0;
	if (accepted > log->committed || m->now.mono_us < peer->link->push.merging_us)
		return m->now.mono_us;
	return num_max(peer->link->transfer.stored_us, peer->link->flow.progress_us);
}

static uint64_t could_follow(const struct mesh *m, const struct peer *peer)
{
	const struct peer_link *l = election_state_link(m, peer->node_id);
	return counts(l) && l->consensus.election.term <= m->consensus->log.term;
}

static uint64_t users_held_by(const struct mesh *m, const struct peer *peer)
{
	(void)m;
	return peer->link != NULL ? peer->link->definition_acks.held.users : 0;
}

uint64_t mesh_users_committed(const struct mesh *m)
{
	if (m->consensus == NULL || m->consensus->saved.voters.count == 0)
		return UINT64_MAX;
	return majority_value(m, UINT64_MAX, users_held_by);
}

/* Opens the primary to clients. Its first commit proves that all of its data is committed. */
static void activate(struct mesh *m)
{
	struct consensus *c = m->consensus;
	struct primary *pr = &m->primary;
	/* A re-elected primary has undone no write, so its held replies remain valid. */
	if (c->commit.leadership == 0)
		c->commit.leadership = c->log.term;
	c->interval_until_us = 0;
	pr->active = pr->writable = partset_all();
	pr->unfenced = (struct partset){ 0 };
	pr->is_due = c->is_due = true;
	m->routing.is_current = false;
	events_log(m, false, "this node is the primary, in epoch %" PRIu64 " (%s)", c->log.term,
		   reason_text(leader_of(m, 0)->reason));
}

static void renew_lease(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const uint64_t now_us = m->now.mono_us, before_us = m->primary.lease_us;
	const uint64_t granted_us = majority_value(m, now_us, granted_by);
	const bool is_granted = granted_us != 0 && granted_us + GRANT_TRUSTED_US > now_us;
	/* A grant counts from when its heartbeat was sent, which is before the replica began to
	 * wait. LEASE_US stops the workers soon if gossip dies. */
	m->primary.lease_us = is_granted && c->log.committed != 0
				      ? num_min(granted_us + GRANT_TRUSTED_US, now_us + LEASE_US)
				      : 0;
	BH_ASSERT(m->primary.lease_us < granted_us + GRANT_US);
	if (is_granted)
		c->leased_us = now_us;
	/* Committed replies may have waited only for the lease. */
	if (m->primary.lease_us != 0 && before_us <= now_us) {
		wake_workers(m, UINT64_MAX);
		c->is_due = true;
	}
}

static void lead(struct mesh *m, bool is_tick)
{
	struct consensus *c = m->consensus;
	/* Only voters that carry this term supersede a former primary's unfinished change. */
	if (c->saved.voters.term != c->log.term)
		return;
	/* Check-quorum: grants to a primary that cannot hear them would only block an election. */
	if (is_tick || c->stamp == 0)
		c->stamp = majority_value(m, true, could_follow) ? m->now.mono_us : 0;
	const uint64_t index = majority_value(m, acknowledge(m), accepted_by);
	/* The voters have offered their users before their votes. */
	if (index > c->log.committed && (c->log.committed != 0 || !management_awaits_users(m))) {
		BH_ASSERT(index <= c->log.made);
		if (c->log.committed == 0)
			activate(m);
		c->log.committed = index;
		c->settled_us = c->committed_us = m->now.mono_us;
	}
	/* Commits count as stalled only while a cut waits and no majority makes progress. */
	if (c->log.committed == c->log.held) {
		c->settled_us = m->now.mono_us;
	} else if (is_tick) {
		const uint64_t own_us = acknowledge(m) > c->log.committed ? m->now.mono_us : 0;
		c->commit.progress_us =
			num_max(c->commit.progress_us, majority_value(m, own_us, progress_of));
		c->settled_us = num_max(c->settled_us, c->commit.progress_us);
	}
	renew_lease(m);
}

void commit_step(struct mesh *m, bool is_tick)
{
	struct cut_log *log = &m->consensus->log;
	note_durable(m);
	if (m->consensus->role == ROLE_PRIMARY)
		lead(m, is_tick);
	else if (log->source != NULL)
		log->committed = num_max(log->committed, log->source->consensus.committed);
	release_replies(m);
}

static void send_heartbeat(struct mesh *m, struct peer_link *l, struct buf *out)
{
	const struct consensus *c = m->consensus;
	struct link_consensus *own = &l->consensus;
	const uint64_t waited_us = elapsed_us(m, c->committed_us);
	if (own->sent_stamp == c->stamp && own->sent_commit == c->log.committed)
		return;
	/* Only the commit index is new. Sending it with the next cut saves a wake-up. */
	if (own->sent_stamp == c->stamp && fifo_len(&l->stream->out) == 0 &&
	    waited_us < COMMIT_NOTICE_US) {
		wake_in(m, COMMIT_NOTICE_US - waited_us);
		return;
	}
	BH_ASSERT(c->role == ROLE_PRIMARY && own->led_term == c->log.term);
	size_t begin = peer_begin(out, PEER_HEARTBEAT);
	wire_put_varint(out, own->sent_stamp = c->stamp);
	wire_put_varint(out, own->sent_commit = c->log.committed);
	wire_end_section(out, begin);
}

void commit_on_accepted(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct cut_log *log = &m->consensus->log;
	struct peer_consensus *peer = &l->peer->consensus;
	const uint64_t term = wire_varint(in), index = wire_varint(in), stamp = wire_varint(in);
	/* A late answer from another term: indexes start again in each. */
	if (term != log->term || !sends_writes_to(m, l))
		return;
	/* A cut or a time that this node never sent would give it a false commit or lease. */
	if (!wire_require(in, index <= log->held && stamp <= m->now.mono_us))
		return;
	l->consensus.accepted = num_max(l->consensus.accepted, index);
	if (index >= l->push.merging_index)
		l->push.merging_us = 0;
	if (index != 0) /* so that the peer can be told if it returns with less */
		peer->witness.cut = (struct cut_id){ term, index };
	if (counts(l))
		peer->granted_us = num_max(peer->granted_us, stamp);
}

/* ---- a replica ---- */

void commit_on_heartbeat(struct peer_link *l, struct wire *in)
{
	l->consensus.stamp = wire_varint(in);
	l->consensus.committed = wire_varint(in);
	(void)wire_require(in, l->consensus.election.role == ROLE_PRIMARY);
}

/* Grants the primary a lease: this node votes for nobody for GRANT_US, or as long as
 * down-after-milliseconds says. The primary never relies on more than GRANT_TRUSTED_US. */
static void grant(struct mesh *m, struct peer_link *l)
{
	struct consensus *c = m->consensus;
	BH_ASSERT(c->role == ROLE_REPLICA && c->saved.term == c->log.term);
	c->is_due |= election_state_is_free(m) || c->holder != l->peer->node_id;
	c->holder = l->peer->node_id;
	c->holder_term = c->log.term;
	const uint64_t grant_us = num_min(m->members.detection.silence_us, GRANT_US);
	/* An earlier grant may have been longer. */
	const uint64_t promised_us =
		FAULT_BREAKS("detection.change")
			? 0
			: num_min(c->granted_until_us, m->now.mono_us + GRANT_US);
	c->granted_until_us =
		num_max(promised_us, m->now.mono_us + num_max(grant_us, reach_delay_us(m)));
	l->consensus.echoed_stamp =
		reach_backdate(l->consensus.stamp,
			       (GRANT_US - grant_us) * GRANT_TRUSTED_US / GRANT_US);
	/* The election is over, and a handover need not wait. But see await_reshard(). */
	if (!l->primary.stance.is_restarting)
		c->campaign_us = 0;
	l->consensus.granted_stamp = l->consensus.stamp;
}

static void send_accepted(struct mesh *m, struct peer_link *l, struct buf *out)
{
	struct cut_log *log = &m->consensus->log;
	struct link_consensus *own = &l->consensus;
	/* After a restart with an unsaved term, this node could follow an earlier primary. */
	if (!vote_state_is_promised(m))
		return;
	/* It has entered a later term, whose winner may lack this cut. */
	if (vote_state_of(m)->term != log->term)
		return;
	const uint64_t index = acknowledge(m);
	if (own->stamp > own->granted_stamp)
		grant(m, l);
	else if (index == own->sent_accepted)
		return;
	size_t begin = peer_begin(out, PEER_ACCEPTED);
	wire_put_varint(out, log->term);
	wire_put_varint(out, own->sent_accepted = index);
	wire_put_varint(out, own->echoed_stamp);
	wire_end_section(out, begin);
}

void commit_send(struct mesh *m, struct peer_link *l)
{
	struct buf *out = lanes_urgent_out(l);
	if (out == NULL)
		return;
	if (sends_writes_to(m, l))
		send_heartbeat(m, l, out);
	else if (m->consensus->log.source == l)
		send_accepted(m, l, out);
}
