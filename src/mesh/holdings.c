/* The state of each partition on this node.
 *
 *   NONE → INCOMING → SERVING → RETIRING → RELEASING → DROPPING → NONE
 *
 * Placement only says what a node should hold. Peers act on what it announces: they send it the
 * partitions that it wants, and route clients to those that it serves. So nodes may disagree about
 * the members for any time. A node that should not hold a partition serves it until all owners do.
 *
 * A node's own span in the vector records that it has had a complete copy, so after a restart it
 * serves that partition without waiting for any peer.
 */
#include "core.h"

enum {
	/* Members are learned one by one; nothing is fetched for a placement that does not last. */
	SETTLE_US = 300 * 1000,
	RETIRE_US = 2000 * 1000,
};

void holdings_init(struct mesh *m, const struct mesh_config *config)
{
	m->holdings.factor = config->factor;
	m->holdings.is_enabled = config->has_routes || config->factor != 0;
	if (config->factor == 0)
		m->holdings.wants = partset_all();
}

void holdings_configure(struct mesh *m, const struct mesh_options *options)
{
	m->holdings.endpoint = options->endpoint;
	m->holdings.is_announced = m->routing.is_current = false;
	m->heat.factor_max = options->factor_max;
	m->heat.hot_rate = options->hot_rate;
}

unsigned holdings_copies(const struct mesh *m, unsigned p)
{
	uint64_t copies = min_u64(m->holdings.factor + m->heat.extra[p], COPIES_MAX);
	return (unsigned)min_u64(copies, m->holdings.placement.count);
}

bool holdings_owns(const struct mesh *m, unsigned p)
{
	const struct placement *pl = &m->holdings.placement;
	return m->holdings.factor == 0
		       ? placement_has(pl, m->self.node_id)
		       : placement_owns(pl, p, holdings_copies(m, p), m->self.node_id);
}

bool holdings_is_up(const struct mesh *m, const struct link *l)
{
	return reach_hears(m, l) && l->holdings.has_arrived;
}

bool holdings_is_for(const struct mesh *m, const struct peer *peer, unsigned p)
{
	if (peer->link != NULL)
		return partset_has(&peer->link->holdings.wants, p);
	return m->holdings.factor == 0 ||
	       placement_owns(&m->holdings.placement, p, holdings_copies(m, p), peer->node_id);
}

bool holdings_shares(const struct mesh *m, const struct link *l, unsigned p)
{
	if (!m->partition[p].port->has_reported || !l->report.has_arrived)
		return false;
	return m->holdings.factor == 0 ||
	       (partset_has(&m->holdings.serves, p) && partset_has(&l->holdings.serves, p));
}

bool holdings_is_empty(const struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS && m->holdings.factor != 0; p++) {
		if (m->holdings.state[p] != HOLD_NONE || !m->partition[p].port->is_ready ||
		    stored_get(&m->partition[p].fed)->count > 0)
			return false;
	}
	return true;
}

/* After a drop this node no longer knows its writes, and relies on the new owners' sync. */
struct partset mesh_slot_partitions(const struct mesh *m, unsigned slot)
{
	const struct link *l = m->peer[slot].link;
	if (l == NULL)
		return (struct partset){ 0 };
	struct partset held = m->holdings.wants;
	partset_join(&held, &m->holdings.frozen);
	partset_join(&held, &l->holdings.serves);
	const struct partset unknown = partset_without(l->holdings.wants, &held);
	return partset_without(l->holdings.wants, &unknown);
}

/* ---- announcements ---- */

static void put_set(struct buf *out, const struct partset *set)
{
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		wire_put_u64(out, set->word[i]);
}

static struct partset read_set(struct wire *in)
{
	struct partset set;
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		set.word[i] = wire_u64(in);
	return set;
}

/* Sent whether or not the link has room: a peer must see every change of `wants`. */
static void announce(const struct mesh *m, struct link *l)
{
	const struct holdings *h = &m->holdings;
	struct buf *out = link_out(l);
	size_t begin = peer_begin(out, PEER_HOLDINGS);
	put_set(out, &h->wants);
	put_set(out, &h->serves);
	wire_put_bytes(out, (struct slice){ (const uint8_t *)h->endpoint.host,
					    strlen(h->endpoint.host) });
	wire_put_varint(out, h->endpoint.port);
	wire_put_varint(out, h->endpoint.tls_port);
	wire_put_varint(out, h->endpoint.peer_port);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->heat.extra[p] == 0)
			continue;
		wire_put_u8(out, p);
		wire_put_u8(out, m->heat.extra[p]);
	}
	wire_end_section(out, begin);
}

static void announce_changes(struct mesh *m)
{
	for (unsigned i = 0; i < m->links && !m->holdings.is_announced; i++)
		announce(m, m->link[i]);
	m->holdings.is_announced = true;
}

void holdings_open(struct mesh *m, struct link *l)
{
	/* An empty node served everything while it was alone; the peer must not be told so. */
	if (partset_is_empty(&m->written)) {
		PARTSET_EACH (p, &m->holdings.serves)
			holdings_set(m, p, HOLD_INCOMING);
	}
	if (m->holdings.factor == 0)
		l->holdings.wants = partset_all();
	if (m->holdings.is_enabled)
		announce(m, l);
}

static uint16_t read_port(struct wire *in)
{
	uint64_t port = wire_varint(in);
	return wire_require(in, port <= UINT16_MAX) ? (uint16_t)port : 0;
}

void holdings_on_holdings(struct mesh *m, struct link *l, struct wire *in)
{
	struct link_holdings next = { .has_arrived = true };
	next.wants = read_set(in);
	next.serves = read_set(in);
	status_copy_text(next.endpoint.host, sizeof(next.endpoint.host), wire_bytes(in));
	next.endpoint.port = read_port(in);
	next.endpoint.tls_port = read_port(in);
	next.endpoint.peer_port = read_port(in);
	while (in->left > 0) {
		unsigned p = wire_u8(in);
		next.extra[p] = (uint8_t)min_u64(wire_u8(in), COPIES_MAX);
	}
	if (m->holdings.factor == 0)
		next.wants = partset_all();
	if (!wire_require(in, partset_includes(&next.wants, &next.serves)))
		return;
	const struct partset newly_served = partset_without(next.serves, &l->holdings.serves),
			     newly_wanted = partset_without(next.wants, &l->holdings.wants);
	next.reached = partset_without(l->holdings.reached, &newly_served);
	l->holdings = next;
	ack_note_wants(m, l, &newly_wanted);
	m->routing.is_current = false;
}

/* ---- transitions ---- */

static void set_member(struct partset *set, unsigned p, bool is_member)
{
	if (is_member)
		partset_add(set, p);
	else
		partset_remove(set, p);
}

static void set_wanted(struct mesh *m, unsigned p, bool is_wanted)
{
	set_member(&m->holdings.wants, p, is_wanted);
	if (is_wanted)
		report_withdraw_horizon(m, m->partition[p].port);
	else
		repair_cancel(m, p);
	for (unsigned i = 0; i < m->links; i++) {
		struct link *l = m->link[i];
		inbox_discard(l, p);
		partset_remove(&l->holdings.reached, p);
		report_restart(m, l, p);
		l->ack.sent[p] = 0;
		partset_add(&l->ack.changed, p);
	}
}

void holdings_set(struct mesh *m, unsigned p, enum holding state)
{
	struct holdings *h = &m->holdings;
	if (state == h->state[p])
		return;
	if (h->state[p] == HOLD_RELEASING && state != HOLD_DROPPING)
		release_cancel(m, p);
	h->state[p] = (uint8_t)state;
	h->since_us[p] = m->now.mono_us;
	h->is_announced = m->routing.is_current = false;
	m->acked_version++;
	set_member(&h->serves, p, state == HOLD_SERVING);
	set_member(&h->frozen, p, state >= HOLD_RELEASING);
	if (state <= HOLD_SERVING)
		set_member(&h->complete, p, state == HOLD_SERVING);
	bool is_wanted = h->factor == 0 || (state != HOLD_NONE && state < HOLD_RELEASING);
	if (is_wanted != partset_has(&h->wants, p))
		set_wanted(m, p, is_wanted);
}

static bool has_copy(const struct mesh *m, unsigned p)
{
	return stored_get(&m->partition[p].fed)->count > 0;
}

/* Returns true if every owner serves the partition, so that clients do not need this node. */
static bool is_replaced(const struct mesh *m, unsigned p)
{
	if (holdings_owns(m, p) || m->holdings.placement.count == 0)
		return false;
	if (m->holdings.factor == 0) {
		for (unsigned i = 0; i < m->links; i++) {
			const struct link *l = m->link[i];
			if (holdings_is_up(m, l) && partset_has(&l->holdings.serves, p) &&
			    placement_has(&m->holdings.placement, l->peer->node_id))
				return true;
		}
		return false;
	}
	for (unsigned i = 0; i < holdings_copies(m, p); i++) {
		const struct link *l = link_of_node(m, m->holdings.placement.rank[p][i]);
		if (!holdings_is_up(m, l) || !partset_has(&l->holdings.serves, p))
			return false;
	}
	return true;
}

/* Returns true once this node has caught up with one that serves the partition, or with all. */
static bool is_synced(struct mesh *m, unsigned p, bool has_all_members)
{
	bool has_reached_all = has_all_members;
	for (unsigned i = 0; i < m->links; i++) {
		struct link *l = m->link[i];
		bool has_vector = l->report.has_arrived && !report_shard(l, p)->is_stalled;
		if (has_vector && !partset_has(&l->report.behind, p))
			partset_add(&l->holdings.reached, p);
		bool is_reached = has_vector && partset_has(&l->holdings.reached, p);
		if (is_reached && partset_has(&l->holdings.serves, p))
			return true;
		has_reached_all &= is_reached;
	}
	return has_reached_all || FAULT_BREAKS("holdings.synced");
}

static void claim(struct mesh *m, unsigned p)
{
	const uint8_t field = (uint8_t)p;
	struct port *port = m->partition[p].port;
	if (port_has_room(port, WINDOW_BYTES) && !port->is_polling)
		port_put(port, PORT_CLAIM, (struct slice){ &field, 1 });
}

/* What holds for all partitions during one tick. */
struct situation {
	bool has_all_members;
	bool is_alone;
	bool is_settled;
};

/* An empty node that is alone serves everything but claims nothing: it may be about to join. */
static enum holding after_incoming(struct mesh *m, unsigned p, const struct situation *s)
{
	if (!holdings_owns(m, p) && !has_copy(m, p))
		return HOLD_NONE;
	if (is_replaced(m, p))
		return HOLD_RETIRING;
	if (!is_synced(m, p, s->has_all_members))
		return HOLD_INCOMING;
	if (s->is_alone || partset_has(&m->written, p))
		return HOLD_SERVING;
	claim(m, p);
	return HOLD_INCOMING;
}

static enum holding after_serving(struct mesh *m, unsigned p, const struct situation *s)
{
	if (is_replaced(m, p))
		return HOLD_RETIRING;
	if (partset_is_empty(&m->written))
		return s->is_alone ? HOLD_SERVING : HOLD_INCOMING;
	if (!partset_has(&m->written, p))
		claim(m, p);
	return HOLD_SERVING;
}

static enum holding next_state(struct mesh *m, unsigned p, const struct situation *s)
{
	const struct holdings *h = &m->holdings;
	switch ((enum holding)h->state[p]) {
	case HOLD_NONE:
		return has_copy(m, p) || (s->is_settled && holdings_owns(m, p)) ? HOLD_INCOMING
										: HOLD_NONE;
	case HOLD_INCOMING:
		return after_incoming(m, p, s);
	case HOLD_SERVING:
		return after_serving(m, p, s);
	case HOLD_RETIRING:
	case HOLD_RELEASING:
		if (!is_replaced(m, p))
			return partset_has(&h->complete, p) ? HOLD_SERVING : HOLD_INCOMING;
		return h->factor != 0 && elapsed_us(m, h->since_us[p]) >= RETIRE_US ? HOLD_RELEASING
										    : h->state[p];
	default:
		return HOLD_DROPPING;
	}
}

void holdings_on_port_ready(struct mesh *m, const struct port *port)
{
	if (!m->holdings.is_enabled)
		return;
	for (unsigned p = port->first; p < port->end; p++) {
		enum holding state = m->holdings.state[p];
		if (state == HOLD_DROPPING)
			release_cancel(m, p);
		if (!partset_has(&m->written, p) && state != HOLD_NONE)
			holdings_set(m, p, HOLD_INCOMING);
		else if (state == HOLD_DROPPING)
			holdings_set(m, p, HOLD_RETIRING);
		else if (partset_has(&m->written, p) && !port->has_reported)
			holdings_set(m, p, HOLD_SERVING);
	}
	announce_changes(m); /* ahead of any PEER_ACK, which the announcement would void */
}

static struct situation survey(struct mesh *m)
{
	struct holdings *h = &m->holdings;
	uint16_t ids[ROUTE_NODES_MAX];
	unsigned count = members_placed(m, ids);
	if (placement_update(&h->placement, ids, count, m->members.table.pins.node)) {
		h->placed_us = m->now.mono_us;
		m->routing.is_current = false;
	}
	bool has_all_members = members_roster(m) != 0;
	bool is_settled = count > 1 && elapsed_us(m, h->placed_us) >= SETTLE_US;
	return (struct situation){
		.has_all_members = has_all_members,
		.is_alone = has_all_members && m->links == 0,
		.is_settled = is_settled || (has_all_members && count == m->links + 1),
	};
}

void holdings_tick(struct mesh *m)
{
	struct holdings *h = &m->holdings;
	if (!h->is_enabled)
		return;
	const struct situation situation = survey(m);
	heat_tick(m);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!m->partition[p].port->is_ready)
			continue;
		holdings_set(m, p, next_state(m, p, &situation));
		if (h->state[p] == HOLD_RELEASING)
			release_step(m, p);
	}
	announce_changes(m);
	for (unsigned i = 0; i < m->links; i++)
		release_answer(m, m->link[i]);
	routes_tick(m);
}
