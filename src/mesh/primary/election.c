/* How a node becomes primary.
 *
 * The best of the ready nodes takes the next term of a vacant partition. Nodes may disagree about
 * who that is, so a record alone gives no right to write. Whatever made the record, its node leads
 * only once every peer that it hears has announced the same record and has stopped writing, and all
 * that those peers have reported has arrived. A peer's report precedes its announcement. That holds
 * however long a peer's shard is busy or down, since what the primary lacks is set aside (ADR 254).
 *
 * A record that a handover gave to this process needs no agreement from a silent peer: its
 * predecessor was the only writer, and a rival needs this node's agreement. So a frozen member
 * delays nothing. That holds only once the predecessor's process has announced the record, if this
 * node's previous record named it, and if each peer that an earlier record named has announced a
 * later one. Otherwise this node may have given its agreement already: to a rival, or to a former
 * primary that has restarted and lost its records.
 *
 * Invariant: an active partition has a record that names this gossip process.
 */
#include "primary/primary.h"

#include <inttypes.h>

#include "bulkhead/base/panic.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "util/util.h"

enum {
	WAL_PATIENCE_US = 1000 * 1000,
	SHARD_PATIENCE_US = 3000 * 1000, /* far more than a worker takes to restart */
	LAG_MAX_US = 1000 * 1000,
	FROZEN_US = TICK_US + TICK_US / 2, /* a report has not come */
};

/* In strong mode the election decides, so that `cluster recover` works during a repair. */
static bool is_incomplete(const struct mesh *m, const struct worker_channel *channel)
{
	return m->consensus == NULL && is_shard_lost(m, channel);
}

/* Returns why this node should not be a primary, or NULL. A short failure does not count, because a
 * handover would interrupt clients for longer. */
static const char *find_health_failure(struct mesh *m)
{
	struct primary *pr = &m->primary;
	bool is_wal_good = true, are_shards_good = true, has_wal_failed = false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		is_wal_good &= log_words_refusal(&m->channel[i].page->log) == 0;
		has_wal_failed |= m->channel[i].page->log.error != 0;
		are_shards_good &= m->channel[i].is_ready && !is_incomplete(m, &m->channel[i]);
	}
	if (is_wal_good)
		pr->wal_good_us = m->now.mono_us;
	if (are_shards_good)
		pr->shards_good_us = m->now.mono_us;
	if (m->crashes.is_due)
		return "a shard is recovering from a crash";
	if (elapsed_us(m, pr->wal_good_us) > WAL_PATIENCE_US)
		return has_wal_failed ? "its WAL cannot be written"
				      : "a shard is stalled, by its disk or a slow command";
	if (elapsed_us(m, pr->shards_good_us) > SHARD_PATIENCE_US)
		return "a shard is down";
	if (election_member_in_other_mode(m) != 0)
		return "it has restarted while a member has another mode";
	return pr->host.has_no_proxy ? "no proxy runs" : NULL;
}

static bool has_writes_of(const struct mesh_partition *part, const struct link_report *report,
			  unsigned p)
{
	return report->has_arrived && stored_includes(&part->applied, &report->latest[p]);
}

/* Returns true if all that `ours` lacks of `theirs` was written by that node, or is the mark with
 * which a primary begins its term. */
static bool lacks_only(const struct vector *ours, const struct vector *theirs, unsigned node_id)
{
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (span_node(s) != node_id && !term_is_plain(span_term(s)) &&
		    !vector_covers_span(ours, s))
			return false;
	}
	return true;
}

/* The writes of a torn peer may lack earlier ones. */
static bool cannot_send(const struct peer_link *l, unsigned p)
{
	return report_shard(l, p)->is_stalled || peer_is_torn(l, p);
}

static bool is_forced(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p);
	return record->reason == REASON_FORCED && record->instance == m->self.instance;
}

/* Returns true if this node may lead without writes that the peer has. */
static bool may_pass_over(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	/* Raft's election protects the committed ones. */
	if (m->consensus != NULL)
		return report_shard(l, p)->is_stalled;
	/* They belong to another history. */
	if (partset_has(&l->primary.deferred, p))
		return true;
	/* A failed disk holds them back, and no client has had a reply to them. */
	if (report_shard(l, p)->is_unsynced && !terms_has_diverged(m, l, p) &&
	    lacks_only(stored_get(&m->partition[p].applied), peer_latest(l, p), l->peer->node_id))
		return true;
	return cannot_send(l, p) && (is_forced(m, p) || FAULT_BREAKS("primary.busy"));
}

const struct peer_link *election_stalled_peer(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (reach_hears(m, l) && cannot_send(l, p) && !may_pass_over(m, l, p) &&
		    (!has_writes_of(&m->partition[p], &l->report, p) ||
		     partset_has(&l->primary.stance.writing, p)))
			return l;
	}
	return NULL;
}

/* Returns true if this node would have to fetch the peer's writes while clients wait. */
static bool lags_behind(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return terms_has_diverged(m, l, p) ||
	       elapsed_us(m, l->report.target[p].since_us) > LAG_MAX_US;
}

/* An earlier process's forced failover does not count. */
bool election_is_torn(const struct mesh *m, unsigned p)
{
	return m->integrity.state == DATA_TORN && !partset_has(&m->primary.active, p) &&
	       !is_forced(m, p) && !FAULT_BREAKS("prefix.lead");
}

/* Nodes in different modes refuse each other, so during a rolling change the restarted ones cannot
 * get the writes that the others take meanwhile. They must not lead until those have changed too.
 *
 * A node that has been linked to the member since its start belongs to the group that has not
 * changed, and may lead. So one member with a wrong setting does not prevent a failover. In strong
 * mode, Raft's election already requires every committed write. */
unsigned election_member_in_other_mode(const struct mesh *m)
{
	const struct members *ms = &m->members;
	for (unsigned i = 0; i < ms->table.rows && m->consensus == NULL; i++) {
		const struct peer *peer = ms->peer[i];
		if (peer != NULL && peer->has_other_mode && peer->protocol_max == 0 &&
		    !member_is_removed(&ms->table.row[i]))
			return peer->node_id;
	}
	return 0;
}

/* Returns the partitions that this node could lead now. */
static struct partset find_ready(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct partset none = { 0 };
	/* Clients would wait for a busy shard, while another node could serve them. */
	struct partset ready = partset_without(m->ownership.serves, &pr->busy.partitions);
	/* It would get no lease. */
	if (!pr->has_quorum)
		return none;
	/* This process is about to end, and clients would be interrupted twice. */
	if (pr->host.is_stopping || pr->host.is_restarting)
		return none;
	/* It cannot take writes now. Unlike a primary, a successor gets no grace period. */
	if (pr->host.has_no_proxy || pr->wal_good_us != m->now.mono_us ||
	    pr->shards_good_us != m->now.mono_us || m->members.table.is_read_only)
		return none;
	/* A member with the old placement rule may still be the primary (rule_change.c). */
	if (m->members.table.rule_change.refuses_writes)
		return none;
	if (election_member_in_other_mode(m) != 0)
		return none;
	for (unsigned p = 0; p < BH_PARTITIONS && m->integrity.state != DATA_WHOLE; p++) {
		if (m->integrity.state == DATA_TORN
			    ? election_is_torn(m, p)
			    : !partset_has(&pr->active, p) && !is_forced(m, p))
			partset_remove(&ready, p);
	}
	/* Replacing a partition empties its shard's backlog, from which a primary sends. */
	if (divergence_awaits_copy(m) && !FAULT_BREAKS("primary.latest"))
		ready = partset_common(ready, &pr->active);
	/* A transfer target still has to win the election. */
	if (m->consensus != NULL && !pr->is_eligible)
		return none;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		PARTSET_EACH (p, &l->report.behind) {
			if (reach_hears(m, l) && !may_pass_over(m, l, p) && lags_behind(m, l, p))
				partset_remove(&ready, p);
		}
	}
	/* A sole primary leads all partitions or none. */
	return pr->is_spread || partset_count(&ready) == BH_PARTITIONS ? ready : none;
}

static struct partset find_followed(const struct mesh *m)
{
	struct partset followed = m->primary.followed;
	partset_join(&followed, &m->primary.active);
	for (unsigned i = 0; i < m->links; i++) {
		const struct stance *theirs = &m->link[i]->primary.stance;
		/* A peer that has just started may not know yet that its workers are fenced. */
		const struct partset led = partset_common(theirs->writing, &theirs->ready);
		if (quorum_is_informed_by(m, m->link[i]))
			partset_join(&followed, &led);
	}
	return partset_common(followed, &m->primary.stance.ready);
}

void election_assess(struct mesh *m)
{
	struct primary *pr = &m->primary;
	pr->is_spread = pr->stance.is_cluster && m->consensus == NULL;
	for (unsigned i = 0; i < m->links; i++) {
		const struct link_primary *theirs = &m->link[i]->primary;
		/* The clients of a node without cluster mode need one primary for all keys. */
		pr->is_spread &= !theirs->has_arrived || theirs->stance.is_cluster;
	}
	pr->health_failure = find_health_failure(m);
	priority_announce(m);
	unmerged_assess(m);
	busy_assess(&pr->busy, m->channel, m->self.shards, &pr->active, m->now.mono_us);
	pr->stance.ready = find_ready(m);
	pr->followed = find_followed(m);
}

uint64_t election_priority(const struct mesh *m, unsigned p, unsigned node_id)
{
	/* Ranking by replica-priority would gather all partitions on one node. */
	if (m->primary.is_spread)
		return (uint64_t)!priority_bars(m, p, node_id) << 32 |
		       placement_priority(&m->ownership.placement, p, node_id);
	const uint64_t is_active = members_row(m, node_id)->state == MEMBER_ACTIVE;
	return (is_active << 31 | priority_rank(m, node_id)) << 16 | (NODE_ID_MAX - node_id);
}

bool election_is_ready(const struct mesh *m, unsigned p, unsigned node_id)
{
	const struct peer_link *l = link_of_node(m, node_id);
	return quorum_is_informed_by(m, l) && partset_has(&l->primary.stance.ready, p);
}

unsigned election_best_peer_within(const struct mesh *m, unsigned p, uint64_t silence_us)
{
	unsigned best = 0;
	for (unsigned i = 0; i < m->links; i++) {
		unsigned id = m->link[i]->peer->node_id;
		if (election_is_ready(m, p, id) && !priority_bars(m, p, id) &&
		    elapsed_us(m, m->link[i]->stream->received_us) < silence_us &&
		    (best == 0 || election_priority(m, p, id) > election_priority(m, p, best)))
			best = id;
	}
	return best;
}

unsigned election_best_peer(const struct mesh *m, unsigned p)
{
	return election_best_peer_within(m, p, PEER_DOWN_US);
}

/* ---- vacant partitions ---- */

/* Returns true if every peer that is heard has announced its records. Until then, a partition that
 * looks vacant may have a primary. */
static bool is_informed(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]) && !m->link[i]->primary.has_arrived)
			return false;
	}
	return true;
}

/* A node that is alone leads under term 0, so that it cannot displace the primary of a cluster
 * that it joins later. If it is the one that is joined, it goes on under the first term. */
static void review_lone_row(struct mesh *m, unsigned p)
{
	struct primary *pr = &m->primary;
	struct leadership_record *record = &m->members.table.primary[p];
	if (!partset_has(&m->ownership.serves, p)) {
		leaders_store(m, p, &(struct leadership_record){ 0 });
	} else if (m->links > 0 && is_informed(m)) {
		record->term = 1;
		m->members.version++;
		m->routing.is_current = false;
		pr->is_due = true;
	}
}

/* The nodes of a new cluster become ready one after the other. A short wait for the preferred one
 * saves a handover. */
static bool awaits_founder(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links && leader_of(m, p)->term == 0; i++) {
		const struct peer_link *l = m->link[i];
		if (elapsed_us(m, l->stream->opened_us) < PEER_DOWN_US &&
		    election_priority(m, p, l->peer->node_id) >
			    election_priority(m, p, m->self.node_id))
			return true;
	}
	return false;
}

/* Takes the next term of a vacant partition, unless a better node is expected to. */
static void claim(struct mesh *m, unsigned p)
{
	const unsigned self = m->self.node_id, rival = election_best_peer(m, p);
	if (rival != 0 && election_priority(m, p, rival) > election_priority(m, p, self))
		return;
	if (priority_bars(m, p, self) || awaits_founder(m, p))
		return;
	if (leader_of(m, p)->term == 0 && members_count(m) == 1)
		leaders_store(m, p,
			      &(struct leadership_record){ .since_ms = m->now.wall_ms,
							   .instance = m->self.instance,
							   .node_id = (uint16_t)self });
	else
		leaders_appoint(m, p, self,
				leader_of(m, p)->term == 0 ? REASON_FIRST : REASON_DOWN);
	partset_remove(&m->primary.vacant, p);
}

/* ---- activation ---- */

/* Returns true if the previous primary is known to have handed the partition to this process. */
static bool is_handed(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p);
	return reason_is_handover(record->reason) && record->instance == m->self.instance &&
	       partset_has(&m->primary.vouched, p);
}

/* Returns true if this node may have missed writes, and has its quorum only with peers that are
 * loading. Those may be the only ones that have the writes. */
static bool needs_loading_peers(const struct mesh *m, unsigned p)
{
	unsigned loaded = 1;
	for (unsigned i = 0; i < m->links; i++)
		loaded += reach_hears(m, m->link[i]) && !report_shard(m->link[i], p)->is_loading;
	return loaded < quorum_size(m) && !partset_has(&m->primary.followed, p) &&
	       !FAULT_BREAKS("primary.loading");
}

/* Returns true if this node need not wait for the peer before it leads the partition. */
static bool has_confirmed(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct link_primary *theirs = &l->primary;
	const struct leadership_record *record = leader_of(m, p);
	bool is_excused = is_handed(m, p) && elapsed_us(m, l->stream->received_us) > FROZEN_US;
	bool agrees = theirs->has_arrived &&
		      (is_excused || theirs->rank[p] == leadership_rank(record)) &&
		      !partset_has(&theirs->stance.writing, p);
	/* Otherwise the peer may be a second writer, or may agree to one. */
	if (!agrees && !FAULT_BREAKS("primary.agreement"))
		return false;
	if (report_shard(l, p)->is_loading && needs_loading_peers(m, p))
		return false;
	/* A primary that lacks a write could grant a lock twice. */
	return has_writes_of(&m->partition[p], &l->report, p) || may_pass_over(m, l, p) ||
	       FAULT_BREAKS("primary.catch_up");
}

const struct peer_link *election_awaited(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]) && !has_confirmed(m, m->link[i], p))
			return m->link[i];
	}
	return NULL;
}

/* A node closes its links when it has reloaded a shard, and may then be the only one with the last
 * writes. So a closed link counts as a failure no sooner here than it does for an election. */
static bool awaits_new_link(const struct mesh *m, unsigned p)
{
	if (is_handed(m, p) || is_forced(m, p))
		return false;
	for (const struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		if (peer->link == NULL && m->now.mono_us < peer->primary.trusted_until_us &&
		    elapsed_us(m, peer->primary.closed_us) < CLOSED_WAIT_US)
			return true;
	}
	return false;
}

/* Returns true while a member that is not heard may still connect to this new process. */
static bool expects_member(const struct mesh *m)
{
	if (elapsed_us(m, m->created_us) >= PEER_DOWN_US)
		return false;
	for (const struct peer *peer = m->peer; peer < m->peer + MESH_PEERS_MAX; peer++) {
		if (peer->node_id != 0 && peer->link == NULL && reach_relay(m, peer) != NULL)
			return true;
	}
	return 2 * m->primary.heard <= members_count(m);
}

/* Returns true if a peer may have writes that this node is about to lead without. */
static bool may_lack_writes(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		PARTSET_EACH (p, &m->primary.named) {
			if (report_shard(m->link[i], p)->is_stalled ||
			    may_pass_over(m, m->link[i], p))
				return true;
		}
	}
	return false;
}

/* This node may have handed the partition on before its restart, and lost that record. Only a
 * member that it does not hear could know, so to resume without one is a failover. The same goes
 * for a peer whose writes cannot arrive, which may include some that this node has lost. */
static bool may_resume(struct mesh *m, unsigned p)
{
	if ((m->primary.heard >= members_count(m) && !may_lack_writes(m)) ||
	    FAULT_BREAKS("primary.restart")) {
		m->members.table.primary[p].instance = m->self.instance;
		return true;
	}
	if (!expects_member(m))
		leaders_appoint(m, p, m->self.node_id, REASON_RESTART);
	return false;
}

/* Likewise only a member that is not heard could know of a rival to a doubtful handover. */
static bool may_succeed(struct mesh *m, unsigned p)
{
	if (!reason_is_handover(leader_of(m, p)->reason) || is_handed(m, p) ||
	    m->primary.heard >= members_count(m))
		return true;
	leaders_appoint(m, p, m->self.node_id, REASON_UNFINISHED);
	return false;
}

bool election_was_named_within(const struct mesh *m, uint64_t us)
{
	return m->primary.named_us != 0 && elapsed_us(m, m->primary.named_us) < us;
}

/* After a failover, a peer may be the only one that has a library or user which WAIT has counted.
 * Its offers precede its agreement. One that this node refuses must not keep it from leading. */
static bool awaits_definitions(const struct mesh *m, unsigned p)
{
	enum { PATIENCE_US = 1000 * 1000 };
	return !reason_is_handover(leader_of(m, p)->reason) &&
	       election_was_named_within(m, PATIENCE_US) && !definitions_have_arrived(m);
}

static void activate(struct mesh *m)
{
	struct primary *pr = &m->primary;
	const struct partset waiting = partset_without(pr->named, &pr->active);
	struct partset confirmed = { 0 };
	PARTSET_EACH (p, &waiting) {
		/* The local copy is incomplete, or its vector is not known. */
		if (!partset_has(&m->ownership.serves, p) || !m->partition[p].channel->is_ready)
			continue;
		/* New writes would bypass the handover's fence. */
		if (partset_has(&pr->handover.partitions, p))
			continue;
		if (election_awaited(m, p) == NULL && !awaits_new_link(m, p) &&
		    !awaits_definitions(m, p) && !election_is_torn(m, p))
			partset_add(&confirmed, p);
	}
	/* The clients of a sole primary expect it to write every key. */
	if (partset_is_empty(&confirmed) ||
	    (!pr->is_spread && !partset_equals(&confirmed, &waiting)))
		return;
	if ((pr->is_spread ? intake_has_any(m, &confirmed) : !intake_is_idle(m)) ||
	    election_member_in_other_mode(m) != 0)
		return;
	PARTSET_EACH (p, &confirmed) {
		if (leader_of(m, p)->instance == m->self.instance ? !may_succeed(m, p)
								  : !may_resume(m, p))
			partset_remove(&confirmed, p);
	}
	const struct partset unmarked = terms_mark(m, &confirmed);
	confirmed = partset_without(confirmed, &unmarked);
	if (partset_is_empty(&confirmed) || (!pr->is_spread && !partset_is_empty(&unmarked)))
		return;
	BH_ASSERT(pr->has_quorum && m->consensus == NULL);
	integrity_note_leading(m);
	partset_join(&pr->active, &confirmed);
	partset_join(&pr->writable, &confirmed);
	pr->unfenced = partset_without(pr->unfenced, &confirmed);
	m->routing.is_current = false;
	const struct leadership_record *record = leader_of(m, partset_next(&confirmed, 0));
	events_log(m, false, "this node is the primary of %u partitions, in epoch %" PRIu64 " (%s)",
		   partset_count(&pr->active), record->term, reason_text(record->reason));
}

void election_step(struct mesh *m)
{
	struct primary *pr = &m->primary;
	PARTSET_EACH (p, &pr->named) {
		if (leader_of(m, p)->term == 0)
			review_lone_row(m, p);
	}
	/* This node may be the one that is cut off. Its term would later depose the primary. */
	if (!pr->has_quorum)
		return;
	const struct partset open = partset_common(pr->vacant, &pr->stance.ready);
	if (!partset_is_empty(&open) && is_informed(m)) {
		PARTSET_EACH (p, &open)
			claim(m, p);
	}
	(void)terms_mark(m, &pr->writable);
	activate(m);
}
