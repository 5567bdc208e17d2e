/* The model is tests/model/hold.pml.
 *
 * Whatever a request has written or read on this shard lies before the end of the backlog, so its
 * reply waits until gossip has committed that position. A cut includes all parts of a cross-shard
 * transaction, and every part has a reply, so one shard's position is all that a worker needs.
 *
 * A reply that cannot be confirmed is published with a flag, and the proxy decides what the client
 * gets: a SUBSCRIBE needs no majority, and a READONLY client no lease.
 *
 * Invariant: a record without a flag was written and published in one leadership period, is
 * committed, and the lease was valid after it was written.
 */
#include "request/hold.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/mesh/page.h"
#include "request/request.h"

/* Clients are promised an answer within 3 s. The lease may run for 0.5 s of those, and then the
 * upkeep timer has to wake the worker. */
enum { PATIENCE_MS = 2200 };

/* A held_replies.end: its records have their flags, and wait for nothing. */
enum { GIVEN_UP = 0 };

static void give_up(struct worker *w, struct link *l)
{
	const struct link_position *pos = link_position(w, l);
	const struct reply_ring *ring = &w->replies->ring[l->slot][l->index];
	if (pos->generation != l->generation || ring->generation != l->generation)
		return;
	link_flag(w, l, ring->tail, pos->reply_tail, REPLY_IS_UNCOMMITTED);
	l->held_count = 0;
	if (ring->tail != pos->reply_tail)
		link_hold(l, (struct held_replies){ GIVEN_UP, pos->applied, pos->reply_tail });
}

/* Only a shard that may write removes the expired keys that it reads, so any other answers as a
 * replica. The leadership period is recorded last, so that a successor flags what this worker has
 * not. */
void hold_follow_leadership(struct worker *w)
{
	const uint64_t leadership = w->page->leads != 0 ? gossippage_leadership(w->gossip) : 0;
	/* An open transaction may still roll back its replies. */
	if (leadership == w->page->held_leadership || w->shard.tx.is_open)
		return;
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use)
			give_up(w, &w->links[i]);
	}
	atomic_signal_fence(memory_order_seq_cst);
	w->page->held_leadership = leadership;
	w->hold.stalled_since_ms = 0;
}

/* What gossip has published, read after the held replies were written. */
struct verdict {
	uint64_t committed;
	bool is_primary; /* with a lease */
	bool is_overdue;
};

/* Waiting for this node's own next cut does not count: a slow script delays that, and the majority
 * is not at fault. Neither does the time in which a majority is copying a large write. */
static bool is_overdue(struct worker *w, const struct verdict *v, uint64_t now_ms)
{
	struct hold *h = &w->hold;
	const bool is_replica = w->page->held_leadership == 0;
	const uint64_t sent = is_replica ? w->page->replica.end : h->cut_position;
	const uint64_t progress_ms = w->gossip->commit.progress_us / 1000;
	const bool keeps_up = (is_replica || v->is_primary) &&
			      (v->committed >= sent || v->committed != h->committed);
	h->committed = v->committed;
	if (keeps_up)
		h->stalled_since_ms = 0;
	else if (h->stalled_since_ms == 0)
		h->stalled_since_ms = now_ms;
	else if (v->is_primary && progress_ms > h->stalled_since_ms)
		h->stalled_since_ms = progress_ms;
	/* Without a majority no commit can come, so clients need not wait out the time. */
	const bool has_resigned = !is_replica && !v->is_primary && !ownership_routes()->has_quorum;
	return !keeps_up && (has_resigned || now_ms >= h->stalled_since_ms + PATIENCE_MS);
}

/* The caller must then follow the leadership period, which vouches for the other words. */
static struct verdict read_verdict(struct worker *w)
{
	const uint64_t now_ms = clock_mono_ms();
	struct verdict v = {
		.committed = FAULT_BREAKS("strong.commit")
				     ? UINT64_MAX
				     : gossippage_committed(w->gossip, w->index),
		.is_primary =
			w->page->held_leadership != 0 &&
			(gossippage_has_lease(w->gossip, now_ms) || FAULT_BREAKS("strong.lease")),
	};
	v.is_overdue = is_overdue(w, &v, now_ms);
	return v;
}

/* Returns false if the replies have to wait, and else their flags in *ret. */
static bool judge(const struct worker *w, const struct verdict *v, uint64_t end, uint16_t *ret)
{
	const bool is_replica = w->page->held_leadership == 0;
	/* A replica empties its backlog when it drops uncommitted writes. */
	const bool may_be_undone = is_replica && end < w->page->replica.begin;
	const bool is_committed = end <= v->committed && !may_be_undone;
	/* A read adds nothing to commit, so only the lease proves that it was not stale. */
	if (end == GIVEN_UP || (is_committed && v->is_primary))
		*ret = 0;
	else if (v->is_overdue || may_be_undone || (is_committed && is_replica))
		*ret = is_committed ? REPLY_IS_STALE : REPLY_IS_UNCOMMITTED;
	else
		return false;
	return true;
}

bool hold_shows(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail)
{
	/* Replies that wait for the same cut share a place. */
	const uint64_t last = l->held_count > 0 ? l->held[l->held_count - 1].end : GIVEN_UP;
	if (w->hold.cut_position != 0 && last > w->hold.cut_position)
		l->held_count--;
	link_hold(l, (struct held_replies){ w->page->replica.end, *applied, *reply_tail });
	const struct verdict v = read_verdict(w);
	hold_follow_leadership(w);
	unsigned n = 0;
	uint64_t from = l->published_tail;
	for (uint16_t flags; n < l->held_count && judge(w, &v, l->held[n].end, &flags); n++) {
		if (flags != 0)
			link_flag(w, l, from, l->held[n].reply_tail, flags);
		from = l->held[n].reply_tail;
	}
	return link_release(l, n, applied, reply_tail);
}
