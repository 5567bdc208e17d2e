/* Failure detection. A node hears a peer if its link has had input lately, and tells the others
 * whom it hears. A member is down only if neither this node nor any peer that it hears does.
 *
 * The same reports expose two nodes with one id that are connected to different members.
 *
 * Invariant: a peer's report about itself is ignored, so only another node can keep a member up.
 */
#include "membership/membership.h"

#include "state/lookup.h"
#include "transport/transport.h"

/* Longer than a report about a node that has since restarted can last. */
enum { RIVAL_US = PEER_DOWN_US + 1000 * 1000 };
/* With more links, leases are renewed too rarely to be shortened. */
enum { FAST_LINKS_MAX = 16 };

static unsigned slot_of(const struct mesh *m, const struct peer *peer)
{
	return (unsigned)(peer - m->peer);
}

static void review_detection(struct mesh *m)
{
	struct detection *d = &m->members.detection;
	const uint64_t silence_us =
		m->links > FAST_LINKS_MAX ? PEER_DOWN_US : num_min(d->setting_us, PEER_DOWN_US);
	if (silence_us != d->silence_us)
		d->changed_us = m->now.mono_us;
	d->silence_us = silence_us;
}

void reach_configure(struct mesh *m, const struct mesh_options *options)
{
	m->members.detection.setting_us =
		options->down_after_ms != 0 ? num_max(options->down_after_ms * 1000, SILENCE_US)
					    : PEER_DOWN_US;
	review_detection(m);
}

bool reach_hears(const struct mesh *m, const struct peer_link *l)
{
	const struct detection *d = &m->members.detection;
	if (l == NULL)
		return false;
	const uint64_t silent_us = elapsed_us(m, l->stream->received_us);
	/* The peer may still have a lease from before the change. */
	return silent_us < d->silence_us ||
	       (silent_us < PEER_DOWN_US && elapsed_us(m, d->changed_us) < PEER_DOWN_US &&
		!FAULT_BREAKS("detection.change"));
}

const struct peer_link *reach_relay(const struct mesh *m, const struct peer *peer)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (l->reach.instance[slot_of(m, peer)] != 0 && reach_hears(m, l))
			return l;
	}
	return NULL;
}

bool reach_is_up(const struct mesh *m, unsigned node_id)
{
	const struct peer *peer = members_peer(m, node_id);
	return node_id == m->self.node_id ||
	       (peer != NULL && (reach_hears(m, peer->link) || reach_relay(m, peer) != NULL));
}

static bool is_first_attempt(const struct mesh *m, const struct address *a)
{
	return a->text[0] != '\0' && a->failures == 0 && address_is_pending(m, a);
}

bool reach_expects_link(const struct mesh *m)
{
	if (member_is_removed(members_self(m)))
		return false;
	for (unsigned i = 0; i < m->addresses; i++) {
		if (is_first_attempt(m, m->address[i]))
			return true;
	}
	for (unsigned i = 0; i < m->connections; i++) {
		const struct mesh_stream *s = m->connection[i];
		if (s->phase >= PHASE_IDENTIFIED && s->link == NULL && !s->is_finished)
			return true;
	}
	for (const struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		if (peer->node_id == 0 || peer->link != NULL)
			continue;
		if (reach_relay(m, peer) != NULL || (seeds_find(m, peer->announced.text) == NULL &&
						     is_first_attempt(m, &peer->announced)))
			return true;
	}
	return false;
}

/* Returns true if a peer with an id below `below_id` hears another node with the stream's id. */
static bool has_rival(const struct mesh *m, const struct mesh_stream *s, unsigned below_id)
{
	const struct peer *peer = members_peer(m, s->remote.node_id);
	for (unsigned i = 0; i < m->links && peer != NULL; i++) {
		const struct peer_link *l = m->link[i];
		uint64_t instance = l->reach.instance[slot_of(m, peer)];
		if (instance != 0 && instance != s->remote.instance &&
		    l->peer->node_id < below_id &&
		    elapsed_us(m, l->stream->received_us) < SILENCE_US)
			return true;
	}
	return false;
}

bool reach_check(struct mesh *m, struct mesh_stream *s)
{
	if (!has_rival(m, s, NODE_ID_MAX + 1))
		return true;
	if (elapsed_us(m, s->identified_us) > RIVAL_US)
		connection_refuse_duplicate(m, s);
	return false;
}

/* If two nodes with one id got in at the same moment, the lowest member's choice stands. */
static void review_rival(struct mesh *m, struct peer_link *l)
{
	if (!has_rival(m, l->stream, m->self.node_id))
		l->reach.rival_us = 0;
	else if (l->reach.rival_us == 0)
		l->reach.rival_us = m->now.mono_us;
	else if (elapsed_us(m, l->reach.rival_us) > RIVAL_US)
		connection_refuse_duplicate(m, l->stream);
}

void reach_tick(struct mesh *m)
{
	review_detection(m);
	for (unsigned slot = 0; slot < m->peer_slots; slot++) {
		struct peer *peer = &m->peer[slot];
		if (peer->node_id == 0)
			continue;
		uint64_t instance =
			reach_hears(m, peer->link) ? peer->link->stream->remote.instance : 0;
		if (instance != peer->heard_instance)
			peer->heard_version = ++m->members.reach_version;
		peer->heard_instance = instance;
	}
	/* One link per tick: each takes a pass over all others. */
	if (m->links > 0)
		review_rival(m, m->link[m->now.mono_us / TICK_US % m->links]);
}

/* A peer that reshards is back before the next tick. Until the other members learn that its link
 * has ended, they take its new process for a duplicate. */
void reach_note_unlink(struct mesh *m, const struct peer_link *l)
{
	if (!holds_messages_for(m, l))
		return;
	l->peer->heard_instance = 0;
	l->peer->heard_version = ++m->members.reach_version;
}

void reach_forget(struct mesh *m, const struct peer *peer)
{
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->reach.instance[slot_of(m, peer)] = 0;
}

void reach_send(const struct mesh *m, struct peer_link *l)
{
	if (l->reach.version == m->members.reach_version)
		return;
	size_t begin = peer_begin(link_out(l), PEER_REACH);
	for (unsigned slot = 0; slot < m->peer_slots; slot++) {
		const struct peer *peer = &m->peer[slot];
		if (peer->node_id == 0 || peer->heard_version <= l->reach.version)
			continue;
		wire_put_varint(link_out(l), peer->node_id);
		wire_put_u64(link_out(l), peer->heard_instance);
	}
	wire_end_section(link_out(l), begin);
	l->reach.version = m->members.reach_version;
}

void reach_on_reach(struct mesh *m, struct peer_link *l, struct wire *in)
{
	while (in->left > 0) {
		uint64_t node_id = wire_varint(in), instance = wire_u64(in);
		if (!wire_require(in, node_id <= NODE_ID_MAX))
			return;
		const struct peer *peer = members_peer(m, (unsigned)node_id);
		if (peer != NULL && peer != l->peer)
			l->reach.instance[slot_of(m, peer)] = instance;
	}
}
