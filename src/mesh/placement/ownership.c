/* The state of each partition on this node.
 *
 *   NONE → INCOMING → SERVING → RETIRING → RELEASING → DROPPING → NONE
 *         RETURNING ↗
 *
 * Placement only says what a node should hold. Peers act on what it announces: they send it the
 * partitions that it wants, and route clients to those that it serves. So nodes may disagree about
 * the members for any time. A node that should not hold a partition serves it until all owners do.
 *
 * A node's own span in the vector records that it has had a complete copy, so after a restart it
 * needs no owner to serve that partition again. It only waits while it is catching up. A plain
 * partition (crdt/term.h) needs no such record, because it is always one that its primary has had.
 *
 * Invariant: `wants`, `serves` and `frozen` follow from the partition's state. A node serves only a
 * complete copy that it also wants.
 */
#include "placement/placement-local.h"

#include "bulkhead/crdt/term.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/sync.h"
#include "sync/diverged/diverged.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

enum {
	/* Members are learned one by one; nothing is fetched for a placement that does not last. */
	SETTLE_US = 300 * 1000,
	RETIRE_US = 2000 * 1000,
};

void ownership_init(struct mesh *m, const struct mesh_config *config)
{
	m->ownership.factor = config->factor;
	m->ownership.is_enabled = config->has_routes || config->factor != 0;
	if (config->factor == 0)
		m->ownership.wants = partset_all();
}

void ownership_configure(struct mesh *m, const struct mesh_options *options)
{
	m->ownership.endpoint = options->endpoint;
	m->ownership.is_announced = m->routing.is_current = false;
	m->load.factor_max = options->factor_max;
	m->load.hot_rate = options->hot_rate;
}

unsigned ownership_copies(const struct mesh *m, unsigned p)
{
	uint64_t copies = num_min(m->ownership.factor + m->load.extra[p], COPIES_MAX);
	return (unsigned)num_min(copies, m->ownership.placement.count);
}

bool ownership_is_owner(const struct mesh *m, unsigned p)
{
	const struct placement *pl = &m->ownership.placement;
	return m->ownership.factor == 0
		       ? placement_has(pl, m->self.node_id)
		       : placement_owns(pl, p, ownership_copies(m, p), m->self.node_id);
}

bool ownership_was_complete(const struct mesh *m, unsigned p)
{
	return partset_has(&m->written, p) || vector_is_plain(stored_get(&m->partition[p].applied));
}

bool ownership_is_up(const struct mesh *m, const struct peer_link *l)
{
	return reach_hears(m, l) && l->ownership.has_arrived;
}

bool ownership_is_for(const struct mesh *m, const struct peer *peer, unsigned p)
{
	if (peer->link != NULL)
		return partset_has(&peer->link->ownership.wants, p);
	return m->ownership.factor == 0 ||
	       placement_owns(&m->ownership.placement, p, ownership_copies(m, p), peer->node_id);
}

bool ownership_shares(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (!m->partition[p].channel->has_reported || !l->report.has_arrived)
		return false;
	return m->ownership.factor == 0 ||
	       (partset_has(&m->ownership.serves, p) && partset_has(&l->ownership.serves, p));
}

/* After a drop this node no longer knows its writes, and relies on the new owners' sync. */
struct partset mesh_slot_partitions(const struct mesh *m, unsigned slot)
{
	const struct peer_link *l = m->peer[slot].link;
	if (l == NULL)
		return (struct partset){ 0 };
	struct partset held = m->ownership.wants;
	partset_join(&held, &m->ownership.frozen);
	partset_join(&held, &l->ownership.serves);
	const struct partset unknown = partset_without(l->ownership.wants, &held);
	return partset_without(l->ownership.wants, &unknown);
}

/* ---- announcements ---- */

static void announce_hostname(const struct mesh *m, struct peer_link *l)
{
	const char *name = m->ownership.endpoint.hostname;
	size_t begin = peer_begin(link_out(l), PEER_HOSTNAME);
	wire_put_bytes(link_out(l), slice_of_string(name));
	wire_end_section(link_out(l), begin);
}

void ownership_on_hostname(struct peer_link *l, struct wire *in)
{
	printable_copy(l->ownership.endpoint.hostname, MESH_HOST_SIZE, wire_bytes(in));
}

/* Sent whether or not the link has room: a peer must see every change of `wants`. */
static void announce(const struct mesh *m, struct peer_link *l)
{
	const struct ownership *h = &m->ownership;
	struct buf *out = link_out(l);
	announce_hostname(m, l);
	size_t begin = peer_begin(out, PEER_OWNERSHIP);
	partset_put(out, &h->wants);
	partset_put(out, &h->serves);
	wire_put_bytes(out, slice_of_string(h->endpoint.host));
	wire_put_varint(out, h->endpoint.port);
	wire_put_varint(out, h->endpoint.tls_port);
	wire_put_varint(out, h->endpoint.peer_port);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->load.extra[p] == 0)
			continue;
		wire_put_u8(out, p);
		wire_put_u8(out, m->load.extra[p]);
	}
	wire_end_section(out, begin);
}

static void announce_changes(struct mesh *m)
{
	for (unsigned i = 0; i < m->links && !m->ownership.is_announced; i++)
		announce(m, m->link[i]);
	m->ownership.is_announced = true;
}

/* The backlog may have a client's first write, which this process has not looked at yet. */
static bool has_no_copy(const struct mesh *m)
{
	for (const struct worker_channel *c = m->channel; c < m->channel + m->self.shards; c++) {
		if (c->is_ready && c->scanned < load_acquire(&c->page->replica.committed_own))
			return false;
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (ownership_was_complete(m, p))
			return false;
	}
	return true;
}

void ownership_open(struct mesh *m, struct peer_link *l)
{
	/* An empty node served everything while it was alone; the peer must not be told so. */
	if (has_no_copy(m) && m->consensus == NULL) {
		PARTSET_EACH (p, &m->ownership.serves)
			ownership_set(m, p, COPY_INCOMING);
	}
	if (m->ownership.factor == 0)
		l->ownership.wants = partset_all();
	if (m->ownership.is_enabled)
		announce(m, l);
}

static uint16_t read_port(struct wire *in)
{
	uint64_t port = wire_varint(in);
	return wire_require(in, port <= UINT16_MAX) ? (uint16_t)port : 0;
}

void ownership_on_announcement(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_ownership next = { .has_arrived = true, .endpoint = l->ownership.endpoint };
	next.wants = partset_read(in);
	next.serves = partset_read(in);
	printable_copy(next.endpoint.host, sizeof(next.endpoint.host), wire_bytes(in));
	next.endpoint.port = read_port(in);
	next.endpoint.tls_port = read_port(in);
	next.endpoint.peer_port = read_port(in);
	while (in->left > 0) {
		unsigned p = wire_u8(in);
		next.extra[p] = (uint8_t)num_min(wire_u8(in), COPIES_MAX);
	}
	if (m->ownership.factor == 0)
		next.wants = partset_all();
	if (!wire_require(in, partset_includes(&next.wants, &next.serves)))
		return;
	const struct partset newly_served = partset_without(next.serves, &l->ownership.serves),
			     newly_wanted = partset_without(next.wants, &l->ownership.wants);
	next.reached = partset_without(l->ownership.reached, &newly_served);
	l->ownership = next;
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
	set_member(&m->ownership.wants, p, is_wanted);
	if (is_wanted)
		report_withdraw_watermarks(m, m->partition[p].channel);
	else
		repair_cancel(m, p);
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		inbox_discard(l, p);
		partset_remove(&l->ownership.reached, p);
		report_restart(m, l, p);
		l->ack.sent[p] = 0;
		partset_add(&l->ack.changed, p);
	}
}

void ownership_set(struct mesh *m, unsigned p, enum copy_state state)
{
	struct ownership *h = &m->ownership;
	if (state == h->state[p])
		return;
	if (h->state[p] == COPY_RELEASING && state != COPY_DROPPING)
		release_cancel(m, p);
	h->state[p] = (uint8_t)state;
	h->since_us[p] = m->now.mono_us;
	h->is_announced = m->routing.is_current = false;
	m->acked_version++;
	set_member(&h->serves, p, state == COPY_SERVING);
	set_member(&h->frozen, p, state >= COPY_RELEASING);
	if (state <= COPY_SERVING)
		set_member(&h->complete, p, state == COPY_SERVING);
	bool is_wanted = h->factor == 0 || (state != COPY_NONE && state < COPY_RELEASING);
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
	if (ownership_is_owner(m, p) || m->ownership.placement.count == 0 || is_primary(m, p))
		return false;
	if (m->ownership.factor == 0) {
		for (unsigned i = 0; i < m->links; i++) {
			const struct peer_link *l = m->link[i];
			if (ownership_is_up(m, l) && partset_has(&l->ownership.serves, p) &&
			    placement_has(&m->ownership.placement, l->peer->node_id))
				return true;
		}
		return false;
	}
	for (unsigned i = 0; i < ownership_copies(m, p); i++) {
		const struct peer_link *l = link_of_node(m, m->ownership.placement.rank[p][i]);
		if (!ownership_is_up(m, l) || !partset_has(&l->ownership.serves, p))
			return false;
	}
	return true;
}

/* Returns true once this node has caught up with one that serves the partition, or with all. */
static bool is_synced(struct mesh *m, unsigned p, bool has_all_members)
{
	bool has_reached_all = has_all_members;
	if (!libraries_have_arrived(m, p))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		struct peer_link *l = m->link[i];
		bool has_vector = l->report.has_arrived && !report_shard(l, p)->is_stalled;
		if (has_vector && !partset_has(&l->report.behind, p))
			partset_add(&l->ownership.reached, p);
		bool is_reached = has_vector && partset_has(&l->ownership.reached, p) &&
				  definitions_are_offered(l, DEFINITION_LIBRARY);
		if (is_reached && partset_has(&l->ownership.serves, p))
			return true;
		has_reached_all &= is_reached;
	}
	return has_reached_all || FAULT_BREAKS("ownership.synced");
}

/* A claim is a write, so it would set this copy apart from a plain one that has yet to arrive. */
static void claim(struct mesh *m, unsigned p)
{
	const uint8_t field = (uint8_t)p;
	struct worker_channel *channel = m->partition[p].channel;
	for (unsigned i = 0; i < m->links; i++) {
		if (vector_is_plain(peer_latest(m->link[i], p)))
			return;
	}
	if (channel_has_room(channel, WINDOW_BYTES) && !channel->is_polling)
		channel_put(channel, WORKER_CLAIM, (struct slice){ &field, 1 });
}

/* Returns the state of a complete copy. Under full replication the proxies admit clients to the
 * whole node at once, so peers must send none earlier. */
static enum copy_state when_complete(const struct mesh *m, unsigned p)
{
	if (is_shard_lost(m, m->partition[p].channel))
		return COPY_RETURNING;
	bool waits = m->catch_up.state == MESH_SYNCING &&
		     (m->ownership.factor == 0 || !has_caught_up(m, p));
	return waits && !FAULT_BREAKS("ownership.returning") ? COPY_RETURNING : COPY_SERVING;
}

/* What holds for all partitions during one tick. */
struct situation {
	bool has_all_members;
	bool is_alone;
	bool is_settled;
};

/* An empty node that is alone serves everything but claims nothing: it may be about to join. */
static enum copy_state after_incoming(struct mesh *m, unsigned p, const struct situation *s)
{
	if (!ownership_is_owner(m, p) && !has_copy(m, p))
		return COPY_NONE;
	if (is_replaced(m, p))
		return COPY_RETIRING;
	if (!is_synced(m, p, s->has_all_members))
		return COPY_INCOMING;
	if (ownership_was_complete(m, p))
		return when_complete(m, p);
	if (s->is_alone)
		return COPY_SERVING;
	claim(m, p);
	return COPY_INCOMING;
}

static enum copy_state after_serving(struct mesh *m, unsigned p, const struct situation *s)
{
	if (is_replaced(m, p))
		return COPY_RETIRING;
	if (has_no_copy(m))
		return s->is_alone ? COPY_SERVING : COPY_INCOMING;
	if (!ownership_was_complete(m, p))
		claim(m, p);
	return m->ownership.factor == 0 ? when_complete(m, p) : COPY_SERVING;
}

static enum copy_state next_state(struct mesh *m, unsigned p, const struct situation *s)
{
	const struct ownership *h = &m->ownership;
	if (m->consensus != NULL) /* only the primary writes, so nothing is claimed */
		return is_replaced(m, p) ? COPY_RETIRING : when_complete(m, p);
	switch ((enum copy_state)h->state[p]) {
	case COPY_NONE:
		return has_copy(m, p) || (s->is_settled && ownership_is_owner(m, p)) ? COPY_INCOMING
										     : COPY_NONE;
	case COPY_INCOMING:
		return after_incoming(m, p, s);
	case COPY_RETURNING:
		return ownership_was_complete(m, p) ? when_complete(m, p) : COPY_INCOMING;
	case COPY_SERVING:
		return after_serving(m, p, s);
	case COPY_RETIRING:
	case COPY_RELEASING:
		if (!is_replaced(m, p))
			return partset_has(&h->complete, p) ? COPY_SERVING : COPY_INCOMING;
		if (divergence_has(&m->divergence, p))
			return COPY_RETIRING; /* no owner will confirm its unsent writes */
		return h->factor != 0 && elapsed_us(m, h->since_us[p]) >= RETIRE_US ? COPY_RELEASING
										    : h->state[p];
	default:
		return COPY_DROPPING;
	}
}

void ownership_on_channel_ready(struct mesh *m, const struct worker_channel *channel)
{
	if (!m->ownership.is_enabled || m->consensus != NULL)
		return;
	for (unsigned p = channel->first; p < channel->end; p++) {
		enum copy_state state = m->ownership.state[p];
		if (state == COPY_DROPPING)
			release_cancel(m, p);
		if (!ownership_was_complete(m, p) && state != COPY_NONE)
			ownership_set(m, p, COPY_INCOMING);
		else if (state == COPY_DROPPING)
			ownership_set(m, p, COPY_RETIRING);
		else if (ownership_was_complete(m, p) && !channel->has_reported)
			ownership_set(m, p, when_complete(m, p));
	}
	announce_changes(m); /* ahead of any PEER_ACK, which the announcement would void */
}

static struct situation assess(struct mesh *m)
{
	struct ownership *h = &m->ownership;
	uint16_t ids[ROUTE_NODES_MAX];
	unsigned count = members_placed(m, ids);
	if (placement_update(&h->placement, ids, count, m->members.table.pins.node)) {
		h->placed_us = m->now.mono_us;
		m->routing.is_current = false;
	}
	bool has_all_members = members_hash(m) != 0;
	/* The only owner has peers while these are leaving. */
	bool is_settled = (count > 1 || m->links > 0) && elapsed_us(m, h->placed_us) >= SETTLE_US;
	return (struct situation){
		.has_all_members = has_all_members,
		.is_alone = has_all_members && m->links == 0,
		.is_settled = is_settled || (has_all_members && count == m->links + 1),
	};
}

void ownership_tick(struct mesh *m)
{
	struct ownership *h = &m->ownership;
	if (!h->is_enabled)
		return;
	const struct situation situation = assess(m);
	load_tick(m);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!m->partition[p].channel->is_ready)
			continue;
		ownership_set(m, p, next_state(m, p, &situation));
		if (h->state[p] == COPY_RELEASING)
			release_step(m, p);
	}
	announce_changes(m);
	for (unsigned i = 0; i < m->links; i++)
		release_answer(m, m->link[i]);
	routes_tick(m);
}
