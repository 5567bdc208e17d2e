/* The leadership records, and the fence that follows them.
 *
 * Invariant: `named` is the set of records that name this node, and a partition that stops being
 * writable is unfenced until its worker has answered a later poll. The vectors of that answer
 * include all that clients wrote here.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "state/lookup.h"

/* A worker in a long script cannot answer, and must not hold up a failover. A handover has a
 * deadline of its own. */
enum { FENCE_US = HANDOVER_US };
/* Longer than a failover after silence. A successor that lasts longer is heard by other members. */
enum { CONFIRM_US = PEER_DOWN_US + 500 * 1000 };

void leaders_revoke(struct mesh *m, const struct partset *partitions)
{
	struct primary *pr = &m->primary;
	const struct partset revoked = partset_common(pr->writable, partitions);
	if (partset_is_empty(&revoked))
		return;
	pr->writable = partset_without(pr->writable, &revoked);
	if (!FAULT_BREAKS("primary.fence"))
		partset_join(&pr->unfenced, &revoked);
	pr->revoked_us = m->now.mono_us;
	m->routing.is_current = false;
}

static bool is_fenced(const struct mesh *m, const struct worker_channel *channel)
{
	if (channel->is_ready)
		return channel->answered_us > m->primary.revoked_us;
	/* A step's routes are published before the next step (crash.c). */
	return channel->crash.is_stopped && m->routing.is_current &&
	       m->now.mono_us > m->primary.revoked_us;
}

void leaders_confirm_fence(struct mesh *m)
{
	struct primary *pr = &m->primary;
	if (m->routing.version == 0)
		pr->revoked_us = m->now.mono_us; /* the workers still have the previous routes */
	PARTSET_EACH (p, &pr->unfenced) {
		struct worker_channel *channel = m->partition[p].channel;
		if (is_fenced(m, channel) ||
		    (elapsed_us(m, pr->revoked_us) >
			     (m->crashes.is_due ? CRASH_WAIT_US : FENCE_US) &&
		     !partset_has(&pr->handover.partitions, p))) {
			partset_remove(&pr->unfenced, p);
		} else if (channel->polled_us <= pr->revoked_us || !channel->is_polling) {
			channel->wants_poll = true;
			wake_in(m, BATCH_US);
		}
	}
}

/* A restarted gossip process can announce the record before it has routes, but is not ready
 * then. */
static bool has_confirmed(const struct peer_link *l, unsigned p,
			  const struct leadership_record *record)
{
	if (l == NULL || !l->primary.has_arrived || l->primary.rank[p] < leadership_rank(record))
		return false;
	return partset_has(&l->primary.stance.ready, p) ||
	       partset_has(&l->primary.stance.writing, p);
}

static bool is_unconfirmed(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p);
	const unsigned predecessor = m->primary.shown[p].node_id;
	/* Clients cannot wait on a predecessor that is gone. */
	if (predecessor != m->self.node_id &&
	    !quorum_is_informed_by(m, link_of_node(m, predecessor)))
		return false;
	return !has_confirmed(link_of_node(m, record->node_id), p, record);
}

static void await_confirmation(struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p),
				       *previous = &m->primary.previous[p];
	if (partset_has(&m->primary.unconfirmed, p) && record->node_id == previous->node_id)
		return; /* the successor has restarted and taken another term */
	m->primary.shown[p] = *previous;
	partset_remove(&m->primary.unconfirmed, p);
	/* Waiting helps only if a connected successor has yet to learn of its handover. */
	if (m->consensus != NULL || !reason_is_handover(record->reason) ||
	    !quorum_is_informed_by(m, link_of_node(m, record->node_id)) || !is_unconfirmed(m, p))
		return;
	partset_add(&m->primary.unconfirmed, p);
	m->primary.handed_us = m->now.mono_us;
}

void leaders_confirm_successors(struct mesh *m)
{
	PARTSET_EACH (p, &m->primary.unconfirmed) {
		if (is_unconfirmed(m, p) && elapsed_us(m, m->primary.handed_us) < CONFIRM_US)
			continue;
		partset_remove(&m->primary.unconfirmed, p);
		m->routing.is_current = false;
	}
}

bool leaders_await_successor(const struct mesh *m)
{
	PARTSET_EACH (p, &m->primary.unconfirmed) {
		if (m->primary.shown[p].node_id == m->self.node_id)
			return true;
	}
	return false;
}

const struct peer_link *leaders_idle_primary(const struct mesh *m)
{
	const struct peer_link *l = NULL;
	for (unsigned p = 0, node_id = 0; p < BH_PARTITIONS; p++) {
		if (leader_of(m, p)->node_id != node_id) {
			node_id = leader_of(m, p)->node_id;
			l = link_of_node(m, node_id);
		}
		if (l != NULL && l->primary.has_arrived &&
		    !partset_has(&l->primary.stance.writing, p))
			return l;
	}
	return NULL;
}

bool leaders_have_open_agreement(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links && !FAULT_BREAKS("primary.agreed"); i++) {
		const struct link_primary *theirs = &m->link[i]->primary;
		if (theirs->agreed[p] != 0 && theirs->rank[p] <= theirs->agreed[p] &&
		    reach_hears(m, m->link[i]))
			return true;
	}
	return false;
}

void leaders_store(struct mesh *m, unsigned p, const struct leadership_record *record)
{
	struct primary *pr = &m->primary;
	struct partset one = { 0 };
	partset_add(&one, p);
	struct peer_link *former = link_of_node(m, leader_of(m, p)->node_id);
	if (former != NULL) /* it may still count on this node's agreement to the old record */
		former->primary.agreed[p] = leadership_rank(leader_of(m, p));
	if (record->node_id == m->self.node_id && record->term != leader_of(m, p)->term)
		pr->named_us = m->now.mono_us;
	pr->previous[p] = *leader_of(m, p);
	m->members.table.primary[p] = *record;
	m->members.version += record->term != 0; /* term 0 is not saved */
	if (record->node_id == m->self.node_id)
		partset_add(&pr->named, p);
	else
		partset_remove(&pr->named, p);
	await_confirmation(m, p);
	if (partset_has(&pr->active, p) && !FAULT_BREAKS("primary.step_down"))
		leaders_revoke(m, &one);
	partset_remove(&pr->active, p);
	partset_remove(&pr->handover.partitions, p);
	partset_remove(&pr->authored, p);
	partset_remove(&pr->vouched, p);
	partset_remove(&pr->unchanged, p);
	pr->is_due = true;
	m->routing.is_current = false;
}

void leaders_appoint(struct mesh *m, unsigned p, unsigned node_id, enum primary_reason reason)
{
	BH_ASSERT(node_id == m->self.node_id || link_of_node(m, node_id) != NULL);
	const struct identity *id =
		node_id == m->self.node_id ? &m->self : &link_of_node(m, node_id)->stream->remote;
	const struct leadership_record record = {
		.term = num_min(leader_of(m, p)->term + 1, PRIMARY_TERM_MAX),
		.since_ms = m->now.wall_ms,
		.instance = id->instance,
		.node_id = (uint16_t)node_id,
		.reason = (uint8_t)reason,
	};
	leaders_store(m, p, &record);
	partset_add(&m->primary.authored, p);
}

struct primary_share leaders_share(const struct mesh *m, unsigned node_id)
{
	struct primary_share share = { .node_id = node_id };
	for (unsigned p = 0; p < BH_PARTITIONS && m->primary.is_on && node_id != 0; p++) {
		const struct leadership_record *record = leader_for_clients(m, p);
		if (record->node_id != node_id || partset_has(&m->primary.vacant, p))
			continue;
		if (share.partitions++ > 0 && record->since_ms <= share.since_ms)
			continue;
		share.term = record->term;
		share.since_ms = record->since_ms;
		share.reason = record->reason;
	}
	return share;
}
