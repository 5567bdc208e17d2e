/* The order of work in strong mode, and what primary/ and the workers are told of its outcome.
 *
 * Invariant: the workers may write only on a node that leads or still has its leadership period, so
 * a replica that merges has stopped them first.
 */
#include "consensus/consensus.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "primary/primary.h"
#include "transport/transport.h"
#include "util/util.h"

/* The previous gossip process may have granted a lease until its last moment: to the node that the
 * vote state names, if that can be trusted. */
void consensus_open(struct mesh *m, const struct mesh_config *config)
{
	if (!config->is_strong)
		return;
	struct consensus *c = m->consensus = mem_calloc(1, sizeof(*c));
	c->commit = config->commit;
	c->version = 1;
	c->log.leads = c->commit.leadership;
	vote_state_open(m, config);
	c->holder = vote_state_of(m)->recovery != RECOVERING_VOTES ? vote_state_of(m)->vote : 0;
	c->holder_term = vote_state_of(m)->term;
	if (c->holder != m->self.node_id && !FAULT_BREAKS("strong.restart"))
		c->granted_until_us = m->now.mono_us + GRANT_US;
	/* The node was the primary and is likely to be elected again, so its clients wait. */
	if (c->commit.leadership != 0)
		c->interval_until_us = m->now.mono_us + GRANT_US;
}

void consensus_open_link(struct peer_link *l)
{
	l->consensus.witness = l->peer->consensus.witness;
}

void consensus_close_link(struct mesh *m, struct peer_link *l)
{
	if (m->consensus == NULL)
		return;
	if (m->consensus->log.source == l)
		source_follow(m, NULL, 0);
	m->consensus->is_due = true;
	buf_free(&l->consensus.sent);
	buf_free(&l->consensus.base);
}

const struct mesh_commit *mesh_commit(const struct mesh *m)
{
	return m->consensus != NULL ? &m->consensus->commit : NULL;
}

static unsigned count_heard(const struct mesh *m)
{
	const struct voters *v = &vote_state_of(m)->voters;
	unsigned count = 0;
	for (unsigned i = 0; i < v->count; i++)
		count += v->id[i] == m->self.node_id || election_state_link(m, v->id[i]) != NULL;
	return count;
}

static void assess_quorum(struct mesh *m, bool is_granting)
{
	const struct consensus *c = m->consensus;
	struct primary *pr = &m->primary;
	pr->heard = count_heard(m);
	/* A replica that follows a primary need not hear the other voters. */
	pr->has_quorum =
		c->role == ROLE_PRIMARY
			? c->leased_us == m->now.mono_us
			: is_granting || pr->heard >= voters_majority(&vote_state_of(m)->voters);
	if (pr->has_quorum)
		pr->quorum_us = m->now.mono_us;
	const bool has_resigned = elapsed_us(m, pr->quorum_us) > SILENCE_US;
	if (has_resigned && !pr->stance.has_resigned && c->role == ROLE_PRIMARY)
		events_log(m, true,
			   "refusing commands: no majority of the voters follows this node");
	m->routing.is_current &= has_resigned == pr->stance.has_resigned;
	pr->stance.has_resigned = has_resigned;
}

/* After an abandoned handover the workers lead again only from the next cut. A write that reached
 * them earlier would be answered with UNCERTAIN. */
static bool is_resuming(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	return c->role == ROLE_PRIMARY && m->now.mono_us < m->primary.handover.resume_by_us &&
	       (c->log.led == 0 || c->log.round_leads == 0);
}

static void tell_routes(struct mesh *m)
{
	const struct consensus *c = m->consensus;
	struct primary *pr = &m->primary;
	const unsigned named = leader_of(m, 0)->node_id;
	const bool is_granting = m->now.mono_us < c->granted_until_us && c->holder != 0;
	const bool is_interval = m->now.mono_us < c->interval_until_us;
	const bool is_led =
		c->role == ROLE_PRIMARY || is_interval || (is_granting && c->holder == named);
	const struct partset vacant = is_led ? (struct partset){ 0 } : partset_all();
	const bool holds_clients = (is_interval && named == m->self.node_id) || is_resuming(m) ||
				   c->suspension == SUSPENSION_DRAINING;
	assess_quorum(m, is_granting);
	for (struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		if (peer->node_id != 0)
			peer->primary.has_failed =
				!reach_hears(m, peer->link) && !(is_led && peer->node_id == named);
	}
	m->routing.is_current &=
		partset_equals(&vacant, &pr->vacant) && holds_clients == pr->holds_clients;
	pr->vacant = vacant;
	pr->holds_clients = holds_clients;
	pr->is_eligible = election_state_can_lead(m) && vote_state_recovery(m) == RECOVERED;
	pr->is_due = true;
}

/* Runs before the workers or the peers learn the outcome of a step. */
static void assert_role(const struct mesh *m)
{
	const struct consensus *c = m->consensus;
	const struct cut_log *log = &c->log;
	/* The term never goes back, and a candidate has given its one vote to itself. */
	BH_ASSERT(c->saved.term <= vote_state_of(m)->term);
	BH_ASSERT(c->role == ROLE_REPLICA || vote_state_of(m)->vote == m->self.node_id);
	/* Exactly an elected node makes cuts, in its current term, and it commits only those. */
	BH_ASSERT(log->is_leading == (c->role >= ROLE_ELECTED));
	BH_ASSERT(!log->is_leading || log->term == vote_state_of(m)->term);
	BH_ASSERT(!log->is_leading || (log->committed <= log->held && log->held <= log->made));
	/* A node that follows does not write. */
	BH_ASSERT(log->source == NULL || (c->role == ROLE_REPLICA && log->leads == 0));
	/* Only the primary serves clients or asks for a lease, and has none before a commit. */
	BH_ASSERT(c->role == ROLE_PRIMARY ||
		  (c->stamp == 0 && partset_is_empty(&m->primary.active)));
	BH_ASSERT(m->primary.lease_us == 0 || (c->role == ROLE_PRIMARY && log->committed != 0));
}

void consensus_step(struct mesh *m, bool is_tick)
{
	struct consensus *c = m->consensus;
	if (c == NULL)
		return;
	vote_state_note_saved(m);
	const bool reviews = c->is_due || is_tick || m->primary.is_due;
	if (reviews) {
		c->is_due = false;
		c->version++;
		vote_state_review(m);
		campaign_step(m);
	}
	commit_step(m, is_tick);
	/* Before its first commit, a primary's change of voters could race with a former one's. */
	if (reviews && c->role == ROLE_PRIMARY && c->log.committed != 0)
		voters_step(m);
	if (reviews || c->suspension == SUSPENSION_DRAINING)
		suspension_step(m);
	if (reviews || c->is_due)
		tell_routes(m);
	/* The workers go on while their node seeks re-election. Their replies are held. */
	c->log.leads = c->role >= ROLE_ELECTED ? c->log.term : c->commit.leadership;
	if (m->primary.handover.stage == HANDOVER_FENCED)
		c->log.leads = 0;
	assert_role(m);
}

void consensus_send(struct mesh *m, struct peer_link *l)
{
	if (m->consensus == NULL)
		return;
	const bool was_leading = sends_writes_to(m, l);
	const uint64_t unsent_bytes = link_unsent_bytes(l);
	election_state_send(m, l);
	/* Heartbeats and their answers count under the sender's last election state. A primary's
	 * later election states repeat its term, so only those may be overtaken. */
	if (link_unsent_bytes(l) > unsent_bytes && !was_leading)
		lanes_put_barrier(l);
	commit_send(m, l);
}

void consensus_on_message(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in)
{
	if (!wire_require(in, m->consensus != NULL))
		return;
	if (type == PEER_ELECTION_STATE)
		election_state_on_message(m, l, in);
	else if (type == PEER_BASE)
		election_state_on_base(m, l, in);
	else if (type == PEER_HEARTBEAT)
		commit_on_heartbeat(l, in);
	else
		commit_on_accepted(m, l, in);
}
