/* `bulkheadctl cluster recover`: goes on in strong mode after the majority is lost for good. The
 * members that this node hears become the voters, and all others are forgotten, so that they cannot
 * return with another history.
 */
#include "mesh-local.h"

#include <inttypes.h>

#include "consensus/consensus.h"
#include "membership/membership.h"
#include "sync/causal/causal.h"

enum {
	ELECTION_MS = 30000,
	/* The lost nodes may have begun terms that no survivor has heard of. */
	TERMS_SKIPPED = 1000,
};

static bool survives(const struct mesh *m, unsigned node_id)
{
	return node_id == m->self.node_id || reach_is_up(m, node_id);
}

/* Returns a survivor with better data, or 0. */
static unsigned find_better(const struct mesh *m)
{
	struct cut_id best = m->consensus->log.cut;
	unsigned node_id = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const struct election_state *s = &m->link[i]->consensus.election;
		const bool is_whole_twin = node_id == 0 && log_is_partial(m) && s->can_lead &&
					   !cut_precedes(s->cut, best);
		if (cut_precedes(best, s->cut) || is_whole_twin) {
			best = s->cut;
			node_id = m->link[i]->peer->node_id;
		}
	}
	return node_id;
}

static bool is_torn(const struct mesh *m)
{
	return log_is_partial(m) &&
	       (m->loading.stage == LOAD_IDLE || m->loading.refusal != REFUSAL_NONE);
}

static void describe_loss(const struct mesh *m, struct buf *out)
{
	const struct cut_id cut = m->consensus->log.cut;
	buf_printf(out,
		   "this node has the writes up to cut %" PRIu64 " of epoch %" PRIu64
		   "; any that were acknowledged later are lost\n",
		   cut.index, cut.term);
	if (is_torn(m))
		buf_append_str(
			out,
			"it was catching up, so some partitions are newer than others or empty, "
			"and transactions may be incomplete\n");
	for (unsigned i = 1; i < m->members.table.rows; i++) {
		const struct member *row = &m->members.table.row[i];
		if (!member_is_removed(row) && !survives(m, row->node_id))
			buf_printf(out,
				   "node %u is forgotten, and must never run with its data again\n",
				   row->node_id);
	}
}

static void take_over(struct mesh *m)
{
	const uint64_t term = campaign_latest_term(m) + TERMS_SKIPPED;
	struct voters voters = { .term = term, .loss_term = term };
	for (unsigned i = 0; i < m->members.table.rows; i++) {
		const struct member *row = &m->members.table.row[i];
		if (member_is_removed(row))
			continue;
		if (!survives(m, row->node_id))
			members_set_state(m, row->node_id, MEMBER_FORGOTTEN);
		else if (voters.count < VOTERS_MAX)
			voters_add(&voters, row->node_id);
	}
	campaign_step_down(m);
	vote_state_change(m)->voters = voters;
	m->consensus->log.accepts_torn = is_torn(m);
}

static enum mesh_result watch(const struct mesh *m, const struct mesh_command *c)
{
	const struct consensus *own = m->consensus;
	if (own->log.committed != 0 && own->log.term >= vote_state_of(m)->voters.loss_term &&
	    partset_is_empty(&m->primary.vacant) && m->primary.has_quorum) {
		buf_printf(c->out,
			   "node %u is the primary, in epoch %" PRIu64 "; voters: %" PRIu64 "\n",
			   m->members.table.primary[0].node_id, own->log.term,
			   own->saved.voters.count);
		return MESH_DONE;
	}
	if (c->elapsed_ms < ELECTION_MS)
		return MESH_PENDING;
	return command_fail(c, "no primary was elected; see cluster status");
}

enum mesh_result recover_run(struct mesh *m, const struct mesh_command *c)
{
	const bool is_dry = c->words == 2 && strcmp(c->word[1], "--dry-run") == 0;
	if (c->words != 2 || (!is_dry && strcmp(c->word[1], "--accept-data-loss") != 0))
		return MESH_USAGE;
	if (m->consensus == NULL)
		return command_fail(c, "this is for consistency = strong; see cluster failover");
	if (!c->is_first)
		return watch(m, c);
	if (elapsed_us(m, m->created_us) < PEER_DOWN_US || !m->consensus->log.is_known ||
	    (m->loading.stage != LOAD_IDLE && !is_torn(m)))
		return MESH_NOT_STARTED; /* too early to tell */
	if (vote_state_of(m)->voters.term == 0 || member_is_removed(members_self(m)))
		return command_fail(c, "this node belongs to no cluster that has had a primary");
	if (!election_state_is_free(m))
		return command_fail(c, "the cluster has a primary, so there is nothing to recover");
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]) && !m->link[i]->consensus.election.is_free)
			return command_fail(c, "node %u is loading or follows a primary; try again",
					    m->link[i]->peer->node_id);
	}
	if (find_better(m) != 0)
		return command_fail(c, "node %u has later writes; run this there", find_better(m));
	describe_loss(m, c->out);
	if (is_dry)
		return MESH_DONE;
	take_over(m);
	return MESH_PENDING;
}
