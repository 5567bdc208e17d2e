/* Whose writes a new primary need not wait for (ADR 134, 248).
 *
 * It normally has all writes of the peers that it hears. It leads without a former primary's unsent
 * writes (sync/diverged/). The terms in the vectors decide that, not the clocks.
 *
 * Nodes with the same term can have concurrent writes too, from `writers = any` or from a failover
 * under an earlier release. If two cannot merge each other's, neither could ever lead. The one that
 * has the latest of those writes then leads without the other's, which merge when the pause ends.
 * In a plain partition they never do. The other node has then diverged, unless it has joined with
 * data of its own, for which the primary converts the partition (forms.c).
 *
 * Invariant: a node never defers the writes of a peer that has all of its own.
 */
#include "primary/primary.h"

#include "membership/membership.h"
#include "placement/placement-local.h"
#include "sync/diverged/diverged.h"
#include "util/containers.h"

enum { PATIENCE_US = 3000 * 1000 }; /* a short lack of memory is waited out */

/* Returns the partitions in which this node cannot merge the peer's writes. */
static struct partset find_refused(const struct mesh *m, const struct peer_link *l)
{
	if (m->consensus != NULL || l->report.paused_us == 0 ||
	    elapsed_us(m, l->report.paused_us) < PATIENCE_US)
		return (struct partset){ 0 };
	struct partset refused = partset_common(m->paused, &l->report.behind);
	/* State syncs take turns, so it could be minutes before each has been refused. */
	if (!partset_is_empty(&refused))
		partset_join(&refused, &l->repair.needs_state);
	return partset_common(refused, &l->report.behind);
}

/* Returns the highest stamp of the spans that `other` lacks, or 0. */
static uint64_t latest_missing(const struct vector *v, const struct vector *other)
{
	uint64_t latest = 0;
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		if (!vector_covers_span(other, s))
			latest = num_max(latest, s->last);
	}
	return latest;
}

/* Of the writes to these partitions that only one of the two nodes has, returns true if the latest
 * is here. That orders all nodes, so one of them waits for no other. */
static bool has_latest_write(const struct mesh *m, const struct peer_link *l, unsigned first,
			     unsigned end)
{
	uint64_t own_stamp = 0, peer_stamp = 0;
	for (unsigned p = first; p < end; p++) {
		if (!ownership_shares(m, l, p))
			continue;
		const struct vector *ours = stored_get(&m->partition[p].applied),
				    *theirs = peer_latest(l, p);
		own_stamp = num_max(own_stamp, latest_missing(ours, theirs));
		peer_stamp = num_max(peer_stamp, latest_missing(theirs, ours));
	}
	return own_stamp > peer_stamp;
}

static struct partset find_deferred(const struct mesh *m, const struct peer_link *l)
{
	struct partset deferred = { 0 };
	/* The peer will have the writes of both, and can lead instead. */
	if (l->report.refusal == REFUSAL_NONE)
		return deferred;
	/* A primary has later writes than its report shows. */
	const struct partset refused =
		partset_without(find_refused(m, l), &l->primary.stance.writing);
	if (partset_is_empty(&refused))
		return deferred;
	if (!m->primary.is_spread)
		return has_latest_write(m, l, 0, BH_PARTITIONS) ? refused : deferred;
	PARTSET_EACH (p, &refused) {
		if (has_latest_write(m, l, p, p + 1))
			partset_add(&deferred, p);
	}
	return deferred;
}

static bool has_forked(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return m->consensus == NULL &&
	       vectors_have_forked(peer_latest(l, p), stored_get(&m->partition[p].fed));
}

static bool wins_fork(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct vector *ours = stored_get(&m->partition[p].fed), *theirs = peer_latest(l, p);
	if (vector_is_foreign(theirs, ours) || vector_is_foreign(ours, theirs))
		return vector_is_plain(ours);
	return !partset_has(&l->primary.stance.writing, p) &&
	       (m->primary.is_spread ? has_latest_write(m, l, p, p + 1)
				     : has_latest_write(m, l, 0, BH_PARTITIONS));
}

/* The history of a sole primary spans all partitions, also those that its successor has not
 * marked. */
static bool has_other_history(const struct mesh *m, const struct peer_link *l)
{
	bool has = false;
	PARTSET_EACH (p, &l->report.behind) {
		if (!prefix_applies(m) || m->primary.is_spread || terms_has_diverged(m, l, p))
			return false;
		has |= terms_peer_has_diverged(m, l, p) && vector_is_plain(peer_latest(l, p));
	}
	return has;
}

void unmerged_assess(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		l->primary.deferred = find_deferred(m, l);
		PARTSET_EACH (p, &l->report.behind) {
			const bool has_diverged = terms_has_diverged(m, l, p);
			if (terms_peer_has_diverged(m, l, p) ||
			    (has_diverged && FAULT_BREAKS("primary.latest")))
				partset_add(&l->primary.deferred, p);
			else if (has_diverged)
				partset_remove(&l->primary.deferred, p);
			else if (has_forked(m, l, p) && wins_fork(m, l, p))
				partset_add(&l->primary.deferred, p);
		}
		if (has_other_history(m, l))
			l->primary.deferred = partset_all();
	}
}

const struct peer_link *unmerged_blocker(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		const struct partset needed =
			partset_without(find_refused(m, l), &l->primary.deferred);
		if (reach_hears(m, l) &&
		    (m->primary.is_spread ? partset_has(&needed, p) : !partset_is_empty(&needed)))
			return l;
	}
	return NULL;
}
