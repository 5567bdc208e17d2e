/* Feeds the peers' deltas to the workers, in causal order per partition.
 *
 * A delta whose context is missing, or whose worker is busy, is held in a queue per link and
 * partition. A link that holds too much is not read, which slows the sender down. If its queues do
 * not move either, they are discarded so that the other partitions go on. That is always safe: the
 * vectors still show the lag, and repair.c fetches the deltas again.
 *
 * A former primary's unsent deltas are dropped (diverged/terms.c).
 *
 * Deltas that wait for a state get extra room, since fetching them again may take another state.
 *
 * The pieces of a large delta wait in the same queues, but then go straight to the worker, which
 * assembles them. Only the stub counts as the delta.
 *
 * Invariant: `held_bytes` is the size of the queues, and only partitions that this node wants have
 * one.
 */
#include "sync/sync.h"

#include "membership/membership.h"
#include "sync/causal/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

enum { STUCK_US = 250 * 1000, PIECES_US = 5000 * 1000 };

enum verdict { VERDICT_KNOWN, VERDICT_USABLE, VERDICT_EARLY, VERDICT_OVERLAP, VERDICT_UNSENT };

static enum verdict judge(const struct mesh *m, const struct delta *delta)
{
	const struct vector *fed = stored_get(&m->partition[delta->partition].fed);
	if (replace_blocks(m, delta->partition) || spool_blocks(m, delta->partition) ||
	    divergence_has(&m->divergence, delta->partition) ||
	    integrity_blocks(m, delta->partition))
		return VERDICT_EARLY;
	if (vector_conflicts(fed, &delta->span))
		return VERDICT_OVERLAP;
	if (vector_covers(fed, delta->span.last))
		return VERDICT_KNOWN;
	if (!vector_includes(fed, &delta->context) || terms_hold_delta(m, delta) ||
	    unawaited_blocks_delta(m, delta))
		return VERDICT_EARLY;
	return terms_refuse_delta(m, delta) ? VERDICT_UNSENT : VERDICT_USABLE;
}

/* Refusing an overlap is left to the worker. */
static bool goes_to_worker(struct mesh *m, enum verdict verdict, struct slice bytes)
{
	return verdict == VERDICT_OVERLAP ||
	       (verdict == VERDICT_USABLE && !causal_defer(m, WORKER_DELTAS, bytes));
}

/* Returns false if the delta has to be held. */
static bool feed(struct mesh *m, struct peer_link *l, const struct delta *delta, struct slice bytes)
{
	struct mesh_partition *part = &m->partition[delta->partition];
	if (!channel_has_room(part->channel, l->inbox.is_draining ? UINT64_MAX : WINDOW_BYTES)) {
		partset_add(&m->releasable, delta->partition);
		return false;
	}
	enum verdict verdict = judge(m, delta);
	if (verdict == VERDICT_EARLY)
		return false;
	if (verdict == VERDICT_USABLE && prefix_holds(m, delta->partition)) {
		if (!intake_hold_delta(m, delta, bytes))
			verdict = VERDICT_KNOWN; /* repair fetches it again */
	} else if (delta->form == DELTA_PIECE ? verdict == VERDICT_USABLE
					      : goes_to_worker(m, verdict, bytes)) {
		channel_put_delta(part->channel, bytes);
	}
	if (delta->form == DELTA_PIECE) {
		m->piece_us = m->now.mono_us;
	} else if (verdict == VERDICT_USABLE) {
		stored_add(&part->fed, &delta->span);
		partset_add(&m->releasable, delta->partition);
	}
	partset_remove(&l->inbox.stuck, delta->partition);
	return true;
}

static bool on_delta(struct mesh *m, struct peer_link *l, struct slice bytes)
{
	struct delta delta;
	if (!delta_decode(bytes, &delta))
		return false;
	if (!partset_has(&m->ownership.wants, delta.partition) || !takes_writes_from(m, l))
		return true;
	if (prefix_follows(m, delta.partition))
		peer_cut_add(&l->cut, delta.partition, &delta.span);
	struct fifo *held = &l->inbox.held[delta.partition];
	uint64_t before = fifo_len(held);
	if (before > 0 || !feed(m, l, &delta, bytes)) {
		wire_put_bytes(&held->buf, bytes);
		l->inbox.held_bytes += fifo_len(held) - before;
	}
	return true;
}

static bool on_publish(struct mesh *m, struct peer_link *l, struct slice bytes)
{
	if (bytes.len == 0)
		return false;
	if (!takes_writes_from(m, l))
		return true;
	struct worker_channel *channel = m->partition[bytes.ptr[0]].channel;
	if (!causal_on_publish(l, bytes) && channel_has_room(channel, OUTPUT_BYTES_MAX) &&
	    !intake_hold_message(m, bytes))
		channel_put(channel, WORKER_PUBLISH, bytes);
	return true;
}

void inbox_on_batch(struct mesh *m, struct peer_link *l, struct wire *in)
{
	while (in->left > 0) {
		unsigned item = wire_u8(in);
		struct slice bytes = wire_bytes(in);
		if (item == PEER_ITEM_DELTA || item == PEER_ITEM_PART)
			(void)wire_require(in, on_delta(m, l, bytes));
		else if (item == PEER_ITEM_DISORDER)
			peer_cuts_note_repair(m);
		else
			(void)wire_require(in,
					   item == PEER_ITEM_PUBLISH && on_publish(m, l, bytes));
	}
}

void inbox_discard(struct peer_link *l, unsigned p)
{
	if (!FAULT_BREAKS("mesh.held_bytes"))
		l->inbox.held_bytes -= fifo_len(&l->inbox.held[p]);
	fifo_free(&l->inbox.held[p]);
}

bool inbox_is_flowing(const struct mesh *m, unsigned p)
{
	for (unsigned i = 0; i < m->links; i++) {
		struct wire in = wire_of(fifo_bytes(&m->link[i]->inbox.held[p]));
		struct delta delta;
		if (in.left > 0 && delta_decode(wire_bytes(&in), &delta) &&
		    judge(m, &delta) != VERDICT_EARLY)
			return true;
	}
	return false;
}

static void release_queue(struct mesh *m, struct peer_link *l, unsigned p)
{
	struct fifo *held = &l->inbox.held[p];
	while (fifo_len(held) > 0) {
		struct wire in = wire_of(fifo_bytes(held));
		struct slice bytes = wire_bytes(&in);
		struct delta delta;
		if (!delta_decode(bytes, &delta) || !feed(m, l, &delta, bytes))
			return;
		l->inbox.held_bytes -= fifo_len(held) - in.left;
		l->inbox.progress_us = m->now.mono_us;
		fifo_consume(held, fifo_len(held) - in.left);
	}
	fifo_free(held);
}

/* The held deltas may be the rest of a cut, and the peer a primary that has failed. */
void inbox_close(struct mesh *m, struct peer_link *l)
{
	l->inbox.is_draining = prefix_applies(m);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (l->inbox.is_draining)
			release_queue(m, l, p);
		fifo_free(&l->inbox.held[p]);
	}
}

static void release_channel(struct mesh *m, struct worker_channel *channel)
{
	while (channel_has_room(channel, WINDOW_BYTES)) {
		unsigned p = partset_next(&m->releasable, channel->next_release);
		if (p >= channel->end)
			p = partset_next(&m->releasable, channel->first);
		if (p >= channel->end)
			return;
		channel->next_release = p + 1;
		partset_remove(&m->releasable, p);
		unsigned first = m->partition[p].release_turn++;
		for (unsigned i = 0; i < m->links; i++)
			release_queue(m, m->link[(first + i) % m->links], p);
		if (!channel_has_room(channel, WINDOW_BYTES))
			wake_in(m, 0);
	}
}

static bool has_recent_pieces(const struct mesh *m)
{
	return m->piece_us != 0 && elapsed_us(m, m->piece_us) < PIECES_US;
}

bool inbox_expects_stubs(const struct mesh *m)
{
	uint64_t waiting = m->held.bytes;
	for (unsigned i = 0; i < m->links; i++)
		waiting += m->link[i]->inbox.held_bytes;
	return waiting > 0 || has_recent_pieces(m) || m->loading.stage != LOAD_IDLE;
}

static void shed(struct mesh *m, struct peer_link *l)
{
	bool is_stuck = elapsed_us(m, l->inbox.progress_us) > STUCK_US;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct repair *repair = &m->partition[p].repair;
		bool is_hopeless = partset_has(&l->inbox.stuck, p) || partset_has(&m->paused, p) ||
				   partset_has(&l->repair.needs_state, p) ||
				   divergence_has(&m->divergence, p);
		bool is_replayed = repair->source == l && (repair->stage == REPAIR_REPLAY ||
							   repair->stage == REPAIR_REPLAYED);
		if (fifo_len(&l->inbox.held[p]) <= repair->hold_bytes ||
		    !(is_stuck || (is_hopeless && !is_replayed)))
			continue;
		/* A large delta keeps its worker busy, and would have to be sent again in full. */
		if (has_recent_pieces(m) && !is_hopeless && inbox_is_flowing(m, p))
			continue;
		/* Otherwise it would look as if the peer's backlog did not reach. */
		if (is_replayed && inbox_is_flowing(m, p))
			repair_cancel(m, p);
		inbox_discard(l, p);
		partset_add(&l->inbox.stuck, p);
	}
}

static void count_exempt(const struct mesh *m, struct peer_link *l)
{
	l->inbox.exempt_bytes = 0;
	PARTSET_EACH (p, &m->holding)
		l->inbox.exempt_bytes +=
			num_min(fifo_len(&l->inbox.held[p]), m->partition[p].repair.hold_bytes);
}

static bool inbox_is_full(const struct peer_link *l)
{
	return l->inbox.held_bytes >= l->inbox.limit_bytes + l->inbox.exempt_bytes;
}

void inbox_step(struct mesh *m)
{
	uint64_t held_bytes = 0;
	for (unsigned i = 0; i < m->links; i++)
		held_bytes += m->link[i]->inbox.held_bytes;
	if (held_bytes == 0)
		m->releasable = (struct partset){ 0 };
	for (unsigned i = 0; i < m->self.shards && held_bytes > 0; i++)
		release_channel(m, &m->channel[i]);
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		l->inbox.limit_bytes = link_held_bytes_max(m);
		count_exempt(m, l);
		if (inbox_is_full(l) && !intake_is_busy(m)) {
			shed(m, l);
			count_exempt(m, l);
		}
		if (!inbox_is_full(l))
			l->inbox.progress_us = m->now.mono_us;
	}
}
