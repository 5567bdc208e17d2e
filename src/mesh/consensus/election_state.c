/* PEER_ELECTION_STATE: a node's role, promise and voters, sent whole whenever any of it changes. It
 * takes the place of Raft's requests and answers for votes. A node that knows everybody's election
 * state can also tell whether it would win, which is the pre-vote.
 *
 * Invariant: a primary's election state and base precede its cuts, deltas and heartbeats on a link,
 * so the receiver knows their term.
 */
#include "consensus/consensus.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/tx.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"

enum { IS_FREE = 1, CAN_LEAD = 2, IS_UNANIMOUS = 4, IS_BEHIND = 8 };
enum { IS_STOPPING = 16, NEEDS_RECEIVER = 32 };

struct peer_link *election_state_link(const struct mesh *m, unsigned node_id)
{
	struct peer_link *l = link_of_node(m, node_id);
	bool is_heard = l != NULL && l->consensus.has_arrived && l->primary.echo_us != 0 &&
			elapsed_us(m, l->primary.echo_us) < GRANT_TRUSTED_US;
	return is_heard ? l : NULL;
}

bool election_state_is_free(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	/* A primary that still has a majority must not help to replace itself. */
	if (c->role >= ROLE_ELECTED)
		return elapsed_us(m, c->leased_us) > SILENCE_US;
	/* A node that knows no voters is new or has lost its votes. Its vote counts only if all
	 * voters agree, including any primary. */
	return m->now.mono_us >= c->granted_until_us || vote_state_of(m)->voters.term == 0 ||
	       FAULT_BREAKS("strong.grant");
}

uint64_t election_state_stamps_ahead_ms(const struct mesh *m)
{
	uint64_t stamp_ms = 0;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const uint64_t stamp = __atomic_load_n(&m->channel[i].page->hlc, __ATOMIC_RELAXED);
		stamp_ms = num_max(stamp_ms, tx_stamp_ms(stamp));
	}
	return stamp_ms > m->now.wall_ms + CLOCK_SET_BACK_MS ? stamp_ms - m->now.wall_ms : 0;
}

bool election_state_is_healthy(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct voters *voters = &vote_state_of(m)->voters;
	/* A primary counts itself among the voters when it changes them. */
	if (voters->term != 0 && !voters_have(voters, m->self.node_id))
		return false;
	/* The primary's data replaces the replicas', so it must be a whole cut of this cluster. */
	if (log_is_partial(m) || m->consensus->log.replacement.is_refused)
		return false;
	/* It would refuse writes, or have to hand over at once. */
	return pr->health_failure == NULL && !pr->host.is_stopping && !pr->host.is_restarting &&
	       !m->members.table.is_read_only;
}

bool election_state_can_lead(const struct mesh *m)
{
	return election_state_is_healthy(m) && election_state_stamps_ahead_ms(m) == 0 &&
	       partset_is_empty(&m->primary.busy.partitions);
}

bool election_state_is_behind(const struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	if (log_is_partial(m))
		return true;
	if (log->source == NULL)
		return false;
	PARTSET_EACH (p, &log->source->report.behind) {
		if (partset_has(&m->paused, p) ||
		    elapsed_us(m, log->source->report.target[p].since_us) > STALL_US)
			return true;
	}
	return !partset_is_empty(&log->replacement.due);
}

/* ---- sending ---- */

static struct election_state own_election_state(const struct mesh *m, const struct peer_link *l)
{
	const struct consensus *c = m->consensus;
	struct election_state s = {
		.role = c->role == ROLE_ELECTED ? ROLE_CANDIDATE : c->role,
		.term = c->saved.term,
		.vote = c->saved.vote,
		.recovery = vote_state_recovery(m),
		.is_free = election_state_is_free(m),
		.can_lead = election_state_can_lead(m),
		.is_behind = election_state_is_behind(m),
		.is_stopping = m->primary.host.is_stopping,
		.needs_receiver = c->role == ROLE_PRIMARY && (!l->consensus.election.is_stopping ||
							      c->suspension == SUSPENSION_DRAINING),
		.is_unanimous = c->role == ROLE_PRIMARY && c->is_unanimous,
		.successor = c->successor,
		.reason = c->reason,
		.members_digest = c->saved.voters.term == 0 ? m->members.digest : 0,
		.voters = c->saved.voters,
		.witness = l->consensus.witness,
	};
	/* The role belongs to the new term, and the message still has the saved one. */
	if (!vote_state_is_promised(m))
		s.role = ROLE_REPLICA;
	/* Under a primary the cut changes with every write, and each change would be sent. */
	if (s.is_free)
		s.cut = c->log.cut;
	return s;
}

static void put_election_state(struct buf *out, const struct election_state *s)
{
	const uint64_t flags = s->is_free * IS_FREE | s->can_lead * CAN_LEAD |
			       s->is_unanimous * IS_UNANIMOUS | s->is_behind * IS_BEHIND |
			       s->is_stopping * IS_STOPPING | s->needs_receiver * NEEDS_RECEIVER;
	const uint64_t fields[] = {
		s->role,
		s->term,
		s->vote,
		s->recovery,
		flags,
		s->cut.term,
		s->cut.index,
		s->successor,
		s->reason,
		s->members_digest,
		s->witness.term,
		s->witness.cut.term,
		s->witness.cut.index,
		s->voters.term,
		s->voters.version,
		s->voters.loss_term,
		s->voters.count,
	};
	for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++)
		wire_put_varint(out, fields[i]);
	for (unsigned i = 0; i < s->voters.count; i++)
		wire_put_varint(out, s->voters.id[i]);
}

/* The replica fetches by repair what is in the backlog so far. */
static void begin_leading(struct mesh *m, struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	BH_ASSERT(!sends_writes_to(m, l) && l->consensus.sent.len > 0);
	BH_ASSERT(log->held != 0); /* the first cut completes the base */
	link_put(l, PEER_BASE, slice_of_buf(&log->base));
	l->consensus.led_term = log->term;
	l->consensus.accepted = l->consensus.sent_commit = l->consensus.sent_stamp = 0;
	l->ack.goal_index = 0;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const uint64_t position = m->causal->own.position[i];
		l->push.cursor[i] = (struct cursor){ .position = position,
						     .live = position,
						     .published = position,
						     .limit = position + 1 };
	}
}

void election_state_send(struct mesh *m, struct peer_link *l)
{
	const struct consensus *c = m->consensus;
	if (l->consensus.version == c->version)
		return;
	/* Peers would take an empty cut or vote state for the real one. */
	if (!c->log.is_known || !c->has_saved)
		return;
	const struct election_state s = own_election_state(m, l);
	BH_ASSERT(s.role == ROLE_REPLICA || s.vote == m->self.node_id);
	struct buf fields = { 0 };
	put_election_state(&fields, &s);
	if (!slice_equals(slice_of_buf(&fields), slice_of_buf(&l->consensus.sent)))
		link_put(l, PEER_ELECTION_STATE, slice_of_buf(&fields));
	buf_free(&l->consensus.sent);
	l->consensus.sent = fields;
	l->consensus.version = c->version;
	if (s.role == ROLE_PRIMARY && l->consensus.led_term != c->log.term)
		begin_leading(m, l);
}

/* ---- receiving ---- */

static uint64_t read_up_to(struct wire *in, uint64_t max)
{
	const uint64_t number = wire_varint(in);
	return wire_require(in, number <= max) ? number : 0;
}

static struct cut_id read_cut(struct wire *in)
{
	const uint64_t term = read_up_to(in, PRIMARY_TERM_MAX);
	return (struct cut_id){ term, wire_varint(in) };
}

static void read_voters(struct wire *in, struct voters *v)
{
	v->term = read_up_to(in, PRIMARY_TERM_MAX);
	v->version = wire_varint(in);
	v->loss_term = read_up_to(in, PRIMARY_TERM_MAX);
	v->count = read_up_to(in, VOTERS_ROOM);
	(void)wire_require(in, (v->count == 0) == (v->term == 0));
	for (unsigned i = 0; i < v->count; i++) {
		v->id[i] = (uint16_t)read_up_to(in, NODE_ID_MAX);
		(void)wire_require(in, v->id[i] > (i > 0 ? v->id[i - 1] : 0));
	}
}

static void read_election_state(struct wire *in, struct election_state *s)
{
	s->role = (enum consensus_role)read_up_to(in, ROLE_PRIMARY);
	s->term = read_up_to(in, PRIMARY_TERM_MAX);
	s->vote = (unsigned)read_up_to(in, NODE_ID_MAX);
	s->recovery = (enum recovery_state)read_up_to(in, RECOVERED);
	const uint64_t flags = wire_varint(in);
	s->is_free = flags & IS_FREE;
	s->can_lead = flags & CAN_LEAD;
	s->is_behind = flags & IS_BEHIND;
	s->is_stopping = flags & IS_STOPPING;
	s->needs_receiver = flags & NEEDS_RECEIVER;
	s->is_unanimous = flags & IS_UNANIMOUS;
	s->cut = read_cut(in);
	s->successor = (unsigned)read_up_to(in, NODE_ID_MAX);
	s->reason = (enum primary_reason)read_up_to(in, REASON__COUNT - 1);
	s->members_digest = wire_varint(in);
	s->witness.term = read_up_to(in, PRIMARY_TERM_MAX);
	s->witness.cut = read_cut(in);
	read_voters(in, &s->voters);
	(void)wire_require(in, s->role == ROLE_REPLICA || s->term != 0);
}

void election_state_on_message(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct consensus *c = m->consensus;
	struct link_consensus *own = &l->consensus;
	struct election_state s = { 0 };
	read_election_state(in, &s);
	if (in->is_bad)
		return;
	/* The base, heartbeats and data name no term, so they end with the peer's leadership. */
	if (s.role != ROLE_PRIMARY || s.term != own->election.term) {
		own->has_base = false;
		own->stamp = own->committed = own->granted_stamp = own->sent_accepted = 0;
		own->echoed_stamp = own->fresh_ask = own->fresh_index = 0;
		if (c->log.source == l)
			source_follow(m, NULL, 0);
	}
	own->election = s;
	own->has_arrived = c->is_due = true;
	/* Each side remembers the other's term, which exposes a node restored from a backup. */
	l->peer->consensus.witness.term = num_max(l->peer->consensus.witness.term, s.term);
	c->witness.term = num_max(c->witness.term, s.witness.term);
	if (cut_precedes(c->witness.cut, s.witness.cut))
		c->witness.cut = s.witness.cut;
}

void election_state_on_base(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct slice fields = wire_take(in, in->left);
	if (!wire_require(in, l->consensus.election.role == ROLE_PRIMARY))
		return;
	buf_clear(&l->consensus.base);
	buf_append(&l->consensus.base, fields.ptr, fields.len);
	l->consensus.has_base = m->consensus->is_due = true;
}
