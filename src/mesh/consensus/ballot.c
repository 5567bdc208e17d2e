/* What a node has promised, and whether it can still be trusted to remember it.
 *
 * A majority protects a write only while its members remember it. So a node that may have lost cuts
 * does not count as a voter until it holds a cut that was made after the loss. One that may have
 * lost promises does not count at all until such a cut has been committed without it: it may have
 * voted for a later primary than the one that it hears.
 *
 * Invariant: a node acknowledges a cut that is not durable only while its saved ballot says so.
 */
#include "consensus/ballot.h"

#include "state/causal.h"
#include "util/events.h"

struct ballot *ballot_change(struct mesh *m)
{
	struct consensus *c = m->consensus;
	struct ballot *ballot = &m->members.table.ballot;
	c->ballot_version = ++m->members.version;
	c->is_due = true;
	if (cut_precedes(ballot->floor, c->acknowledged))
		ballot->floor = c->acknowledged;
	wake_in(m, 0);
	return ballot;
}

static void doubt(struct mesh *m, enum recall recall, const char *cause)
{
	if (ballot_of(m)->recall <= recall || FAULT_BREAKS("strong.forget"))
		return;
	ballot_change(m)->recall = recall;
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->consensus.fresh_ask = m->link[i]->consensus.fresh_index = 0;
	events_log(m, true, "this node has no vote until it has caught up: %s", cause);
}

void ballot_open(struct mesh *m, const struct mesh_config *config)
{
	struct ballot *ballot = ballot_change(m);
	if (config->membership != NULL)
		*ballot = config->membership->ballot;
	if (ballot->is_volatile && !config->commit.is_recall_saved)
		doubt(m, RECALL_PROMISES,
		      "it was not shut down cleanly, and appendfsync was not always");
}

void ballot_note_saved(struct mesh *m)
{
	struct consensus *c = m->consensus;
	if (c->ballot_version == 0 ||
	    (m->members.is_stored && m->members.saved_version < c->ballot_version &&
	     !FAULT_BREAKS("strong.promise")))
		return;
	c->saved = *ballot_of(m);
	c->ballot_version = 0;
	c->has_saved = c->commit.is_recall_saved = c->is_due = true;
}

bool ballot_is_promised(const struct mesh *m)
{
	const struct ballot *saved = &m->consensus->saved;
	return saved->epoch == ballot_of(m)->epoch && saved->vote == ballot_of(m)->vote;
}

enum recall ballot_recall(const struct mesh *m)
{
	if (FAULT_BREAKS("strong.forget") && ballot_of(m)->voters.epoch != 0)
		return RECALL_ALL;
	return (enum recall)min_u64(m->consensus->saved.recall, ballot_of(m)->recall);
}

static bool lacks_cuts(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	return cut_precedes(c->log.cut, ballot_of(m)->floor) ||
	       cut_precedes(c->log.cut, c->acknowledged) ||
	       cut_precedes(c->log.cut, c->witness.cut);
}

/* A candidate may count a vote of this node's predecessor until GRANT_US after the start. */
static bool has_caught_up_with(struct mesh *m, struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	struct link_consensus *own = &l->consensus;
	const bool has_promises = ballot_of(m)->recall == RECALL_PROMISES;
	if (own->fresh_ask == 0 && (has_promises || elapsed_us(m, m->created_us) > GRANT_US))
		own->fresh_ask = ++l->cuts->ask;
	if (own->fresh_index == 0 && own->fresh_ask != 0 && l->cuts->reached >= own->fresh_ask)
		own->fresh_index = log->reached;
	return own->fresh_index != 0 && log->held >= own->fresh_index && !lacks_cuts(m) &&
	       (has_promises || log->committed >= own->fresh_index ||
		FAULT_BREAKS("strong.regain"));
}

static void recover(struct mesh *m, struct peer_link *l)
{
	struct consensus *c = m->consensus;
	/* All voters have promised this epoch, so no earlier promise matters. */
	if (ballot_of(m)->recall == RECALL_NOTHING && l->consensus.standing.is_unanimous &&
	    c->voted_epoch == c->log.epoch)
		ballot_change(m)->recall = RECALL_PROMISES;
	/* The primary's voters say whether writes may have been lost, and must outlive it. */
	if (!has_caught_up_with(m, l) || ballot_of(m)->voters.epoch < c->log.epoch)
		return;
	c->acknowledged = c->log.cut;
	ballot_change(m)->recall = RECALL_ALL;
	events_log(m, false, "this node has the primary's data and may vote");
}

void ballot_review(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const struct mesh_host *host = &m->primary.host;
	const bool is_ending = host->is_stopping || host->is_restarting;
	const bool is_volatile = !m->sends_only_durable && !is_ending;
	if (ballot_of(m)->epoch < c->witness.epoch && !FAULT_BREAKS("strong.forget")) {
		doubt(m, RECALL_NOTHING, "its data directory is older than a peer remembers");
		struct ballot *ballot = ballot_change(m);
		ballot->epoch = c->witness.epoch;
		ballot->vote = m->self.node_id;
	}
	if (!c->log.is_known)
		return;
	if (lacks_cuts(m))
		doubt(m, RECALL_PROMISES, "it has lost writes that it acknowledged");
	/* The previous gossip process may have acknowledged all that the shards hold. */
	if (ballot_of(m)->is_volatile && ballot_of(m)->recall == RECALL_ALL &&
	    c->acknowledged.epoch == 0)
		c->acknowledged = c->log.cut;
	if (ballot_of(m)->is_volatile != is_volatile || (is_ending && !c->was_ending))
		ballot_change(m)->is_volatile = is_volatile;
	c->was_ending = is_ending;
	if (ballot_of(m)->recall != RECALL_ALL && c->log.source != NULL)
		recover(m, c->log.source);
}
