/* Workers that a slow read keeps busy during a change of primary (ADR 254).
 *
 * A busy worker applies no write and sends no state, and no node may lead without the writes that
 * its node has. So the read has to end if the change depends on that worker. This node sees for
 * itself when an election does. A primary that waits for a successor or for acknowledgements says
 * so in its leases. The workers then cancel their scripts (worker/request/script.c). Any
 * other command ends by itself.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/busy.h"
#include "state/lookup.h"
#include "sync/diverged/diverged.h"
#include "sync/sync.h"

enum {
	SLOW_US = 100 * 1000, /* far longer than a poll or a handover normally takes */
	BUSY_US = 500 * 1000, /* less than it takes to suspect a primary */
};

static struct partset find_unanswered(const struct worker_channel *channels, unsigned shards,
				      uint64_t now_us, uint64_t for_us)
{
	struct partset found = { 0 };
	for (const struct worker_channel *c = channels; c < channels + shards; c++) {
		if (!c->is_ready || !c->is_polling || now_us < c->polled_us + for_us ||
		    FAULT_BREAKS("primary.slow_read"))
			continue;
		for (unsigned p = c->first; p < c->end; p++)
			partset_add(&found, p);
	}
	return found;
}

static struct partset find_slow(const struct mesh *m)
{
	return find_unanswered(m->channel, m->self.shards, m->now.mono_us, SLOW_US);
}

void busy_assess(struct busy *b, const struct worker_channel *channels, unsigned shards,
		 const struct partset *active, uint64_t now_us)
{
	b->partitions = partset_without(find_unanswered(channels, shards, now_us, BUSY_US), active);
}

static bool is_ahead_of(const struct mesh_partition *part, const struct peer_link *l, unsigned p)
{
	return partset_has(&l->ownership.wants, p) &&
	       !stored_includes(&l->report.latest[p], &part->fed);
}

/* Returns true if a round may have writes that the peer lacks. It waits for a busy worker even if
 * they are for other shards. Those of an abandoned round have left `fed`. */
static bool may_merge_round(const struct mesh *m, const struct peer_link *l,
			    const struct worker_channel *channel)
{
	PARTSET_EACH (p, &m->intake.in_round) {
		if (m->round.stage == ROUND_ABANDONED || is_ahead_of(&m->partition[p], l, p))
			return channel->is_ready;
	}
	return false;
}

/* Returns the link to the node that a failover has named, until that takes writes. */
static const struct peer_link *find_successor(const struct mesh *m, unsigned p)
{
	const struct leadership_record *record = leader_of(m, p);
	const struct peer_link *l = link_of_node(m, record->node_id);
	if (l == NULL || reason_is_handover(record->reason))
		return NULL;
	return partset_has(&l->primary.stance.writing, p) ? NULL : l;
}

/* Returns true if the worker has writes, or is about to, that its last report did not show and
 * that the successor lacks. One that is down has published its own before it replied to them. */
static bool has_unreported(const struct mesh_partition *part, const struct peer_link *l, unsigned p)
{
	const struct worker_channel *channel = part->channel;
	if (channel->is_ready)
		return is_ahead_of(part, l, p) && !stored_includes(&part->applied, &part->fed);
	if (channel->crash.is_stopped &&
	    channel->scanned < load_acquire(&channel->page->replica.committed_own))
		return true;
	return part->own_last != 0 && partset_has(&l->ownership.wants, p) &&
	       !vector_covers(peer_latest(l, p), part->own_last);
}

struct partset busy_unreported(const struct mesh *m)
{
	const struct partset slow = find_slow(m);
	struct partset unreported = { 0 };
	if (m->consensus != NULL || FAULT_BREAKS("primary.unreported"))
		return unreported;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct mesh_partition *part = &m->partition[p];
		if (part->channel->is_ready ? !partset_has(&slow, p) : !part->channel->has_reported)
			continue;
		const struct peer_link *l = find_successor(m, p);
		if (l != NULL && leader_of(m, p)->reason != REASON_FORCED &&
		    !terms_has_diverged(m, l, p) &&
		    !report_is_unsynced(m, &l->push.cursor[part->channel->shard]) &&
		    (has_unreported(part, l, p) || may_merge_round(m, l, part->channel)))
			partset_add(&unreported, p);
	}
	const struct partset named = partset_common(unreported, &m->primary.named);
	BH_ASSERT(partset_is_empty(&named)); /* it would wait for itself */
	return unreported;
}

/* ---- elections ---- */

/* Returns true if the partition gets no primary without this node's worker. */
static bool is_needed_for(const struct mesh *m, unsigned p)
{
	const struct mesh_partition *part = &m->partition[p];
	if (partset_has(&m->primary.named, p))
		return true;
	if (!partset_has(&m->primary.vacant, p)) {
		const struct peer_link *l = find_successor(m, p);
		return l != NULL && l->report.has_arrived &&
		       (is_ahead_of(part, l, p) || may_merge_round(m, l, part->channel));
	}
	if (election_best_peer(m, p) != 0)
		return false;
	/* A peer may be unready only because it lags behind this node. */
	bool is_needed = !priority_bars(m, p, m->self.node_id);
	for (unsigned i = 0; i < m->links && !is_needed; i++)
		is_needed =
			quorum_is_informed_by(m, m->link[i]) && is_ahead_of(part, m->link[i], p);
	return is_needed;
}

/* In strong mode the winner needs the workers of a majority, whoever it is, until it serves. A node
 * that alone has lost the primary causes no election. */
static bool is_voting(const struct mesh *m)
{
	bool has_free_peer = false;
	for (unsigned i = 0; i < m->links; i++)
		has_free_peer |= m->link[i]->consensus.election.is_free;
	const struct consensus *c = m->consensus;
	const bool is_beginning = c->role == ROLE_PRIMARY && c->successor == 0 &&
				  (c->log.committed == 0 || partset_is_empty(&m->primary.active));
	return c->role == ROLE_CANDIDATE || c->role == ROLE_ELECTED || is_beginning ||
	       (has_free_peer && !partset_is_empty(&m->primary.vacant));
}

static bool election_needs_workers(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	if (!pr->has_quorum)
		return false;
	if (m->consensus != NULL)
		return is_voting(m);
	struct partset slow = find_slow(m);
	slow = partset_without(partset_common(slow, &m->ownership.serves), &pr->active);
	PARTSET_EACH (p, &slow) {
		if (is_needed_for(m, p))
			return true;
	}
	return false;
}

/* ---- a primary that waits ---- */

static bool is_lagging(const struct peer_link *l, const struct worker_channel *channels,
		       unsigned shards)
{
	for (unsigned i = 0; i < shards; i++) {
		if (l->ack.acked[i] < load_acquire(&channels[i].page->replica.committed_own))
			return true;
	}
	return false;
}

static bool awaits_peers(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	const struct consensus *c = m->consensus;
	const bool is_stopping = pr->host.is_stopping || pr->host.wants_to_stop;
	if (pr->handover.stage == HANDOVER_FENCED)
		return true;
	for (unsigned i = 0; i < m->links && is_stopping; i++) {
		if (is_lagging(m->link[i], m->channel, m->self.shards))
			return true;
	}
	/* In strong mode a commit needs the workers of a majority. */
	if (c != NULL && c->role == ROLE_PRIMARY &&
	    (c->log.committed == 0 || elapsed_us(m, c->settled_us) > SILENCE_US))
		return true;
	if (partset_is_empty(&pr->named) || pr->handover.stage != HANDOVER_NONE)
		return false;
	return pr->handover.request.number != 0 ||
	       ((is_stopping || pr->health_failure != NULL) && !handover_is_possible(m));
}

void busy_review(struct busy *b, const struct mesh *m)
{
	if (!awaits_peers(m))
		b->awaiting_us = 0;
	else if (b->awaiting_us == 0)
		b->awaiting_us = m->now.mono_us;
	b->needs_workers = election_needs_workers(m);
	for (unsigned i = 0; i < m->links; i++)
		b->needs_workers |= quorum_is_informed_by(m, m->link[i]) &&
				    (m->link[i]->primary.notices & NOTICE_AWAITS_WORKERS);
}

bool busy_awaits_peers(const struct busy *b, uint64_t now_us)
{
	BH_ASSERT(b->awaiting_us <= now_us);
	return b->awaiting_us != 0 && now_us - b->awaiting_us > SLOW_US;
}

bool mesh_needs_workers(const struct mesh *m)
{
	return m->primary.is_on && m->primary.busy.needs_workers;
}
