/* Elections, as in Raft with pre-vote. A node votes once per epoch, for a candidate whose latest
 * cut and voters are at least as new as its own, and not while a lease that it granted runs.
 *
 * A candidate needs a majority of voters that remember everything, or else all voters. The second
 * rule founds a cluster, where the voters are all members, and restarts one whose majority has
 * forgotten: nobody is left who could have a later cut.
 *
 * Invariant: a node stands in an epoch at most once, and leads only with data that is not partial.
 */
#include "consensus/campaign.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "consensus/ballot.h"
#include "consensus/source.h"
#include "consensus/standing.h"
#include "consensus/voters.h"
#include "membership/members.h"
#include "membership/version.h"
#include "primary/election.h"
#include "primary/rows.h"
#include "state/lookup.h"
#include "sync/causal/log.h"
#include "util/events.h"

enum {
	TURN_US = 150 * 1000,     /* that a node leaves to each better candidate */
	CAMPAIGN_US = 400 * 1000, /* up to twice that; it doubles with each failure, */
	DOUBLINGS_MAX = 2,        /* so often */
	INTERVAL_US = 1000 * 1000,
};

static bool is_founded(const struct mesh *m)
{
	return ballot_of(m)->voters.epoch != 0;
}

uint64_t campaign_latest_epoch(const struct mesh *m)
{
	uint64_t epoch = max_u64(ballot_of(m)->epoch, m->consensus->log.cut.epoch);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		epoch = max_u64(epoch, row_of(m, p)->epoch);
	for (unsigned i = 0; i < m->links; i++)
		epoch = max_u64(epoch, m->link[i]->consensus.standing.epoch);
	return max_u64(epoch, ballot_of(m)->voters.epoch);
}

void campaign_step_down(struct mesh *m)
{
	struct consensus *c = m->consensus;
	struct primary *pr = &m->primary;
	const struct partset all = partset_all();
	if (c->role == ROLE_PRIMARY && !standing_is_free(m))
		c->interval_until_us = m->now.mono_us + INTERVAL_US;
	if (c->role >= ROLE_ELECTED)
		source_follow(m, NULL, 0);
	c->role = ROLE_REPLICA;
	c->stamp = pr->lease_us = 0;
	rows_revoke(m, &all);
	pr->active = pr->handover.partitions = (struct partset){ 0 };
	pr->handover.stage = HANDOVER_NONE;
	pr->is_due = true;
}

static void pause_campaigns(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const uint64_t us = (uint64_t)CAMPAIGN_US << min_u64(c->campaigns, DOUBLINGS_MAX);
	const uint64_t random = (m->self.instance + ballot_of(m)->epoch) * 0x9e3779b97f4a7c15ull;
	c->campaign_us = m->now.mono_us + us + (random >> 32) % us;
	c->electable_us = 0;
}

static void promise(struct mesh *m, uint64_t epoch, unsigned node_id)
{
	BH_ASSERT(epoch >= ballot_of(m)->epoch);
	BH_ASSERT(epoch > ballot_of(m)->epoch || node_id != m->self.node_id);
	campaign_step_down(m);
	if (node_id != m->self.node_id)
		m->consensus->commit.tenure = 0;
	if (ballot_of(m)->epoch == epoch && ballot_of(m)->vote == node_id)
		return;
	struct ballot *ballot = ballot_change(m);
	ballot->epoch = epoch;
	ballot->vote = node_id;
}

/* ---- replicas and voters ---- */

static void follow(struct mesh *m, struct peer_link *l)
{
	struct consensus *c = m->consensus;
	const struct standing *s = &l->consensus.standing;
	if (s->role != ROLE_PRIMARY || s->epoch < ballot_of(m)->epoch ||
	    (c->log.source != NULL && c->log.epoch == s->epoch))
		return;
	if (c->log.epoch != s->epoch)
		events_log(m, false, "this node follows node %u, the primary of epoch %" PRIu64,
			   l->peer->node_id, s->epoch);
	promise(m, s->epoch, l->peer->node_id);
	source_follow(m, l, s->epoch);
	c->successor = c->campaigns = 0;
}

/* Before the first epoch, data has no cut to be compared by. */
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

static bool deserves_vote(const struct mesh *m, const struct peer_link *l)
{
	const struct cut_id own = m->consensus->log.cut;
	const struct standing *s = &l->consensus.standing;
	if (s->role != ROLE_CANDIDATE || !s->is_free || s->epoch <= ballot_of(m)->epoch ||
	    voters_precede(&s->voters, &ballot_of(m)->voters) ||
	    (cut_precedes(s->cut, own) && !FAULT_BREAKS("strong.vote")))
		return false;
	return is_founded(m) || (s->members_digest == m->members.digest &&
				 (own.epoch != 0 || includes_data(m, l, false)));
}

static void vote(struct mesh *m, const struct peer_link *l)
{
	if (!standing_is_free(m) || !deserves_vote(m, l))
		return;
	promise(m, l->consensus.standing.epoch, l->peer->node_id);
	source_follow(m, NULL, 0);
	m->consensus->voted_epoch = l->consensus.standing.epoch;
	pause_campaigns(m);
}

/* A lease ends early when its holder says that it has stepped down. */
static void review_grant(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct peer_link *l = link_of_node(m, c->holder);
	if (l == NULL || !l->consensus.has_arrived || m->now.mono_us >= c->granted_until_us ||
	    l->consensus.standing.role == ROLE_PRIMARY ||
	    l->consensus.standing.epoch < c->holder_epoch)
		return;
	c->granted_until_us = 0;
	c->interval_until_us = m->now.mono_us + INTERVAL_US;
}

/* ---- candidates ---- */

typedef bool support_fn(const struct mesh *m, const struct peer_link *l);

static bool would_vote(const struct mesh *m, const struct peer_link *l)
{
	const struct standing *s = &l->consensus.standing;
	if (!s->is_free || voters_precede(&ballot_of(m)->voters, &s->voters) ||
	    (cut_precedes(m->consensus->log.cut, s->cut) && !FAULT_BREAKS("strong.vote")))
		return false;
	return is_founded(m) || (s->members_digest == m->members.digest &&
				 (s->cut.epoch != 0 || includes_data(m, l, true)));
}

static bool has_voted(const struct mesh *m, const struct peer_link *l)
{
	const struct standing *s = &l->consensus.standing;
	return s->epoch == ballot_of(m)->epoch && s->vote == m->self.node_id;
}

static unsigned count_support(const struct mesh *m, support_fn *supports, unsigned *ret_whole)
{
	const struct voters *voters = &ballot_of(m)->voters;
	unsigned count = !is_founded(m) || voters_have(voters, m->self.node_id);
	*ret_whole = ballot_recall(m) == RECALL_ALL ? count : 0;
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		const struct peer_link *l = standing_link(m, node_id);
		if (l == NULL || (is_founded(m) && !voters_have(voters, node_id)) ||
		    !supports(m, l))
			continue;
		count++;
		*ret_whole += l->consensus.standing.recall == RECALL_ALL;
	}
	return count;
}

enum outcome { LOST, WON, WON_BY_ALL };

static enum outcome tally(const struct mesh *m, support_fn *supports)
{
	const struct voters *voters = &ballot_of(m)->voters;
	unsigned whole;
	const unsigned count = count_support(m, supports, &whole);
	if (!is_founded(m)) {
		bool is_complete = members_hash(m) != 0 && version_is_in_use(m, PEER_VERSION_3);
		return is_complete && count >= VOTERS_MIN && count == members_count(m) ? WON_BY_ALL
										       : LOST;
	}
	if (whole >= voters_majority(voters))
		return WON;
	return count == voters->count ? WON_BY_ALL : LOST;
}

/* Returns the standing in which the last primary has named a successor, or NULL. */
static const struct standing *find_testament(const struct mesh *m)
{
	const struct peer_link *l = link_of_node(m, row_of(m, 0)->node_id);
	return l != NULL && l->consensus.standing.successor != 0 ? &l->consensus.standing : NULL;
}

static uint64_t priority(const struct mesh *m, unsigned node_id)
{
	const struct standing *testament = find_testament(m);
	unsigned preferred = m->consensus->successor;
	if (preferred == 0)
		preferred = testament != NULL ? testament->successor : row_of(m, 0)->node_id;
	return (uint64_t)(node_id == preferred) << 32 | election_priority(m, 0, node_id);
}

/* The best candidate goes first, which avoids most split votes. */
static unsigned count_better(const struct mesh *m)
{
	const struct cut_id own = m->consensus->log.cut;
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		const struct standing *s = &m->link[i]->consensus.standing;
		if (elapsed_us(m, m->link[i]->stream->received_us) > SILENCE_US || !s->can_lead ||
		    (s->is_free ? cut_precedes(s->cut, own) : s->role == ROLE_PRIMARY))
			continue;
		count += cut_precedes(own, s->cut) ||
			 priority(m, node_id) > priority(m, m->self.node_id);
	}
	return count;
}

/* A node with partial data returns to its last cut only if that would win (sync/rollback/). */
static void review_cut(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	if (!standing_is_free(m) || !voters_have(&ballot_of(m)->voters, m->self.node_id) ||
	    tally(m, would_vote) == LOST)
		log->electable_us = 0;
	else if (log->electable_us == 0)
		log->electable_us = m->now.mono_us;
}

static void stand(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const uint64_t now_us = m->now.mono_us;
	if (!standing_is_free(m) || !standing_is_healthy(m) || c->stamp != 0 ||
	    now_us < c->campaign_us || c->ballot_version != 0 || m->primary.host.has_no_proxy ||
	    tally(m, would_vote) == LOST) {
		c->electable_us = 0;
		return;
	}
	if (c->electable_us == 0)
		c->electable_us = now_us;
	const uint64_t epoch = campaign_latest_epoch(m) + 1;
	const uint64_t turns = count_better(m) + (standing_can_lead(m) ? 0 : VOTERS_MAX);
	if (elapsed_us(m, c->electable_us) < turns * TURN_US || epoch > PRIMARY_EPOCH_MAX)
		return;
	promise(m, epoch, m->self.node_id);
	source_follow(m, NULL, 0);
	c->role = ROLE_CANDIDATE;
	pause_campaigns(m);
	c->campaigns++;
}

static enum primary_reason find_reason(const struct mesh *m)
{
	const struct standing *testament = find_testament(m);
	if (!is_founded(m))
		return REASON_FIRST;
	if (testament != NULL && testament->successor == m->self.node_id)
		return testament->reason;
	if (ballot_of(m)->voters.loss_epoch > row_of(m, 0)->epoch)
		return REASON_FORCED;
	return row_of(m, 0)->node_id == m->self.node_id ? REASON_REELECTED : REASON_DOWN;
}

/* A round that began for the previous primary may still change the data. */
static void count_votes(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const enum outcome outcome = ballot_is_promised(m) ? tally(m, has_voted) : LOST;
	if (outcome == LOST)
		return;
	if (m->causal->round.stage != ROUND_IDLE || m->causal->pending.needs_reset) {
		c->is_due = true;
		return;
	}
	c->role = ROLE_ELECTED;
	c->is_unanimous = outcome == WON_BY_ALL;
	c->reason = find_reason(m);
	c->successor = c->campaigns = 0;
	c->leased_us = m->now.mono_us;
	c->campaign_us = 0;
	for (unsigned slot = 0; slot < MESH_PEERS_MAX; slot++)
		m->peer[slot].consensus.granted_us = 0;
	voters_take_over(m, outcome == WON_BY_ALL);
	source_lead(m, ballot_of(m)->epoch);
}

/* ---- primaries ---- */

static void take_office(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct primary_row row = { .epoch = c->log.epoch,
					 .since_ms = m->now.wall_ms,
					 .instance = m->self.instance,
					 .node_id = (uint16_t)m->self.node_id,
					 .reason = (uint8_t)c->reason };
	/* Not log_is_partial(): a worker may close its gate at any moment. */
	BH_ASSERT(!c->log.is_torn && m->causal->gate.state == MESH_GATE_OPEN);
	BH_ASSERT(c->saved.epoch == c->log.epoch && c->saved.vote == m->self.node_id);
	c->role = ROLE_PRIMARY;
	c->settled_us = c->leased_us = m->now.mono_us;
	if (ballot_of(m)->recall != RECALL_ALL)
		ballot_change(m)->recall = RECALL_ALL;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		rows_store(m, p, &row);
}

/* A peer that has promised a later epoch cannot follow this one, so there has to be another. */
static bool is_outdated(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->consensus.standing.epoch > ballot_of(m)->epoch)
			return true;
	}
	return m->consensus->role >= ROLE_ELECTED && ballot_of(m)->epoch != m->consensus->log.epoch;
}

static void review_role(struct mesh *m)
{
	struct consensus *c = m->consensus;
	if (c->log.is_known && log_is_partial(m)) {
		if (c->role >= ROLE_ELECTED)
			events_log(m, true,
				   "this node gives up being primary: a shard has lost writes");
		c->commit.tenure = 0;
	} else if (c->role == ROLE_PRIMARY && c->successor != 0) {
		c->commit.tenure = 0;
		c->campaign_us = m->now.mono_us + 2 * TURN_US;
	} else if (c->role == ROLE_PRIMARY && elapsed_us(m, c->settled_us) > SILENCE_US &&
		   standing_stamps_ahead_ms(m) != 0) {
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
	if (!c->log.is_known)
		return;
	review_role(m);
	review_grant(m);
	for (unsigned i = 0; i < m->links; i++) {
		if (voters_adopt(m, &m->link[i]->consensus.standing.voters) &&
		    c->role != ROLE_REPLICA)
			campaign_step_down(m);
		follow(m, m->link[i]);
	}
	for (unsigned i = 0; i < m->links; i++)
		vote(m, m->link[i]);
	if (c->role == ROLE_CANDIDATE)
		count_votes(m);
	if (c->role == ROLE_ELECTED && c->log.held != 0)
		take_office(m);
	review_cut(m);
	stand(m);
}
