/* A read barrier asks each primary for its vectors, and passes when the workers have applied them.
 * A goal belongs to a link, so after a failover or a reconnection the barrier does not wait for
 * writes that are lost.
 *
 * If only a third node hears a primary, that node is asked for all partitions. It passes a barrier
 * of its own first.
 *
 * One barrier runs at a time, for all requests that began to wait before it. The model is
 * tests/model/barrier.pml.
 *
 * Invariant: a partition leaves `missing` only if this node has all that some node had while it
 * held the partition's lease, after the barrier began.
 */
#include "sync/sync.h"

#include "membership/membership.h"
#include "state/lookup.h"

static struct partset leased_partitions(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	return pr->switching_us == 0 && m->now.mono_us < pr->lease_us ? pr->writable
								      : (struct partset){ 0 };
}

/* ---- a primary's side ---- */

void read_barrier_on_ask(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_read_barrier *b = &l->read_barrier;
	b->requested = wire_varint(in);
	b->relays_from_us = wire_u8(in) != 0 ? m->now.mono_us : 0;
	mesh_want_barrier(m, b->relays_from_us);
	for (unsigned i = 0; i < m->self.shards; i++)
		b->position[i] = load_acquire(&m->channel[i].page->replica.committed_own);
}

/* `fed` has this node's writes as far as the backlog is scanned, and those it has received. */
static void answer(const struct mesh *m, struct peer_link *l)
{
	struct link_read_barrier *b = &l->read_barrier;
	const bool relays = b->relays_from_us != 0;
	if (b->requested == 0 || !link_has_room(l, OUTPUT_BYTES_MAX) ||
	    (relays && m->barrier.passed_us <= b->relays_from_us))
		return;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].is_ready && m->channel[i].scanned < b->position[i])
			return;
	}
	const struct partset known = relays ? partset_all() : leased_partitions(m);
	struct buf *out = link_out(l);
	const size_t begin = peer_begin(out, PEER_BARRIER);
	wire_put_varint(out, b->requested);
	PARTSET_EACH (p, &known) {
		if (!m->partition[p].channel->is_ready)
			continue;
		wire_put_u8(out, p);
		wire_put_vector(out, stored_get(&m->partition[p].fed));
	}
	wire_end_section(out, begin);
	b->requested = 0;
}

/* ---- the reader's side ---- */

static void begin(struct mesh *m)
{
	m->barrier.began_us = m->now.mono_us;
	m->barrier.missing = partset_all();
	for (unsigned i = 0; i < m->links; i++) {
		m->link[i]->read_barrier.ask_us = 0;
		m->link[i]->read_barrier.has_goal = (struct partset){ 0 };
	}
}

/* A peer that has answered without one of its partitions is asked again after a tick. Another kind
 * of question replaces the last at once, because two nodes may each have asked the other to relay.
 */
static void ask(const struct mesh *m, struct peer_link *l)
{
	struct link_read_barrier *b = &l->read_barrier;
	if ((m->now.mono_us < b->ask_us && b->need == b->asked) || !l->primary.has_arrived ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	const size_t begin = peer_begin(link_out(l), PEER_BARRIER_ASK);
	wire_put_varint(link_out(l), m->barrier.began_us);
	wire_put_u8(link_out(l), b->need == NEEDS_ALL_GOALS);
	wire_end_section(link_out(l), begin);
	b->ask_us = UINT64_MAX;
	b->asked = b->need;
}

/* Returns true if the workers have applied the partition's goal. Notes who must be asked for it. */
static bool has_reached(const struct mesh *m, unsigned p)
{
	const struct peer *primary = members_peer(m, m->members.table.primary[p].node_id);
	if (primary == NULL)
		return false;
	const struct peer_link *relay =
		reach_hears(m, primary->link) ? NULL : reach_relay(m, primary);
	struct peer_link *l = relay != NULL ? relay->peer->link : primary->link;
	if (l == NULL)
		return false;
	struct link_read_barrier *b = &l->read_barrier;
	if (partset_has(&b->has_goal, p))
		return stored_includes(&m->partition[p].applied, &b->goal[p]);
	if (b->need != NEEDS_ALL_GOALS)
		b->need = relay != NULL ? NEEDS_ALL_GOALS : NEEDS_OWN_GOALS;
	return false;
}

static bool has_passed(struct mesh *m)
{
	struct partset *missing = &m->barrier.missing;
	if (!m->primary.is_on)
		return true;
	const struct partset leased = leased_partitions(m);
	const struct partset remote = partset_without(*missing, &leased);
	*missing = remote;
	PARTSET_EACH (p, &remote) {
		if (has_reached(m, p))
			partset_remove(missing, p);
	}
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->read_barrier.need != NEEDS_NO_GOAL)
			ask(m, m->link[i]);
		m->link[i]->read_barrier.need = NEEDS_NO_GOAL;
	}
	return partset_is_empty(missing);
}

static void advance(struct mesh *m)
{
	struct barrier *b = &m->barrier;
	if (b->wanted_us == 0 || b->wanted_us < b->passed_us)
		return;
	if (b->began_us == b->passed_us)
		begin(m);
	if (!has_passed(m))
		return;
	b->passed_us = b->began_us;
	if (b->wanted_us >= b->passed_us)
		wake_in(m, 1);
}

/* The answers come last, because one may wait for this node's own barrier. */
void read_barrier_step(struct mesh *m)
{
	advance(m);
	for (unsigned i = 0; i < m->links; i++)
		answer(m, m->link[i]);
}

void mesh_want_barrier(struct mesh *m, uint64_t since_us)
{
	m->barrier.wanted_us = num_max(m->barrier.wanted_us, since_us);
}

uint64_t mesh_barrier_us(const struct mesh *m)
{
	return m->barrier.passed_us;
}

void read_barrier_on_answer(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_read_barrier *b = &l->read_barrier;
	const bool is_current = wire_varint(in) == m->barrier.began_us;
	if (is_current)
		b->ask_us = m->now.mono_us + TICK_US;
	while (in->left > 0) {
		struct vector v;
		const unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		if (is_current && !partset_has(&b->has_goal, p)) {
			stored_set(&b->goal[p], &v);
			partset_add(&b->has_goal, p);
		}
	}
}

void read_barrier_close_link(struct peer_link *l)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&l->read_barrier.goal[p]);
}
