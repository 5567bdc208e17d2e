/* Finds out whether a change of primary has kept this node's writes.
 *
 * In a partition that this node has written and no longer leads, they are *settled* if the primary
 * takes writes and has the last one. That is so right after a handover. They are *lost* if a peer
 * has a later term and lacks that write. Until one of the two is known, WAIT counts no peer: one
 * that has agreed to a successor may still take the write, and then has to give it up.
 *
 * The vectors say which stamps are lost, but a proxy knows only when it answered its client. So
 * this file keeps samples of the node's stamps with their time. The latest sample that the later
 * history includes gives a time before which nothing is lost.
 *
 * Invariant: a partition is unsettled from before its loss is found until its copy is replaced.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/crdt/term.h"
#include "bulkhead/mesh/own_writes.h"
#include "state/lookup.h"

struct partset mesh_unsettled_partitions(const struct mesh *m)
{
	return m->primary.own.unsettled;
}

bool mesh_take_loss(struct mesh *m, struct mesh_loss *ret)
{
	struct own_writes *own = &m->primary.own;
	const unsigned p = partset_next(&own->unpublished, 0);
	if (p == BH_PARTITIONS)
		return false;
	partset_remove(&own->unpublished, p);
	*ret = (struct mesh_loss){ p, own->kept_us[p] };
	return true;
}

/* ---- settled writes ---- */

static bool is_settled(const struct mesh *m, unsigned p)
{
	const struct mesh_partition *part = &m->partition[p];
	/* Its last write is not known yet. */
	if (!part->channel->has_reported || partset_has(&m->primary.unfenced, p))
		return false;
	if (part->own_last == 0)
		return true;
	const struct leadership_record *record = leader_of(m, p);
	const struct peer_link *l = link_of_node(m, record->node_id);
	/* A peer that has just started may not know yet that its workers are fenced. */
	return quorum_is_informed_by(m, l) && l->primary.rank[p] == leadership_rank(record) &&
	       partset_has(&l->primary.stance.writing, p) &&
	       partset_has(&l->primary.stance.ready, p) &&
	       vector_covers(peer_latest(l, p), part->own_last);
}

static struct partset find_unsettled(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	struct partset unsettled = { 0 };
	if (!pr->is_on || pr->switching_us != 0 || FAULT_BREAKS("primary.unsettled"))
		return unsettled;
	/* In strong mode only a write whose reply was an error can be lost (redirect/strong.c). */
	if (m->consensus != NULL)
		return m->consensus->log.is_leading || m->consensus->log.source != NULL
			       ? unsettled
			       : partset_all();
	const struct partset inactive = partset_without(partset_all(), &pr->active);
	PARTSET_EACH (p, &inactive) {
		if (!is_settled(m, p))
			partset_add(&unsettled, p);
	}
	/* Without cluster mode a proxy does not know which partitions a client has written. */
	return pr->stance.is_cluster || partset_is_empty(&unsettled) ? unsettled : partset_all();
}

bool own_writes_review(struct own_writes *own, const struct mesh *m)
{
	const struct partset unsettled = find_unsettled(m);
	const bool has_changed = !partset_equals(&unsettled, &own->unsettled);
	own->unsettled = unsettled;
	own->lost = partset_common(own->lost, &unsettled);
	return has_changed;
}

/* ---- lost writes ---- */

static uint64_t find_kept_us(const struct shard_samples *samples, const uint64_t stamps[2],
			     const struct vector *history)
{
	uint64_t kept_us = 0;
	for (unsigned i = 0; i < 2; i++) {
		if (stamps[i] == 0 || vector_covers(history, stamps[i]))
			kept_us = num_max(kept_us, samples->taken_us[i]);
	}
	return kept_us;
}

static bool find_losses(struct own_writes *own, const struct mesh_partition *partitions,
			const struct link_report *report)
{
	bool has_found = false;
	const struct partset open = partset_without(own->unsettled, &own->lost);
	PARTSET_EACH (p, &open) {
		const struct mesh_partition *part = &partitions[p];
		const struct vector *history = stored_get(&report->latest[p]);
		if (part->own_last == 0 || !vector_has_diverged(stored_get(&part->fed), history) ||
		    vector_covers(history, part->own_last))
			continue;
		own->kept_us[p] =
			find_kept_us(&own->samples[part->channel->shard], own->stamps[p], history);
		partset_add(&own->lost, p);
		partset_add(&own->unpublished, p);
		has_found = true;
	}
	return has_found;
}

/* ---- samples ---- */

/* Under a replication factor, a peer also acknowledges the writes that it does not receive. */
static bool is_acknowledged(const struct mesh *m, unsigned shard, uint64_t position)
{
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++)
		count += m->link[i]->ack.acked[shard] >= position;
	return count > 0 && (m->ownership.factor == 0 || count == m->links);
}

/* The older sample goes only when a peer has the newer one, so that a successor is likely to have
 * one of the two. The step's time was read before the backlog's end. */
static void take_sample(struct own_writes *own, const struct mesh *m,
			const struct worker_channel *channel)
{
	struct shard_samples *samples = &own->samples[channel->shard];
	const uint64_t end = load_acquire(&channel->page->replica.committed_own);
	if (!channel->is_ready || channel->scanned < end)
		return;
	if (samples->end != end || samples->arena_epoch != channel->arena_epoch) {
		if (!is_acknowledged(m, channel->shard, num_min(samples->end, end)))
			return;
		samples->newer = !samples->newer;
		samples->end = end;
		samples->arena_epoch = channel->arena_epoch;
		for (unsigned p = channel->first; p < channel->end; p++)
			own->stamps[p][samples->newer] = m->partition[p].own_last;
	}
	samples->taken_us[samples->newer] = m->now.mono_us;
	BH_ASSERT(samples->taken_us[!samples->newer] <= m->now.mono_us);
}

bool own_writes_step(struct own_writes *own, const struct mesh *m)
{
	bool has_lost = false;
	if (!m->primary.is_on || m->consensus != NULL)
		return false;
	for (unsigned i = 0; i < m->links && !partset_is_empty(&own->unsettled); i++)
		has_lost |= find_losses(own, m->partition, &m->link[i]->report);
	for (unsigned i = 0; i < m->self.shards && m->primary.stance.is_cluster; i++)
		take_sample(own, m, &m->channel[i]);
	BH_ASSERT(partset_includes(&own->unsettled, &own->lost));
	return has_lost;
}
