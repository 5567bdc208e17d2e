/* The status in strong mode: who votes, and why there is no primary. */
#include "consensus/consensus.h"

#include <inttypes.h>
#include <stdio.h>

#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"

static const char *founding_obstacle(const struct mesh *m)
{
	if (members_hash(m) == 0)
		return "the cluster is founded once every member and address in peers has answered";
	if (members_count(m) < VOTERS_MIN)
		return "strong mode needs at least 3 members";
	return "the cluster is founded once one node has all data; if this lasts, run the nodes in "
	       "their previous mode until no peer lags";
}

static unsigned count_recovering(const struct mesh *m)
{
	const struct voters *v = &vote_state_of(m)->voters;
	unsigned count = voters_have(v, m->self.node_id) && vote_state_recovery(m) != RECOVERED;
	for (unsigned i = 0; i < v->count; i++) {
		const struct peer_link *l = election_state_link(m, v->id[i]);
		count += l != NULL && l->consensus.election.recovery != RECOVERED;
	}
	return count;
}

static bool is_behind(const struct mesh *m, unsigned node_id)
{
	const struct peer_link *l = election_state_link(m, node_id);
	return node_id == m->self.node_id ? election_state_is_behind(m)
					  : l != NULL && l->consensus.election.is_behind;
}

/* Returns true if there is no majority without a voter that is behind. Only the primary knows
 * whether a voter that this node does not hear still confirms writes. */
static bool awaits_catching_up(const struct mesh *m)
{
	const struct voters *v = &vote_state_of(m)->voters;
	const uint64_t up = m->consensus->role == ROLE_PRIMARY ? m->primary.heard : v->count;
	unsigned behind = 0;
	for (unsigned i = 0; i < v->count; i++)
		behind += is_behind(m, v->id[i]);
	return behind > 0 && up < voters_majority(v) + behind;
}

/* Returns a voter that cannot lead and has a later cut than all that can, or 0. */
static unsigned find_blocker(const struct mesh *m)
{
	const struct voters *v = &vote_state_of(m)->voters;
	struct cut_id best = m->consensus->log.cut;
	unsigned node_id = election_state_can_lead(m) ? 0 : m->self.node_id;
	for (unsigned i = 0; i < v->count; i++) {
		const struct peer_link *l = election_state_link(m, v->id[i]);
		const struct election_state *s = l != NULL ? &l->consensus.election : NULL;
		if (s != NULL && !s->is_free)
			return 0;
		if (s == NULL ||
		    (s->can_lead ? cut_precedes(s->cut, best) : !cut_precedes(best, s->cut)))
			continue;
		best = s->cut;
		node_id = s->can_lead ? 0 : v->id[i];
	}
	return voters_have(v, node_id) ? node_id : 0;
}

static bool lacks_disk(const struct mesh *m)
{
	const unsigned p = partset_next(&m->paused, 0);
	return p < BH_PARTITIONS && m->partition[p].repair.refusal == REFUSAL_DISK;
}

static void describe_obstacle(const struct mesh *m, char text[MESH_ERROR_SIZE])
{
	const struct primary *pr = &m->primary;
	const struct voters *v = &vote_state_of(m)->voters;
	const unsigned majority = voters_majority(v), recovering = count_recovering(m);
	const bool is_vacant = !partset_is_empty(&pr->vacant) || pr->stance.has_resigned;
	if (m->consensus->log.replacement.is_refused)
		snprintf(text, MESH_ERROR_SIZE, OWN_DATA_ADVICE);
	else if (v->term == 0)
		snprintf(text, MESH_ERROR_SIZE, "%s", founding_obstacle(m));
	else if (is_vacant && pr->heard < majority)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node hears %u of the %" PRIu64 " voters, and a majority is %u",
			 pr->heard, v->count, majority);
	else if (is_vacant && pr->heard < majority + recovering && pr->heard < v->count)
		snprintf(text, MESH_ERROR_SIZE,
			 "%u of the %u voters that this node hears may have lost writes, so an "
			 "election needs more of the %" PRIu64,
			 recovering, pr->heard, v->count);
	else if (is_vacant && m->loading.stage != LOAD_IDLE)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node is loading the last primary's data, and can then be elected");
	else if (is_vacant && find_blocker(m) != 0)
		snprintf(text, MESH_ERROR_SIZE,
			 "node %u has the latest writes but cannot lead, because its data is "
			 "partial or it is sick; if no better node returns, see cluster recover",
			 find_blocker(m));
	else if (is_vacant && priority_bars_all_heard(m, 0))
		snprintf(text, MESH_ERROR_SIZE, ALL_BARRED_ADVICE);
	else if (is_vacant)
		snprintf(text, MESH_ERROR_SIZE,
			 "no primary is elected yet, or this node cannot reach it");
	else if (m->consensus->role == ROLE_PRIMARY && m->consensus->is_interim)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node has replica-priority 0, and no other voter is ready to take "
			 "over from it; to let it take commands, change that setting");
	else if (m->consensus->role == ROLE_PRIMARY && m->consensus->log.committed == 0)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node takes commands once a majority has its data");
	else if (m->consensus->role == ROLE_PRIMARY &&
		 elapsed_us(m, m->consensus->settled_us) > STALL_US)
		snprintf(text, MESH_ERROR_SIZE,
			 "a majority of the voters is connected, but does not confirm writes");
	else if (awaits_catching_up(m) && lacks_disk(m))
		snprintf(text, MESH_ERROR_SIZE,
			 "replies wait for this node, which cannot write its files or is stalled");
	else if (awaits_catching_up(m))
		snprintf(text, MESH_ERROR_SIZE,
			 "replies wait until a majority of the voters has caught up");
}

static void describe_warning(const struct mesh *m, char text[MESH_ERROR_SIZE])
{
	const struct voters *v = &vote_state_of(m)->voters;
	for (unsigned i = 0; i < v->count; i++) {
		const struct member *row = members_row(m, v->id[i]);
		const struct peer_link *l = election_state_link(m, v->id[i]);
		if (l == NULL && v->id[i] != m->self.node_id && reach_is_up(m, v->id[i]))
			snprintf(text, MESH_ERROR_SIZE,
				 "node %u is up, but votes need a direct link in both directions",
				 v->id[i]);
		if (is_behind(m, v->id[i]))
			snprintf(
				text, MESH_ERROR_SIZE,
				"node %u confirms no writes until it has caught up; see its status",
				v->id[i]);
		if (l != NULL && l->consensus.election.recovery != RECOVERED)
			snprintf(text, MESH_ERROR_SIZE,
				 "node %u has no vote until it has caught up; see its status",
				 v->id[i]);
		if (row != NULL && member_is_removed(row))
			snprintf(text, MESH_ERROR_SIZE,
				 "node %u is no member but still counts as a voter; add a node",
				 v->id[i]);
	}
	if (election_state_stamps_ahead_ms(m) != 0)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node's clock was set back, so it leads only as a last resort "
			 "for %" PRIu64 " s, or until it starts with an empty data directory",
			 election_state_stamps_ahead_ms(m) / 1000);
	if (v->term != 0 && v->count < VOTERS_MIN)
		snprintf(text, MESH_ERROR_SIZE,
			 "with %" PRIu64 " voters no failure is tolerated; %s", v->count,
			 members_count(m) < VOTERS_MIN ? "add nodes"
						       : "the others are catching up");
	if (voters_have(v, m->self.node_id) && vote_state_recovery(m) != RECOVERED)
		snprintf(text, MESH_ERROR_SIZE,
			 "this node may have lost %s, and has no vote until it has caught up",
			 vote_state_recovery(m) == RECOVERING_VOTES ? "its promises" : "writes");
}

void consensus_describe(const struct mesh *m, struct mesh_status *ret)
{
	const struct consensus *c = m->consensus;
	struct mesh_consensus_status *s = &ret->consensus;
	if (c == NULL)
		return;
	const struct voters *v = &c->saved.voters;
	size_t len = 0;
	for (unsigned i = 0; i < v->count; i++)
		len += (size_t)snprintf(s->voters + len, sizeof(s->voters) - len, "%s%u",
					i > 0 ? "," : "", v->id[i]);
	if (voters_have(v, m->self.node_id))
		s->vote =
			vote_state_recovery(m) == RECOVERED ? MESH_VOTE_FULL : MESH_VOTE_RECOVERING;
	s->term = c->saved.term;
	s->loss_term = v->loss_term;
	s->cut = c->log.cut;
	s->commit_index = c->log.term == s->term ? c->log.committed : 0;
	ret->primary.quorum = voters_majority(v);
	describe_obstacle(m, ret->primary.obstacle);
	describe_warning(m, s->warning);
}
