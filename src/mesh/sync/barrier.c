/* One barrier of each kind runs at a time, for all requests that began to wait before it.
 *
 * Model: tests/model/barrier.pml.
 */
#include "sync/barrier.h"

#include "sync/definition_barrier.h"
#include "sync/read_barrier.h"

static const struct {
	void (*answer)(const struct mesh *m, struct peer_link *l);
	void (*begin)(struct mesh *m);
	bool (*advance)(struct mesh *m); /* returns true if it has passed */
} kinds[BARRIER_KINDS] = {
	[BARRIER_READ] = { read_barrier_answer, read_barrier_begin, read_barrier_advance },
	[BARRIER_DEFINITIONS] = { definition_barrier_answer, definition_barrier_begin,
				  definition_barrier_advance },
};

static void advance(struct mesh *m, enum barrier_kind kind)
{
	struct barrier *b = &m->barriers.of[kind];
	if (b->wanted_us == 0 || b->wanted_us < b->passed_us)
		return;
	if (b->began_us == b->passed_us) {
		b->began_us = m->now.mono_us;
		kinds[kind].begin(m);
	}
	if (!kinds[kind].advance(m))
		return;
	b->passed_us = b->began_us;
	if (b->wanted_us >= b->passed_us)
		wake_in(m, 1);
}

/* The answers come last, because one may wait for this node's own barrier. */
void barrier_step(struct mesh *m)
{
	for (unsigned kind = 0; kind < BARRIER_KINDS; kind++) {
		advance(m, kind);
		for (unsigned i = 0; i < m->links; i++)
			kinds[kind].answer(m, m->link[i]);
	}
}

void mesh_want_barrier(struct mesh *m, enum barrier_kind kind, uint64_t since_us)
{
	struct barrier *b = &m->barriers.of[kind];
	b->wanted_us = max_u64(b->wanted_us, since_us);
}

uint64_t mesh_barrier_us(const struct mesh *m, enum barrier_kind kind)
{
	return m->barriers.of[kind].passed_us;
}
