/* Each write would wake gossip and a worker on every peer, which costs more than merging it. So a
 * node without clients lets a steady flow of deltas collect in its sockets, and reads them every
 * WAIT_US, or when MESH_BATCH_BYTES are there. The bytes are on its host meanwhile, so the loss of
 * their origin loses no more of them. A node that cannot write waits for its tick, which wakes the
 * workers anyway.
 *
 * Invariant: no client waits for that timer. An origin whose client begins to wait pads its
 * PEER_ACK_PACE to MESH_BATCH_BYTES (ack.c), and so wakes this node at once.
 */
#include "sync/sync.h"

enum { WAIT_US = 10 * 1000 };

void batching_note_deltas(const struct mesh *m, struct peer_link *l)
{
	struct link_batching *b = &l->batching;
	if (b->deltas_us == m->now.mono_us)
		return;
	const uint64_t wait_us = follows_sole_primary(m) ? TICK_US : WAIT_US;
	b->is_steady = elapsed_us(m, b->deltas_us) <= wait_us + wait_us / 5; /* wake-ups are late */
	b->deltas_us = m->now.mono_us;
}

uint64_t mesh_batches_until_us(const struct mesh *m, const struct mesh_stream *s)
{
	const struct peer_link *l = s->link;
	if (l == NULL || !l->batching.is_steady)
		return 0;
	/* A repair is a series of round trips. */
	if (!m->primary.host.has_no_readers || ack_is_urgent(m) || !partset_is_empty(&m->repairing))
		return 0;
	if (follows_sole_primary(m))
		return l->batching.deltas_us >= m->ticked_us ? m->tick_us : 0;
	return elapsed_us(m, l->batching.deltas_us) < WAIT_US ? l->batching.deltas_us + WAIT_US : 0;
}
