/* How a primary gives partitions to other nodes without losing a write. One handover runs at a
 * time, for any number of partitions and successors.
 *
 *   1. The proxies hold new commands and finish those that they have sent.
 *   2. The workers are fenced, and answer a poll.
 *   3. Each successor acknowledges the vectors of that answer, and this node's definitions.
 *   4. The records name the successors. Clients wait here until those have announced the records.
 *
 * Nothing has left the node before step 4, so until then it can choose another successor, and at
 * the deadline it can simply go on as primary. A node that is unhealthy or stopping takes step 4
 * anyway, and so does FAILOVER FORCE. That is a failover.
 *
 * A shard that has crashed takes no part in steps 1 and 2; crash.c stands in for it.
 *
 * In strong mode the fence is a cut, and in step 4 the primary steps down and names the successor,
 * which then campaigns.
 *
 * Invariant: a record with the reason of a handover names a node that has all earlier writes.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "placement/placement-local.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "util/util.h"

enum {
	REQUEST_US = 3000 * 1000, /* for which a request waits for its turn */
	SETTLED_US = 1000 * 1000, /* age of a link or a process that may get or lose partitions */
	PAUSE_US = 200 * 1000,    /* between two handovers */
	FAILED_PAUSE_US = 5000 * 1000,
	MERGE_US = 5000 * 1000, /* for which a node that was named tries to merge refused writes */
	PROMPT_US = 500 * 1000, /* more than the time between two reports */
};

void handover_request(struct mesh *m, const struct handover_request *request)
{
	struct handover *h = &m->primary.handover;
	const unsigned self = m->self.node_id;
	const bool is_asked = (request->from == 0 || request->from == self) && request->to != self;
	if (h->request.number != 0 || !is_asked)
		return;
	h->request = *request;
	h->requested_us = m->now.mono_us;
	m->primary.is_due = true;
}

bool handover_is_possible(const struct mesh *m)
{
	PARTSET_EACH (p, &m->primary.named) {
		if (m->primary.is_on && election_best_peer(m, p) != 0)
			return true;
	}
	return false;
}

/* ---- what to hand over: each function returns a partition's successor, or 0 ---- */

/* A peer that has just frozen still looks ready. */
static unsigned best_successor(const struct mesh *m, unsigned p)
{
	const unsigned prompt = election_best_peer_within(m, p, PROMPT_US);
	return prompt != 0 ? prompt : election_best_peer(m, p);
}

static unsigned for_shutdown(const struct mesh *m, unsigned p)
{
	return m->primary.host.is_stopping ? best_successor(m, p) : 0;
}

static unsigned for_health_failure(const struct mesh *m, unsigned p)
{
	/* A new process serves nothing at first, which is no failure. */
	bool lacks_copy = !partset_has(&m->ownership.serves, p) &&
			  elapsed_us(m, m->created_us) > PEER_DOWN_US;
	bool lacks_writes = !partset_has(&m->primary.active, p) &&
			    !election_was_named_within(m, MERGE_US) &&
			    (unmerged_blocker(m, p) != NULL || election_is_torn(m, p));
	/* A command that cannot be cancelled keeps it from beginning to lead. */
	bool is_busy = partset_has(&m->primary.busy.partitions, p) &&
		       !election_was_named_within(m, HANDOVER_US);
	if (m->primary.health_failure == NULL && !lacks_copy && !lacks_writes && !is_busy)
		return 0;
	return best_successor(m, p);
}

/* FAILOVER also waits for a node that has yet to catch up. */
static bool suits_request(const struct mesh *m, unsigned p, unsigned node_id)
{
	const struct peer_link *l = link_of_node(m, node_id);
	if (m->primary.handover.request.until_us == 0)
		return election_is_ready(m, p, node_id);
	return quorum_is_informed_by(m, l) && partset_has(&l->ownership.serves, p);
}

static unsigned for_request(const struct mesh *m, unsigned p)
{
	const struct handover_request *request = &m->primary.handover.request;
	if (request->number == 0)
		return 0;
	if (request->to != 0)
		return suits_request(m, p, request->to) ? request->to : 0;
	unsigned best = best_successor(m, p);
	for (unsigned i = 0; i < m->links && best == 0; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		if (suits_request(m, p, node_id) && !priority_bars(m, p, node_id))
			best = node_id;
	}
	return best;
}

static unsigned better_peer(const struct mesh *m, unsigned p)
{
	unsigned best = election_best_peer_within(m, p, PROMPT_US);
	if (best == 0 || election_priority(m, p, best) < election_priority(m, p, m->self.node_id))
		return 0;
	return best;
}

static unsigned for_leave(const struct mesh *m, unsigned p)
{
	return members_self(m)->state != MEMBER_ACTIVE ? better_peer(m, p) : 0;
}

/* An operator's choice stands until the next rebalance. Without cluster mode, the partitions only
 * gather on one node, in case the cluster has had that mode. */
static unsigned for_placement(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p);
	if (!m->primary.is_spread)
		return election_is_ready(m, p, leader_of(m, 0)->node_id) ? leader_of(m, 0)->node_id
									 : 0;
	if (record->reason == REASON_COMMAND && record->since_ms >= m->members.table.pins.version &&
	    ownership_is_owner(m, p))
		return 0;
	unsigned best = better_peer(m, p);
	/* A node whose link keeps breaking would interrupt clients each time that it returns. */
	if (best == 0 || elapsed_us(m, link_of_node(m, best)->stream->opened_us) < SETTLED_US)
		return 0;
	/* The placement still prefers a leaving node until the next tick. */
	return members_row(m, best)->state == MEMBER_ACTIVE ? best : 0;
}

/* In strong mode the node with the latest cut wins an election, whatever its replica-priority. */
static unsigned for_priority(const struct mesh *m, unsigned p)
{
	const unsigned best = m->now.mono_us < m->primary.yields_until_us ? better_peer(m, p) : 0;
	return best != 0 && priority_rank(m, best) > priority_rank(m, m->self.node_id) ? best : 0;
}

/* In order of priority. */
static const struct cause {
	enum primary_reason reason;
	unsigned (*successor)(const struct mesh *m, unsigned p);
} causes[] = {
	{ REASON_SHUTDOWN, for_shutdown },   { REASON_UNHEALTHY, for_health_failure },
	{ REASON_COMMAND, for_request },     { REASON_LEAVE, for_leave },
	{ REASON_PLACEMENT, for_placement }, { REASON_PLACEMENT, for_priority },
};

static bool is_urgent(enum primary_reason reason)
{
	return reason == REASON_SHUTDOWN || reason == REASON_UNHEALTHY;
}

/* Chooses the partitions and successors for this cause. Returns false if there are none. */
static bool plan(struct mesh *m, const struct cause *cause)
{
	struct primary *pr = &m->primary;
	struct handover *h = &pr->handover;
	/* Each attempt holds clients, so a handover that can wait leaves them time in between. */
	if (!is_urgent(cause->reason) && cause->reason != REASON_COMMAND &&
	    m->now.mono_us < h->retry_us)
		return false;
	/* Peers do not claim a partition whose record names a live node, even if it is inactive. */
	PARTSET_EACH (p, is_urgent(cause->reason) ? &pr->named : &pr->active) {
		h->successor[p] = (uint16_t)cause->successor(m, p);
		if (h->successor[p] != 0)
			partset_add(&h->partitions, p);
	}
	const unsigned first = partset_next(&h->partitions, 0);
	if (first == BH_PARTITIONS)
		return false;
	/* A sole primary's trouble with one shard is a reason to give up all partitions. */
	if (cause->reason == REASON_UNHEALTHY && !pr->is_spread) {
		h->partitions = pr->named;
		PARTSET_EACH (p, &pr->named)
			h->successor[p] = h->successor[first];
	}
	return true;
}

static void begin(struct mesh *m)
{
	struct primary *pr = &m->primary;
	struct handover *h = &pr->handover;
	const struct cause *cause = causes, *end = causes + sizeof(causes) / sizeof(*causes);
	if (elapsed_us(m, h->requested_us) > REQUEST_US || partset_is_empty(&pr->named))
		h->request.number = 0;
	while (cause < end && !plan(m, cause))
		cause++;
	if (cause == end)
		return;
	if (cause->reason == REASON_UNHEALTHY)
		events_log(m, true, "this node gives up being primary: %s",
			   pr->health_failure != NULL ? pr->health_failure
						      : "it is busy, or has not caught up");
	h->stage = HANDOVER_DRAINING;
	h->reason = cause->reason;
	h->choose = cause->successor;
	h->began_us = m->now.mono_us;
	m->routing.is_current = false;
	wake_in(m, BATCH_US);
}

/* ---- the steps ---- */

bool handover_is_drained(struct mesh *m)
{
	wake_in(m, BATCH_US); /* the proxies cannot wake gossip */
	return m->routing.is_current && m->routing.version != 0 &&
	       m->primary.host.drained_version == m->routing.version;
}

/* Strong mode: returns true if the last cut is committed, so that no reply up to it is in doubt,
 * and the peer can win the election. */
static bool has_last_cut(const struct mesh *m, const struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	return l != NULL && num_min(log->committed, l->consensus.accepted) >= log->held;
}

/* This node's own writes are acknowledged at once, all others with the next report. */
static bool has_all_writes(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (m->consensus != NULL)
		return m->consensus->log.fence_index != 0 && has_last_cut(m, l);
	const struct mesh_partition *part = &m->partition[p];
	if (!crash_knows_writes(part->channel) || !definition_acks_are_complete(m, l))
		return false;
	/* A crashed worker has not reported its last writes, but the backlog has them. */
	const bool has_crashed =
		part->channel->crash.due_us != 0 && !FAULT_BREAKS("crash.unreported");
	const struct vector *own = stored_get(has_crashed ? &part->fed : &part->applied);
	const struct span *acked = &l->peer->applied[p];
	for (const struct span *s = own->span; s < own->span + own->count; s++) {
		bool is_acked = span_covers(acked, s->last) && acked->first_ms <= s->first_ms;
		if (!is_acked && !vector_covers_span(peer_latest(l, p), s))
			return FAULT_BREAKS("primary.delivery");
	}
	return true;
}

/* Returns true if the successor has every write. Before the worker has confirmed the fence, there
 * may be writes that gossip has not seen. */
static bool is_delivered(const struct mesh *m, unsigned p)
{
	const struct handover *h = &m->primary.handover;
	return h->stage == HANDOVER_FENCED && !partset_has(&m->primary.unfenced, p) &&
	       election_is_ready(m, p, h->successor[p]) &&
	       has_all_writes(m, link_of_node(m, h->successor[p]), p);
}

static void end(struct mesh *m, uint64_t pause_us)
{
	struct primary *pr = &m->primary;
	if (pr->handover.reason == REASON_COMMAND)
		pr->handover.request.number = 0;
	/* The workers write again only from the next cut, so clients wait until then. */
	if (m->consensus != NULL && pr->handover.stage == HANDOVER_FENCED) {
		pr->holds_clients = m->consensus->is_due = true;
		pr->handover.resume_by_us = m->now.mono_us + HANDOVER_US;
		wake_in(m, 0);
	}
	pr->handover.stage = HANDOVER_NONE;
	pr->handover.partitions = (struct partset){ 0 };
	pr->handover.retry_us = m->now.mono_us + pause_us;
	pr->writable = pr->active;
	pr->unfenced = partset_without(pr->unfenced, &pr->active);
	m->routing.is_current = false;
}

static bool has_successor(const struct mesh *m, unsigned p)
{
	const struct handover *h = &m->primary.handover;
	return h->reason == REASON_COMMAND ? suits_request(m, p, h->successor[p])
					   : election_is_ready(m, p, h->successor[p]);
}

static void name_successor(struct mesh *m, enum primary_reason reason)
{
	struct consensus *c = m->consensus;
	BH_ASSERT(c->role == ROLE_PRIMARY && c->successor == 0);
	if (!has_successor(m, 0))
		return;
	c->successor = m->primary.handover.successor[0];
	c->reason = reason;
	c->is_due = true;
	m->primary.active = (struct partset){ 0 };
	m->primary.holds_clients = true;
	wake_in(m, 0);
	events_log(m, false, "this node steps down for node %u (%s)", c->successor,
		   reason_text(reason));
}

static void complete(struct mesh *m, bool is_safe)
{
	struct primary *pr = &m->primary;
	struct handover *h = &pr->handover;
	unsigned count = 0;
	if (m->consensus != NULL)
		name_successor(m, is_safe ? h->reason : REASON_UNFINISHED);
	PARTSET_EACH (p, &h->partitions) {
		if (m->consensus != NULL || !has_successor(m, p))
			continue;
		/* A node that never became active may lack its own predecessor's writes. */
		bool is_handover = is_safe && partset_has(&pr->active, p);
		BH_ASSERT(!is_handover || !partset_has(&pr->writable, p));
		BH_ASSERT(!is_handover || !partset_has(&pr->unfenced, p));
		BH_ASSERT(!is_handover || is_delivered(m, p));
		leaders_appoint(m, p, h->successor[p], is_handover ? h->reason : REASON_UNFINISHED);
		count++;
	}
	if (count > 0)
		events_log(m, !is_safe, "this node has given %u partitions to other primaries (%s)",
			   count, reason_text(is_safe ? h->reason : REASON_UNFINISHED));
	end(m, PAUSE_US);
}

static void give_up(struct mesh *m, unsigned p)
{
	const struct handover *h = &m->primary.handover;
	if (h->stage == HANDOVER_DRAINING || partset_has(&m->primary.unfenced, p))
		events_log(m, true,
			   "a handover failed: commands on this node did not finish in time; it "
			   "stays primary");
	else
		events_log(m, true,
			   "a handover failed: node %u did not confirm the last writes in time; "
			   "this node stays primary",
			   h->successor[p]);
	end(m, FAILED_PAUSE_US);
}

/* A shutdown waits for a slow command or a lagging successor for as long as it may. */
static bool is_overdue(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct handover *h = &pr->handover;
	const bool is_healthy = pr->health_failure == NULL;
	/* In strong mode no further cut can be made, so there is nothing else to wait for. */
	if (m->crashes.is_due)
		return elapsed_us(m, h->began_us) >= CRASH_WAIT_US ||
		       (m->consensus != NULL && has_last_cut(m, link_of_node(m, h->successor[0])));
	if (h->reason == REASON_COMMAND && h->request.until_us != 0 && is_healthy &&
	    !pr->host.is_stopping)
		return m->now.mono_us >= h->request.until_us;
	if (h->reason == REASON_SHUTDOWN && is_healthy && m->now.mono_us < pr->host.stop_by_us)
		return false;
	return elapsed_us(m, h->began_us) >= HANDOVER_US;
}

/* Returns true if a failover is better than remaining the primary, or the operator says so. */
static bool must_complete(const struct mesh *m)
{
	const struct handover *h = &m->primary.handover;
	return is_urgent(h->reason) || (h->reason == REASON_COMMAND && h->request.is_forced &&
					m->now.mono_us >= h->request.until_us);
}

/* An operator's successor gets the whole time, since a script may keep it busy until it is
 * cancelled. */
static bool has_lost_successor(const struct mesh *m, unsigned p)
{
	const struct handover *h = &m->primary.handover;
	return !has_successor(m, p) &&
	       (h->reason != REASON_COMMAND ||
		!quorum_is_informed_by(m, link_of_node(m, h->successor[p])));
}

static void review_successors(struct mesh *m)
{
	struct handover *h = &m->primary.handover;
	PARTSET_EACH (p, &h->partitions) {
		const unsigned best = h->choose(m, p);
		if (best != 0)
			h->successor[p] = (uint16_t)best;
	}
}

void handover_step(struct mesh *m)
{
	struct handover *h = &m->primary.handover;
	if (h->stage == HANDOVER_NONE) {
		if (m->primary.has_quorum) /* otherwise it may have been replaced already */
			begin(m);
		return;
	}
	crash_hand_over(m);
	/* An earlier fence would fail the commands that are in flight. */
	if (h->stage == HANDOVER_DRAINING && handover_is_drained(m)) {
		h->stage = HANDOVER_FENCED;
		leaders_revoke(m, &h->partitions);
		m->routing.is_current = false;
	}
	review_successors(m);
	unsigned p = partset_next(&h->partitions, 0);
	while (p < BH_PARTITIONS && is_delivered(m, p))
		p = partset_next(&h->partitions, p + 1);
	if (p == BH_PARTITIONS)
		complete(m, true);
	else if (is_overdue(m) && must_complete(m))
		complete(m, false);
	else if (is_overdue(m) || has_lost_successor(m, p))
		give_up(m, p);
}

enum handover_kind handover_kind(const struct mesh *m)
{
	const struct handover *h = &m->primary.handover;
	if (h->request.number != 0 && !partset_is_empty(&m->primary.named))
		return HANDOVER_REQUESTED;
	if (leaders_await_successor(m))
		return h->reason == REASON_COMMAND ? HANDOVER_REQUESTED : HANDOVER_AUTOMATIC;
	return h->stage != HANDOVER_NONE ? HANDOVER_AUTOMATIC : NO_HANDOVER;
}

/* ---- FAILOVER ---- */

void mesh_begin_failover(struct mesh *m, unsigned to, uint64_t timeout_ms, bool is_forced)
{
	const uint64_t timeout_us = num_min(timeout_ms, UINT64_MAX / 2000) * 1000;
	handover_request(m, &(struct handover_request){ .number = 1,
							.to = to,
							.until_us = m->now.mono_us + timeout_us,
							.is_forced = is_forced });
}

void mesh_abort_failover(struct mesh *m)
{
	struct handover *h = &m->primary.handover;
	if (h->stage != HANDOVER_NONE && h->reason == REASON_COMMAND) {
		events_log(m, false,
			   "FAILOVER ABORT has ended the handover; this node stays primary");
		end(m, PAUSE_US);
	}
	h->request.number = 0;
	m->primary.is_due = true;
}
