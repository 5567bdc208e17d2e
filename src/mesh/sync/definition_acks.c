/* Acknowledgements of libraries, index definitions and users (ADR 158; tests/model/barrier.pml).
 *
 *   changed ──shard 0 and the supervisor have passed the changes on──▶ collected
 *           ──offered on a link, then a question──▶ asked ──the answer──▶ held ──▶ durable
 *
 * A peer answers once its workers and its supervisor have every definition that it has heard of.
 * The question follows the offers on the link, so the peer has heard of them.
 *
 * Invariant: a peer has every definition that this node had at the link's `held` position, or a
 * newer state of it.
 */
#include "sync/sync.h"

#include "bulkhead/mesh/management.h"
#include "transport/transport.h"

enum {
	/* The answer to the first poll follows the worker's offers, and that to the second the
	 * bodies. */
	POLLS = 2,
	REPEAT_US = 1000 * 1000, /* a peer may drop a question */
};

/* ---- the side of the node that has changed a definition ---- */

static struct definition_position find_changed(const struct mesh *m)
{
	return (struct definition_position){
		load_acquire(&m->channel[0].page->replica.libraries_stamp),
		m->primary.host.users_changed_us,
	};
}

void mesh_note_users_sent(struct mesh *m, uint64_t changed_us)
{
	m->definition_acks.collected.users = changed_us;
}

static void collect_libraries(struct mesh *m)
{
	struct definition_acks *a = &m->definition_acks;
	struct worker_channel *channel = &m->channel[0];
	const uint64_t changed = find_changed(m).libraries;
	if (a->polls_left == 0 && changed > a->collected.libraries && channel->protocol != 0) {
		a->polled_stamp = changed;
		a->polls_left = POLLS;
		a->poll_us = m->now.mono_us;
	}
	if (a->polls_left == 0)
		return;
	if (channel->answered_us >= a->poll_us) {
		a->poll_us = m->now.mono_us + 1;
		if (--a->polls_left == 0)
			a->collected.libraries = a->polled_stamp;
	}
	channel->wants_poll |= a->polls_left > 0 && channel->polled_us < a->poll_us;
	if (a->polls_left == 0 && changed > a->collected.libraries)
		wake_in(m, 1);
}

static bool has_offered_all(const struct mesh *m, const struct peer_link *l)
{
	return l->definitions[DEFINITION_LIBRARY].offered ==
		       m->definitions[DEFINITION_LIBRARY].changes &&
	       l->definitions[DEFINITION_USER].offered == m->definitions[DEFINITION_USER].changes;
}

static void ask(const struct mesh *m, struct peer_link *l)
{
	const struct definition_position collected = m->definition_acks.collected;
	struct link_definition_acks *a = &l->definition_acks;
	const bool is_open = !definition_position_covers(a->held, a->asked);
	if (definition_position_covers(a->held, collected) ||
	    (is_open && elapsed_us(m, a->asked_us) < REPEAT_US) || !has_offered_all(m, l) ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	/* A repeated question keeps its number, so a slow answer to the first still counts. */
	if (!is_open) {
		a->asked = collected;
		a->question++;
	}
	a->asked_us = m->now.mono_us;
	link_put_number(l, PEER_DEFINITIONS_ASK, a->question);
}

static void note_held(struct mesh *m, struct peer_link *l, struct definition_position position)
{
	if (definition_position_covers(l->definition_acks.held, position))
		return;
	l->definition_acks.held = position;
	m->acked_version++;
	m->primary.is_due = true;
}

void definition_acks_on_answer(struct mesh *m, struct peer_link *l, struct wire *in)
{
	if (wire_varint(in) == l->definition_acks.question)
		note_held(m, l, l->definition_acks.asked);
}

static void advance_durable(struct mesh *m, struct peer_link *l)
{
	struct link_definition_acks *a = &l->definition_acks;
	if (!durable_is_confirmed(l, a->durable_request))
		return;
	m->acked_version += !definition_position_covers(a->durable, a->syncing);
	a->durable = a->syncing;
	if (definition_position_covers(a->syncing, a->held))
		return;
	a->syncing = a->held;
	a->durable_request = durable_ask(l);
}

bool definition_acks_are_complete(const struct mesh *m, const struct peer_link *l)
{
	return definition_position_covers(l->definition_acks.held, find_changed(m));
}

struct definition_position mesh_definitions_acked(const struct mesh *m, unsigned slot,
						  bool is_durable)
{
	const struct peer_link *l = m->peer[slot].link;
	if (l == NULL)
		return (struct definition_position){ 0 };
	return is_durable ? l->definition_acks.durable : l->definition_acks.held;
}

/* ---- a peer's side ---- */

void definition_acks_on_ask(struct peer_link *l, struct wire *in)
{
	l->definition_acks.requested = wire_varint(in);
}

static void answer(const struct mesh *m, struct peer_link *l)
{
	struct link_definition_acks *a = &l->definition_acks;
	if (a->requested == 0 || !link_has_room(l, OUTPUT_BYTES_MAX) ||
	    !definitions_have_arrived(m))
		return;
	link_put_number(l, PEER_DEFINITIONS_HELD, a->requested);
	a->requested = 0;
}

void definition_acks_step(struct mesh *m)
{
	if (m->links > 0)
		collect_libraries(m);
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		ask(m, l);
		advance_durable(m, l);
		answer(m, l);
	}
}
