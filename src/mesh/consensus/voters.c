/* Who votes. The primary keeps 3, 5 or 7 of the members as voters, since an even number tolerates
 * no more failures than the odd one below it.
 *
 * The voters are not in the log. They change one at a time as in MongoRaftReconfig: each primary
 * marks them with its term, and nodes take the newest from any peer.
 *
 * Invariant: the voters change only when a majority of them has saved them and this term, and has
 * committed a cut since. So the majorities of any two sets that could still elect overlap.
 */
#include "consensus/consensus.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "primary/primary.h"
#include "state/lookup.h"
#include "util/util.h"

void voters_add(struct voters *v, unsigned node_id)
{
	BH_ASSERT(v->count < VOTERS_ROOM);
	uint64_t at = v->count++;
	for (; at > 0 && v->id[at - 1] > node_id; at--)
		v->id[at] = v->id[at - 1];
	v->id[at] = (uint16_t)node_id;
}

static void voters_remove(struct voters *v, unsigned node_id)
{
	unsigned kept = 0;
	for (unsigned i = 0; i < v->count; i++) {
		if (v->id[i] != node_id)
			v->id[kept++] = v->id[i];
	}
	v->id[kept] = 0;
	v->count = kept;
}

bool voters_adopt(struct mesh *m, const struct voters *theirs)
{
	if (!voters_precede(&vote_state_of(m)->voters, theirs))
		return false;
	vote_state_change(m)->voters = *theirs;
	return true;
}

/* Returns the largest of 3, 5 and 7 that does not exceed `nodes`, and at least 3. */
static unsigned fitting_count(unsigned nodes)
{
	return (unsigned)num_max(VOTERS_MIN, (num_min(nodes, VOTERS_MAX) - 1) | 1);
}

static void found(const struct mesh *m, struct voters *v)
{
	uint16_t ids[MEMBERS_MAX];
	const unsigned members = members_placed(m, ids);
	voters_add(v, m->self.node_id);
	for (unsigned i = 0; i < members && v->count < fitting_count(members); i++) {
		if (ids[i] != m->self.node_id)
			voters_add(v, ids[i]);
	}
}

void voters_take_over(struct mesh *m, bool needed_all)
{
	struct vote_state *vote_state = vote_state_change(m);
	struct voters *v = &vote_state->voters;
	if (v->term == 0) {
		found(m, v);
	} else if (needed_all) {
		v->loss_term = vote_state->term;
		events_log(
			m, true,
			"most voters may have lost writes, so acknowledged writes may be missing: "
			"epoch %" PRIu64 " continues from the latest cut that any voter has",
			vote_state->term);
	}
	v->term = vote_state->term;
	m->consensus->voters_index = 0;
}

/* ---- changes ---- */

/* Returns true if the last change of voters is complete. Requests the cut that this takes. */
static bool is_settled(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct voters *v = &vote_state_of(m)->voters;
	unsigned count = 1;
	if (voters_precede(&c->saved.voters, v)) /* this node counts itself, so it saves first */
		return false;
	/* Committing a new cut brings all earlier commits to a majority of these voters. */
	if (c->voters_index == 0) {
		c->voters_index = c->log.made + 1;
		c->log.wants_cut = true;
	}
	for (unsigned i = 0; i < v->count; i++) {
		const struct peer_link *l = election_state_link(m, v->id[i]);
		const struct election_state *s = l != NULL ? &l->consensus.election : NULL;
		/* Such a peer refuses its vote to any candidate with older voters. */
		count += s != NULL && s->term == v->term && s->recovery != RECOVERING_VOTES &&
			 !voters_precede(&s->voters, v);
	}
	return count >= voters_majority(v) && c->log.committed >= c->voters_index;
}

static bool is_active(const struct mesh *m, unsigned node_id)
{
	const struct member *row = members_row(m, node_id);
	return row != NULL && row->state == MEMBER_ACTIVE;
}

static bool keeps_up(const struct mesh *m, unsigned node_id)
{
	const struct peer_link *l = election_state_link(m, node_id);
	return l != NULL && l->consensus.election.recovery == RECOVERED &&
	       l->consensus.accepted != 0 && elapsed_us(m, l->peer->acked_us[0]) < SILENCE_US;
}

/* Returns true if no other voter could take over from this node. Only then does replica-priority
 * matter, because a voter with priority 0 is often the tie-breaker in a third site. */
static bool is_only_successor(const struct mesh *m, const struct voters *v, unsigned node_id)
{
	for (unsigned i = 0; i < v->count; i++) {
		const unsigned id = v->id[i];
		if (id != node_id && id != m->self.node_id && priority_rank(m, id) != 0)
			return false;
	}
	return priority_rank(m, node_id) != 0;
}

/* Returns the voter that is missed least. The primary hands over before it leaves. */
static unsigned choose_surplus(const struct mesh *m, const struct voters *v)
{
	unsigned chosen = 0, least = UINT32_MAX;
	for (unsigned i = 0; i < v->count; i++) {
		const unsigned worth = 4u * is_active(m, v->id[i]) + 2u * keeps_up(m, v->id[i]) +
				       is_only_successor(m, v, v->id[i]);
		if (v->id[i] != m->self.node_id && worth <= least) {
			chosen = v->id[i];
			least = worth;
		}
	}
	return chosen;
}

static bool can_commit(const struct mesh *m, const struct voters *v)
{
	unsigned count = 1;
	for (unsigned i = 0; i < v->count; i++)
		count += keeps_up(m, v->id[i]);
	return count >= voters_majority(v);
}

/* Returns the node to add or remove, or 0. */
static unsigned choose_change(const struct mesh *m, const struct voters *v)
{
	unsigned staying = 0, spares = 0, spare = 0, successor = 0;
	for (unsigned i = 0; i < v->count; i++)
		staying += is_active(m, v->id[i]);
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		if (voters_have(v, node_id) || !is_active(m, node_id) || !keeps_up(m, node_id))
			continue;
		spare = spares++ == 0 || node_id < spare ? node_id : spare;
		if (is_only_successor(m, v, node_id))
			successor = node_id;
	}
	const unsigned wanted = fitting_count((unsigned)num_max(staying + spares, 1));
	/* A replacement is added first, so that the cluster tolerates no fewer failures. */
	if (staying < wanted && spare != 0 && v->count < VOTERS_ROOM)
		return spare;
	if (successor != 0 && v->count == wanted && v->count < VOTERS_ROOM)
		return successor;
	return v->count > wanted && is_active(m, m->self.node_id) ? choose_surplus(m, v) : 0;
}

static void change_voters(struct mesh *m, struct voters next)
{
	struct consensus *c = m->consensus;
	const struct voters *saved = &c->saved.voters;
	BH_ASSERT(saved->term == c->log.term && saved->version == next.version);
	BH_ASSERT(next.count == saved->count + 1 || next.count + 1 == saved->count);
	BH_ASSERT(c->voters_index != 0 && c->log.committed >= c->voters_index);
	next.version++;
	vote_state_change(m)->voters = next;
	c->voters_index = 0;
}

void voters_step(struct mesh *m)
{
	struct voters next = vote_state_of(m)->voters;
	const unsigned node_id = choose_change(m, &next);
	if (node_id == 0 || !is_settled(m))
		return;
	const bool is_added = !voters_have(&next, node_id);
	if (is_added)
		voters_add(&next, node_id);
	else
		voters_remove(&next, node_id);
	/* A change takes effect at once, and without a commit it could never be undone. */
	if (!can_commit(m, &next))
		return;
	change_voters(m, next);
	events_log(m, false, "node %u %s; there are %" PRIu64 " voters", node_id,
		   is_added ? "becomes a voter" : "is no longer a voter", next.count);
}
