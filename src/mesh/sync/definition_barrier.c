/* A definition barrier collects the libraries of shard 0, offers them to the peers, and then asks
 * each peer to answer once its workers have every library that it has heard of. The question
 * follows the offers on the link, so the peer has heard of them.
 */
#include "sync/definition_barrier.h"

#include "membership/reach.h"
#include "membership/version.h"
#include "sync/definitions.h"
#include "transport/channel.h"

/* The answer to the first poll follows the worker's offers, and that to the second the bodies. */
enum { POLLS = 2 };

static bool is_overdue(const struct mesh *m, uint64_t since_us)
{
	return elapsed_us(m, since_us) >= BARRIER_DEFINITIONS_MS * UINT64_C(1000);
}

static void put_number(struct peer_link *l, enum peer_type type, uint64_t number)
{
	const size_t begin = peer_begin(link_out(l), type);
	wire_put_varint(link_out(l), number);
	wire_end_section(link_out(l), begin);
}

/* ---- the side of the node that has changed a definition ---- */

void definition_barrier_begin(struct mesh *m)
{
	m->barriers.polls = 0;
	m->barriers.poll_us = m->now.mono_us;
}

static bool has_collected(struct mesh *m)
{
	struct barriers *b = &m->barriers;
	struct worker_channel *channel = &m->channel[0];
	if (b->polls < POLLS && channel->answered_us >= b->poll_us) {
		b->polls++;
		b->poll_us = m->now.mono_us + 1;
	}
	channel->wants_poll |= b->polls < POLLS && channel->polled_us < b->poll_us;
	return b->polls == POLLS;
}

bool definition_barrier_advance(struct mesh *m)
{
	const uint64_t number = m->barriers.of[BARRIER_DEFINITIONS].began_us;
	const uint64_t changes = m->definitions[DEFINITION_LIBRARY].changes;
	bool have_answered = true;
	if (!version_is_in_use(m, PEER_VERSION_4) || is_overdue(m, number))
		return true;
	if (!has_collected(m))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		struct link_definition_barrier *b = &l->definition_barrier;
		if (b->asked != number && l->definitions[DEFINITION_LIBRARY].offered == changes)
			put_number(l, PEER_DEFINITIONS_ASK, b->asked = number);
		have_answered &= b->answered == number || !reach_hears(m, l);
	}
	return have_answered;
}

void definition_barrier_on_answer(struct peer_link *l, struct wire *in)
{
	l->definition_barrier.answered = wire_varint(in);
}

/* ---- a peer's side ---- */

void definition_barrier_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	l->definition_barrier.requested = wire_varint(in);
	l->definition_barrier.requested_us = m->now.mono_us;
}

static bool workers_have_libraries(const struct mesh *m)
{
	EACH_DEFINITION (e, &m->definitions[DEFINITION_LIBRARY]) {
		if (e->source != NULL || (e->changed != 0 && (unsigned)__builtin_popcountll(
								     e->holders) < m->self.shards))
			return false;
	}
	return true;
}

void definition_barrier_answer(const struct mesh *m, struct peer_link *l)
{
	struct link_definition_barrier *b = &l->definition_barrier;
	if (b->requested != 0 && is_overdue(m, b->requested_us))
		b->requested = 0;
	if (b->requested == 0 || !link_has_room(l, OUTPUT_BYTES_MAX) || !workers_have_libraries(m))
		return;
	put_number(l, PEER_DEFINITIONS_HELD, b->requested);
	b->requested = 0;
}
