/* What a node has promised, and whether it can still be trusted to remember it.
 *
 * A majority protects a write only while its members remember it. So a node that may have lost cuts
 * does not count as a voter until it holds a cut that was made after the loss. One that may have
 * lost promises does not count at all until such a cut has been committed without it: it may have
 * voted for a later primary than the one that it hears.
 *
 * A node acknowledges only durable cuts, so a crash loses none. Releases up to 0.4.0 also
 * acknowledged others, and then left `is_volatile` in the member file.
 */
#include "consensus/consensus.h"

#include "state/causal.h"
#include "util/util.h"

struct vote_state *vote_state_change(struct mesh *m)
{
	struct consensus *c = m->consensus;
	struct vote_state *vote_state = &m->members.table.vote_state;
	c->vote_state_version = ++m->members.version;
	c->is_due = true;
	/* The file is written anyway, and a higher floor detects more losses at the next start. */
	if (cut_precedes(vote_state->floor, c->acknowledged))
		vote_state->floor = c->acknowledged;
	wake_in(m, 0);
	return vote_state;
}

/* Lowers the recovery state. Only a cut that is requested after this can raise it again. */
static void mark_recovering(struct mesh *m, enum recovery_state recovery, const char *cause)
{
	if (vote_state_of(m)->recovery <= recovery || FAULT_BREAKS("strong.forget"))
		return;
	vote_state_change(m)->recovery = recovery;
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->consensus.fresh_ask = m->link[i]->consensus.fresh_index = 0;
	events_log(m, true, "this node has no vote until it has caught up: %s", cause);
}

void vote_state_note_loss(struct mesh *m)
{
	mark_recovering(m, RECOVERING_WRITES, "a shard has damaged files");
}

void vote_state_open(struct mesh *m, const struct mesh_config *config)
{
	struct vote_state *vote_state = vote_state_change(m);
	if (config->membership != NULL)
		*vote_state = config->membership->vote_state;
	/* A restart of gossip alone loses nothing, so only its first process checks this. */
	if (vote_state->is_volatile && !config->commit.is_recovery_saved)
		mark_recovering(m, RECOVERING_WRITES,
				"an earlier release, which did not sync every write, has crashed");
}

void vote_state_note_saved(struct mesh *m)
{
	struct consensus *c = m->consensus;
	if (c->vote_state_version == 0 ||
	    (m->members.is_stored && m->members.saved_version < c->vote_state_version &&
	     !FAULT_BREAKS("strong.promise")))
		return;
	c->saved = *vote_state_of(m);
	c->vote_state_version = 0;
	c->has_saved = c->commit.is_recovery_saved = c->is_due = true;
}

bool vote_state_is_promised(const struct mesh *m)
{
	const struct vote_state *saved = &m->consensus->saved;
	return saved->term == vote_state_of(m)->term && saved->vote == vote_state_of(m)->vote;
}

enum recovery_state vote_state_recovery(const struct mesh *m)
{
	if (FAULT_BREAKS("strong.forget") && vote_state_of(m)->voters.term != 0)
		return RECOVERED;
	/* A loss counts at once, and a recovery only when it is saved. */
	return (enum recovery_state)num_min(m->consensus->saved.recovery,
					    vote_state_of(m)->recovery);
}

/* Returns true if the shards lack a cut that this node has acknowledged, according to the member
 * file, this process or a peer. */
static bool lacks_cuts(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	return cut_precedes(c->log.cut, vote_state_of(m)->floor) ||
	       cut_precedes(c->log.cut, c->acknowledged) ||
	       cut_precedes(c->log.cut, c->witness.cut);
}

/* Asks the primary for a new cut. Returns true once that makes up for what this node has lost. */
static bool has_caught_up_with(struct mesh *m, struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	struct link_consensus *own = &l->consensus;
	const bool has_promises = vote_state_of(m)->recovery == RECOVERING_WRITES;
	/* A candidate may count a lost vote until GRANT_US after this process started. */
	if (own->fresh_ask == 0 && (has_promises || elapsed_us(m, m->created_us) > GRANT_US))
		own->fresh_ask = ++l->cuts->ask;
	if (own->fresh_index == 0 && own->fresh_ask != 0 && l->cuts->reached >= own->fresh_ask)
		own->fresh_index = log->reached;
	/* An older cut need not include all that this node acknowledged before the loss. */
	if (own->fresh_index == 0 || log->held < own->fresh_index || lacks_cuts(m))
		return false;
	/* A commit without this node proves that no lost vote has elected a later primary. */
	return has_promises || log->committed >= own->fresh_index || FAULT_BREAKS("strong.regain");
}

static void recover(struct mesh *m, struct peer_link *l)
{
	struct consensus *c = m->consensus;
	/* All voters have promised this term, so no earlier promise matters. */
	if (vote_state_of(m)->recovery == RECOVERING_VOTES && l->consensus.election.is_unanimous &&
	    c->voted_term == c->log.term)
		vote_state_change(m)->recovery = RECOVERING_WRITES;
	/* The primary's voters say whether writes may have been lost, and must outlive it. */
	if (!has_caught_up_with(m, l) || vote_state_of(m)->voters.term < c->log.term)
		return;
	c->acknowledged = c->log.cut;
	vote_state_change(m)->recovery = RECOVERED;
	events_log(m, false, "this node has the primary's data and may vote");
}

void vote_state_review(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct mesh_host *host = &m->primary.host;
	const bool is_ending = host->is_stopping || host->is_restarting;
	if (vote_state_of(m)->term < c->witness.term && !FAULT_BREAKS("strong.forget")) {
		mark_recovering(m, RECOVERING_VOTES,
				"its data directory is older than a peer remembers");
		struct vote_state *vote_state = vote_state_change(m);
		vote_state->term = c->witness.term;
		vote_state->vote = m->self.node_id; /* it may have voted, so no peer gets it */
	}
	if (!c->log.is_known)
		return;
	if (lacks_cuts(m))
		mark_recovering(m, RECOVERING_WRITES, "it has lost writes that it acknowledged");
	/* The earlier release may have acknowledged all that the shards hold. */
	if (vote_state_of(m)->is_volatile && vote_state_of(m)->recovery == RECOVERED &&
	    c->acknowledged.term == 0)
		c->acknowledged = c->log.cut;
	/* A graceful shutdown saves the floor, so that the next start can verify its data. */
	if (vote_state_of(m)->is_volatile || (is_ending && !c->was_ending))
		vote_state_change(m)->is_volatile = false;
	c->was_ending = is_ending;
	if (vote_state_of(m)->recovery != RECOVERED && c->log.source != NULL)
		recover(m, c->log.source);
}
