/* Lets a voter stop gracefully although the majority needs it.
 *
 * A command that the primary runs without a majority is answered with UNCERTAIN, and is usually
 * committed later. For a pop, that loses the job. So a voter announces its stop, and goes on
 * confirming cuts until the primary releases it. If the other voters are no majority, the primary
 * first suspends its service:
 *
 *   NONE ──a needed voter stops──▶ DRAINING ──the proxies have all replies──▶ DRAINED
 *
 * Commands then wait, or are refused without being run, until a majority can confirm writes again.
 * A suspension only withholds commands, so elections and commits do not depend on it.
 *
 * Invariant: when a voter is released, the voters that stay are a majority, or no command is in
 * flight.
 */
#include "consensus/consensus.h"

#include "bulkhead/mesh/stopping.h"
#include "primary/primary.h"
#include "util/util.h"

/* Returns true if the voters that stay can commit. *ret_stopping is one that stops, or 0. */
static bool majority_stays(const struct mesh *m, unsigned *ret_stopping)
{
	const struct voters *v = &vote_state_of(m)->voters;
	unsigned count = voters_have(v, m->self.node_id);
	*ret_stopping = 0;
	for (unsigned i = 0; i < v->count; i++) {
		const struct peer_link *l = election_state_link(m, v->id[i]);
		const struct election_state *s = l != NULL ? &l->consensus.election : NULL;
		if (s != NULL && s->is_stopping)
			*ret_stopping = v->id[i];
		else if (s != NULL && !s->is_behind && s->recovery != RECOVERING_VOTES)
			count++;
	}
	return count >= voters_majority(v);
}

void suspension_step(struct mesh *m)
{
	struct consensus *c = m->consensus;
	const unsigned before = c->suspension;
	unsigned stopping;
	if (c->role != ROLE_PRIMARY || majority_stays(m, &stopping)) {
		c->suspension = SUSPENSION_NONE;
	} else if (c->suspension == SUSPENSION_NONE && stopping != 0) {
		c->suspension = SUSPENSION_DRAINING;
		events_log(
			m, false,
			"node %u is stopping, and there is no majority without it: finishing the "
			"running commands, and starting no others",
			stopping);
	} else if (c->suspension == SUSPENSION_DRAINING && handover_is_drained(m)) {
		c->suspension = SUSPENSION_DRAINED;
	}
	if (c->suspension == before)
		return;
	c->is_due = true;
	m->routing.is_current = false;
	wake_in(m, 0);
}

bool mesh_is_needed(const struct mesh *m)
{
	const struct peer_link *l = m->consensus != NULL ? m->consensus->log.source : NULL;
	return m->primary.host.is_stopping && l != NULL && l->consensus.election.needs_receiver &&
	       election_state_link(m, l->peer->node_id) != NULL;
}
