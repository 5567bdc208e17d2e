/* Elections, as in Raft with pre-vote. A node votes once per term, for a candidate whose latest
 * cut and voters are at least as new as its own, and not while a lease that it granted runs.
 *
 * A candidate needs a majority of voters that are not recovering, or else all voters. The second
 * rule founds a cluster, where the voters are all members, and restarts one whose majority has lost
 * state: nobody is left who could have a later cut.
 *
 * Invariant: a node campaigns in a term at most once, and leads only with data that is not partial.
 */
#include "consensus/consensus.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "sync/prefix/prefix.h"
#include "util/util.h"

enum {
	TURN_US = 150 * 1000,      /* that a node leaves to each better candidate */
	CAMPAIGN_US = 400 * 1000,  /* up to twice that; it doubles with each failure, */
	DOUBLINGS_MAX = 2,         /* so often */
	INTERVAL_US = 1000 * 1000, /* that clients wait for the next primary */
	YIELD_US = 3000 * 1000,    /* that a winner waits for a preferred node to catch up */
};

static bool is_founded(const struct mesh *m)
{
	return vote_state_of(m)->voters.term != 0;
}

uint64_t campaign_latest_term(const struct mesh *m)
{
	uint64_t term = num_max(vote_state_of(m)->term, m->consensus->log.cut.term);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		term = num_max(term, leader_of(m, p)->term);
	for (unsigned i = 0; i < m->links; i++)
		term = num_max(term, m->link[i]->consensus.election.term);
	return num_max(term, vote_state_of(m)->voters.term);
}

void campaign_step_down(struct mesh *m)
{
	struct consensus *c = m->consensus;
	struct primary *pr = &m->primary;
	const struct partset all = partset_all();
	/* A majority has answered lately, so a successor is likely and clients wait for it. */
	if (c->role == ROLE_PRIMARY && !election_state_is_free(m))
		c->interval_until_us = m->now.mono_us + INTERVAL_US;
	if (c->role >= ROLE_ELECTED)
		source_follow(m, NULL, 0);
	c->role = ROLE_REPLICA;
	c->stamp = pr->lease_us = 0;
	leaders_revoke(m, &all);
	pr->active = pr->handover.partitions = (struct partset){ 0 };
	pr->handover.stage = HANDOVER_NONE;
	pr->is_due = true;
}

/* Sets Raft's randomized election timeout, so that a split vote is unlikely to repeat. */
static void pause_campaigns(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const uint64_t us = (uint64_t)CAMPAIGN_US << num_min(c->campaigns, DOUBLINGS_MAX);
	const uint64_t random = (m->self.instance + vote_state_of(m)->term) * 0x9e3779b97f4a7c15ull;
	c->campaign_us = m->now.mono_us + us + (random >> 32) % us;
	c->electable_us = 0;
}

/* Enters the term and gives its vote to that node. Peers learn of this once it is saved. */
static void promise(struct mesh *m, uint64_t term, unsigned node_id)
{
	BH_ASSERT(term >= vote_state_of(m)->term);
	BH_ASSERT(term > vote_state_of(m)->term || node_id != m->self.node_id);
	campaign_step_down(m);
	/* Another primary may undo this node's uncommitted writes, so their replies must fail. */
	if (node_id != m->self.node_id)
		m->consensus->commit.leadership = 0;
	if (vote_state_of(m)->term == term && vote_state_of(m)->vote == node_id)
		return;
	struct vote_state *vote_state = vote_state_change(m);
	vote_state->term = term;
	vote_state->vote = node_id;
}

/* ---- replicas and voters ---- */

static void follow(struct mesh *m, struct peer_link *l)
{
	struct consensus *c = m->consensus;
	const struct election_state *s = &l->consensus.election;
	if (s->role != ROLE_PRIMARY)
		return;
	/* The winner of the later term would lack a cut that this node acknowledged now. */
	if (s->term < vote_state_of(m)->term)
		return;
	/* It follows this primary already. Starting again would drop the data in flight. */
	if (c->log.source != NULL && c->log.term == s->term)
		return;
	if (c->log.term != s->term)
		events_log(m, false, "this node follows node %u, the primary of epoch %" PRIu64,
			   l->peer->node_id, s->term);
	promise(m, s->term, l->peer->node_id);
	source_follow(m, l, s->term);
	c->successor = c->campaigns = 0;
}

/* Returns true if this node (`is_own`) or the peer has all writes of the other. Before the first
 * term, data has no cut to be compared by. */
static bool includes_data(const struct mesh *m, const struct peer_link *l, bool is_own)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct stored_vector *own = &m->partition[p].applied,
					   *theirs = &l->report.latest[p];
		if (!(is_own ? stored_includes(own, theirs) : stored_includes(theirs, own)))
			return false;
	}
	return l->report.has_arrived;
}

/* Returns true if the peer is a candidate that may have this node's vote (Raft's RequestVote). */
static bool deserves_vote(const struct mesh *m, const struct peer_link *l)
{
	const struct cut_id own = m->consensus->log.cut;
	const struct election_state *s = &l->consensus.election;
	/* Only a node that is free to vote announces its cut. */
	if (s->role != ROLE_CANDIDATE || !s->is_free)
		return false;
	/* A node enters a term by giving its vote, and a second vote could elect two primaries. */
	if (s->term <= vote_state_of(m)->term)
		return false;
	/* A majority of outdated voters need not overlap with one of the present voters. */
	if (voters_precede(&s->voters, &vote_state_of(m)->voters))
		return false;
	/* The election restriction: this node's cut may be committed, so the winner needs it. */
	if (cut_precedes(s->cut, own) && !FAULT_BREAKS("strong.vote"))
		return false;
	if (is_founded(m))
		return true;
	/* All members found a cluster, so they must agree on who those are. The winner's data
	 * replaces theirs, so it must include it. */
	return s->members_digest == m->members.digest &&
	       (own.term != 0 || includes_data(m, l, false));
}

static void vote(struct mesh *m, const struct peer_link *l)
{
	/* The primary answers reads on its own while its lease runs, so no other may be elected. */
	if (!election_state_is_free(m) || !deserves_vote(m, l))
		return;
	promise(m, l->consensus.election.term, l->peer->node_id);
	source_follow(m, NULL, 0);
	m->consensus->voted_term = l->consensus.election.term;
	pause_campaigns(m); /* a campaign now would depose the winner */
}

/* A lease ends early when its holder says that it has stepped down. */
static void review_grant(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct peer_link *l = link_of_node(m, c->holder);
	if (m->now.mono_us >= c->granted_until_us)
		return;
	/* down-after-milliseconds may have been lowered, to end an outage. */
	c->granted_until_us =
		num_min(c->granted_until_us, m->now.mono_us + num_max(GRANT_US, reach_delay_us(m)));
	/* A holder that is cut off may still use the lease. */
	if (l == NULL || !l->consensus.has_arrived || l->consensus.election.role == ROLE_PRIMARY)
		return;
	/* A state from an earlier term says nothing about this lease. */
	if (l->consensus.election.term < c->holder_term)
		return;
	c->granted_until_us = 0;
	c->interval_until_us = m->now.mono_us + INTERVAL_US;
}

/* ---- candidates ---- */

typedef bool support_fn(const struct mesh *m, const struct peer_link *l);

/* Returns true if the peer's vote() would accept this node in a new term. This is the pre-vote. */
static bool would_vote(const struct mesh *m, const struct peer_link *l)
{
	const struct election_state *s = &l->consensus.election;
	if (!s->is_free || voters_precede(&vote_state_of(m)->voters, &s->voters) ||
	    (cut_precedes(m->consensus->log.cut, s->cut) && !FAULT_BREAKS("strong.vote")))
		return false;
	return is_founded(m) || (s->members_digest == m->members.digest &&
				 (s->cut.term != 0 || includes_data(m, l, true)));
}

static bool has_voted(const struct mesh *m, const struct peer_link *l)
{
	const struct election_state *s = &l->consensus.election;
	return s->term == vote_state_of(m)->term && s->vote == m->self.node_id;
}

/* Returns how many voters support this node, itself included. *ret_recovered of them are not
 * recovering. Until the cluster is founded, every member is a voter. */
static unsigned count_support(const struct mesh *m, support_fn *supports, unsigned *ret_recovered)
{
	const struct voters *voters = &vote_state_of(m)->voters;
	unsigned count = !is_founded(m) || voters_have(voters, m->self.node_id);
	*ret_recovered = vote_state_recovery(m) == RECOVERED ? count : 0;
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		const struct peer_link *l = election_state_link(m, node_id);
		if (l == NULL || (is_founded(m) && !voters_have(voters, node_id)) ||
		    !supports(m, l))
			continue;
		count++;
		*ret_recovered += l->consensus.election.recovery == RECOVERED;
	}
	return count;
}

enum outcome { LOST, WON, WON_BY_ALL };

static enum outcome tally(const struct mesh *m, support_fn *supports)
{
	const struct voters *voters = &vote_state_of(m)->voters;
	unsigned recovered;
	const unsigned count = count_support(m, supports, &recovered);
	if (!is_founded(m)) {
		/* A member or seed that has not answered may have data, or found a second
		 * cluster. */
		bool is_complete = members_hash(m) != 0;
		return is_complete && count >= VOTERS_MIN && count == members_count(m) ? WON_BY_ALL
										       : LOST;
	}
	/* Such a majority has a voter that still holds every committed cut. */
	if (recovered >= voters_majority(voters))
		return WON;
	/* Otherwise any one voter may be the last that holds it. */
	return count == voters->count ? WON_BY_ALL : LOST;
}

/* Returns the election state in which the last primary has named a successor, or NULL. */
static const struct election_state *find_transfer(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, leader_of(m, 0)->node_id);
	return l != NULL && l->consensus.election.successor != 0 ? &l->consensus.election : NULL;
}

/* Returns the transfer target, or else the last primary, whose clients need not move. */
static unsigned find_preferred(const struct mesh *m)
{
	const struct election_state *transfer = find_transfer(m);
	if (m->consensus->successor != 0)
		return m->consensus->successor;
	return transfer != NULL ? transfer->successor : leader_of(m, 0)->node_id;
}

/* Returns a node's rank among candidates with the same cut. */
static uint64_t priority(const struct mesh *m, unsigned node_id)
{
	return (uint64_t)(node_id == find_preferred(m)) << 48 | election_priority(m, 0, node_id);
}

/* Returns true if this node may lead only to pass its cut on, because of replica-priority 0. */
static bool is_reluctant(const struct mesh *m)
{
	return priority_bars(m, 0, m->self.node_id) && find_preferred(m) != m->self.node_id;
}

/* Returns how many peers should campaign before this node. Taking turns avoids most split votes. */
static unsigned count_better(const struct mesh *m)
{
	const struct cut_id own = m->consensus->log.cut;
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		const struct election_state *s = &m->link[i]->consensus.election;
		if (elapsed_us(m, m->link[i]->stream->received_us) > SILENCE_US || !s->can_lead)
			continue; /* it is unlikely to use its turn */
		/* A replica whose grant is about to end has not announced its cut, and counts. */
		if (s->is_free ? cut_precedes(s->cut, own) : s->role == ROLE_PRIMARY)
			continue;
		count += cut_precedes(own, s->cut) ||
			 priority(m, node_id) > priority(m, m->self.node_id);
	}
	return count;
}

static bool may_campaign(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	/* A candidate votes for itself, which a lease forbids like any other vote. */
	if (!election_state_is_free(m))
		return false;
	/* It could not serve clients, and would keep out a node that can. */
	if (!election_state_is_healthy(m) || m->primary.host.has_no_proxy)
		return false;
	/* No node could take the role from it. */
	if (is_reluctant(m) && priority_bars_all_heard(m, 0))
		return false;
	/* This primary hears a majority, and can regain its lease in the same term. */
	if (c->stamp != 0)
		return false;
	/* The last election may still succeed. */
	if (m->now.mono_us < c->campaign_us)
		return false;
	/* Peers see only saved state, so with a slow disk the terms would rise unseen. */
	if (c->vote_state_version != 0)
		return false;
	/* Pre-vote: the higher term of a node that cannot win would only depose the primary. */
	return tally(m, would_vote) != LOST;
}

static void campaign(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const uint64_t now_us = m->now.mono_us;
	if (!may_campaign(m)) {
		c->electable_us = 0;
		return;
	}
	if (c->electable_us == 0)
		c->electable_us = now_us;
	const uint64_t term = campaign_latest_term(m) + 1;
	/* Peers may refuse the writes of a node whose clock was set back, so it goes last. */
	const bool goes_last = !election_state_can_lead(m) || is_reluctant(m);
	const uint64_t turns = count_better(m) + (goes_last ? VOTERS_MAX : 0);
	if (elapsed_us(m, c->electable_us) < turns * TURN_US)
		return;
	if (term > PRIMARY_TERM_MAX) /* peers would refuse the message */
		return;
	promise(m, term, m->self.node_id);
	source_follow(m, NULL, 0);
	c->role = ROLE_CANDIDATE;
	pause_campaigns(m);
	c->campaigns++;
}

static enum primary_reason find_reason(const struct mesh *m)
{
	const struct election_state *transfer = find_transfer(m);
	if (!is_founded(m))
		return REASON_FIRST;
	if (transfer != NULL && transfer->successor == m->self.node_id)
		return transfer->reason;
	if (vote_state_of(m)->voters.loss_term > leader_of(m, 0)->term) /* `cluster recover` */
		return REASON_FORCED;
	return leader_of(m, 0)->node_id == m->self.node_id ? REASON_REELECTED : REASON_DOWN;
}

static void count_votes(struct mesh *m)
{
	struct consensus *c = m->consensus;
	/* Until this node's own vote is saved, a restart would let it vote again in this term. */
	const enum outcome outcome = vote_state_is_promised(m) ? tally(m, has_voted) : LOST;
	if (outcome == LOST)
		return;
	/* A round that began for the previous primary may still change the data. */
	/* A segment of the redo file may too, and `fed` has to start over without it. */
	m->causal->pending.needs_reset |= m->redo.is_open || m->redo.is_sealed;
	redo_discard(&m->redo);
	if (m->round.stage != ROUND_IDLE || m->causal->pending.needs_reset) {
		c->is_due = true;
		return;
	}
	c->role = ROLE_ELECTED;
	c->is_unanimous = outcome == WON_BY_ALL;
	c->reason = find_reason(m);
	c->successor = c->campaigns = 0;
	c->leased_us = m->now.mono_us;
	c->campaign_us = 0;
	/* The grants of an earlier term ended when this node stepped down. */
	for (unsigned slot = 0; slot < MESH_PEERS_MAX; slot++)
		m->peer[slot].consensus.granted_us = 0;
	voters_take_over(m, outcome == WON_BY_ALL);
	source_lead(m, vote_state_of(m)->term);
}

/* ---- primaries ---- */

/* Returns until when a new primary hands over to a node with a better replica-priority. */
static uint64_t yield_deadline_us(const struct mesh *m)
{
	const enum primary_reason reason = m->consensus->reason;
	if (reason_is_handover(reason))
		return 0;
	if (m->primary.preferences.is_barred)
		return UINT64_MAX;
	for (unsigned i = 0; i < m->links && reason != REASON_REELECTED; i++) {
		if (priority_rank(m, m->link[i]->peer->node_id) > priority_rank(m, m->self.node_id))
			return m->now.mono_us + YIELD_US;
	}
	return 0;
}

/* Returns true if the winner leads only until another node has its cut. */
static bool is_interim(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	if (c->reason == REASON_REELECTED && leader_of(m, 0)->instance == m->self.instance)
		return c->is_interim;
	/* A new process cannot tell whether an operator had named its predecessor. */
	if (c->reason == REASON_REELECTED || c->reason == REASON_FIRST)
		return m->primary.preferences.is_barred && priority_has_candidate(m, 0);
	return c->reason == REASON_DOWN && is_reluctant(m);
}

static void become_primary(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct leadership_record record = { .term = c->log.term,
						  .since_ms = m->now.wall_ms,
						  .instance = m->self.instance,
						  .node_id = (uint16_t)m->self.node_id,
						  .reason = (uint8_t)c->reason };
	/* Not log_is_partial(): a worker may close its gate at any moment. */
	BH_ASSERT(!c->log.is_torn && m->causal->gate.state == MESH_GATE_OPEN);
	BH_ASSERT(c->saved.term == c->log.term && c->saved.vote == m->self.node_id);
	c->role = ROLE_PRIMARY;
	c->settled_us = c->leased_us = m->now.mono_us;
	c->is_interim = is_interim(m);
	m->primary.yields_until_us = yield_deadline_us(m);
	/* The primary's data defines the log, so it has nothing left to recover. */
	if (vote_state_of(m)->recovery != RECOVERED)
		vote_state_change(m)->recovery = RECOVERED;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		leaders_store(m, p, &record);
}

/* A peer that has promised a later term cannot follow this one, so there has to be another. */
static bool is_outdated(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->consensus.election.term > vote_state_of(m)->term)
			return true;
	}
	/* vote_state_review() raises the term if a peer remembers a later one of this node. */
	return m->consensus->role >= ROLE_ELECTED &&
	       vote_state_of(m)->term != m->consensus->log.term;
}

/* Steps down if this node must not remain a candidate or the primary. */
static void review_role(struct mesh *m)
{
	struct consensus *c = m->consensus;
	if (c->log.is_known && log_is_partial(m)) {
		/* Its next cut could lack committed writes. */
		if (c->role >= ROLE_ELECTED)
			events_log(m, true,
				   "this node gives up being primary: a shard has lost writes");
		c->commit.leadership = 0;
	} else if (c->role == ROLE_PRIMARY && c->successor != 0) {
		/* A leadership transfer: the target gets the first turn. */
		c->commit.leadership = 0;
		c->campaign_us = m->now.mono_us + 2 * TURN_US;
	} else if (c->role == ROLE_PRIMARY && elapsed_us(m, c->settled_us) > SILENCE_US &&
		   election_state_stamps_ahead_ms(m) != 0) {
		/* Commits have stalled, and the replicas may be refusing its stamps. */
		events_log(m, true, "this node gives up being primary: its clock was set back");
	} else if (!is_outdated(m)) {
		return;
	}
	if (c->role != ROLE_REPLICA)
		campaign_step_down(m);
}

void campaign_step(struct mesh *m)
{
	struct consensus *c = m->consensus;
	if (!c->log.is_known) /* every decision depends on this node's latest cut */
		return;
	if (c->is_interim && (!m->primary.preferences.is_barred ||
			      (c->reason != REASON_DOWN && !priority_has_candidate(m, 0))))
		c->is_interim = m->routing.is_current = false;
	review_role(m);
	review_grant(m);
	for (unsigned i = 0; i < m->links; i++) {
		/* A majority that was counted among the old voters proves nothing for the new. */
		if (voters_adopt(m, &m->link[i]->consensus.election.voters) &&
		    c->role != ROLE_REPLICA)
			campaign_step_down(m);
		follow(m, m->link[i]);
	}
	for (unsigned i = 0; i < m->links; i++)
		vote(m, m->link[i]);
	if (c->role == ROLE_CANDIDATE)
		count_votes(m);
	/* The term's first cut is Raft's no-op entry. Replicas need its vectors as the base. */
	if (c->role == ROLE_ELECTED && c->log.held != 0)
		become_primary(m);
	campaign(m);
}
