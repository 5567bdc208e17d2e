/* PEER_PRIMARY: all that a node says about primaries, sent whole whenever any of it changes.
 *
 * Invariant: a report precedes each announcement under `writers = primary`, and no echo overtakes
 * one with new records. So a peer that counts this node for its quorum knows its records, and one
 * that sees it stop writing knows its vectors.
 */
#include "primary/primary.h"

#include "bulkhead/base/hash.h"
#include "sync/sync.h"
#include "transport/transport.h"
#include "util/util.h"

enum { HAS_PRIMARY = 1, IS_CLUSTER = 2, HAS_RESIGNED = 4, IS_RESTARTING = 8 };
enum { IS_BARRED = 16, IS_HIDDEN = 32, HAS_PRIORITY = 64, IS_RESHARDING = 128 };
enum { IS_AUTHOR = 128 };             /* added to a record's reason */
enum { REELECTION_US = 3500 * 1000 }; /* more than any election timeout */

static void put_stance(struct buf *out, const struct stance *s)
{
	partset_put(out, &s->ready);
	partset_put(out, &s->writing);
	wire_put_varint(out, s->request.number);
	wire_put_varint(out, s->request.from);
	wire_put_varint(out, s->request.to);
	nodeset_put(out, &s->suspects);
}

static void put_records(const struct mesh *m, struct buf *out)
{
	for (unsigned first = 0, last = 0; first < BH_PARTITIONS; first = ++last) {
		const struct leadership_record *record = leader_of(m, first);
		const bool is_author = partset_has(&m->primary.authored, first);
		while (last + 1 < BH_PARTITIONS &&
		       leadership_equals(record, leader_of(m, last + 1)) &&
		       partset_has(&m->primary.authored, last + 1) == is_author)
			last++;
		if (record->term == 0)
			continue;
		wire_put_u8(out, first);
		wire_put_u8(out, last);
		wire_put_varint(out, record->term);
		wire_put_varint(out, record->node_id);
		wire_put_u8(out, record->reason | is_author * IS_AUTHOR);
		wire_put_varint(out, record->since_ms);
		wire_put_u64(out, record->instance);
	}
}

/* Returns true if gossip stops for the switch of a reshard. */
static bool is_resharding(const struct mesh *m)
{
	return m->primary.stance.is_restarting && m->messages.is_paused;
}

void announce_update(struct mesh *m)
{
	struct primary *pr = &m->primary;
	const struct stance *s = &pr->stance;
	const struct writers_mode *mode = &m->members.table.writers;
	struct buf next = { 0 };
	wire_put_varint(&next, mode->version);
	wire_put_u8(&next, pr->stance.writers);
	wire_put_u8(&next, mode->has_primary * HAS_PRIMARY | s->is_cluster * IS_CLUSTER |
				   s->has_resigned * HAS_RESIGNED |
				   s->is_restarting * IS_RESTARTING |
				   is_resharding(m) * IS_RESHARDING |
				   s->preferences.is_barred * IS_BARRED |
				   s->preferences.is_hidden * IS_HIDDEN |
				   (s->preferences.priority != 0) * HAS_PRIORITY);
	if (s->preferences.priority != 0)
		wire_put_varint(&next, s->preferences.priority);
	if (mode->has_primary) {
		wire_put_varint(&next, m->ownership.endpoint.sentinel_port);
		put_stance(&next, s);
		const size_t records = next.len;
		put_records(m, &next);
		pr->leaders_digest =
			(hash_xxh3(next.data + records, next.len - records) + mode->version) << 1 |
			1;
	}
	pr->version += !slice_equals(slice_of_buf(&next), slice_of_buf(&pr->announcement));
	buf_free(&pr->announcement);
	pr->announcement = next;
}

static void send_announcement(struct mesh *m, struct peer_link *l)
{
	const struct primary *pr = &m->primary;
	if (pr->is_on)
		report_send(m, l);
	link_put(l, PEER_PRIMARY, slice_of_buf(&pr->announcement));
	if (l->primary.leaders_digest != pr->leaders_digest)
		lanes_put_barrier(l);
	l->primary.version = pr->version;
	l->primary.leaders_digest = pr->leaders_digest;
	l->primary.is_lease_due = true;
}

void announce_send(struct mesh *m, struct peer_link *l, bool is_due)
{
	const struct primary *pr = &m->primary;
	if (l->primary.version != pr->version && link_has_room(l, OUTPUT_BYTES_MAX))
		send_announcement(m, l);
	is_due |= l->primary.sent_notices != pr->notices;
	/* An echo counts for the peer's quorum, so the peer must know of any rival first. */
	if (pr->is_on && (is_due || l->primary.is_lease_due) &&
	    l->primary.leaders_digest == pr->leaders_digest)
		quorum_send_lease(m, l);
}

static unsigned read_node(struct wire *in)
{
	uint64_t node_id = wire_varint(in);
	return wire_require(in, node_id <= NODE_ID_MAX) ? (unsigned)node_id : 0;
}

static struct mesh_preferences read_preferences(struct wire *in, unsigned flags)
{
	const uint64_t priority = (flags & HAS_PRIORITY) ? wire_varint(in) : 0;
	(void)wire_require(in, priority <= MESH_PRIORITY_MAX);
	return (struct mesh_preferences){ .priority = (uint32_t)priority,
					  .is_barred = flags & IS_BARRED,
					  .is_hidden = flags & IS_HIDDEN };
}

static bool have_same_effect(const struct mesh_preferences *a, const struct mesh_preferences *b)
{
	return mesh_replica_priority(a) == mesh_replica_priority(b) && a->is_hidden == b->is_hidden;
}

static void read_stance(struct wire *in, struct stance *s)
{
	const uint64_t port = wire_varint(in);
	s->sentinel_port = wire_require(in, port <= UINT16_MAX) ? (uint16_t)port : 0;
	s->ready = partset_read(in);
	s->writing = partset_read(in);
	s->request.number = wire_varint(in);
	s->request.from = read_node(in);
	s->request.to = read_node(in);
	nodeset_read(in, &s->suspects);
}

static void read_records(struct mesh *m, struct peer_link *l, struct wire *in)
{
	memset(l->primary.rank, 0, sizeof(l->primary.rank));
	while (in->left > 0) {
		struct leadership_record record = { 0 };
		unsigned first = wire_u8(in), last = wire_u8(in);
		record.term = wire_varint(in);
		record.node_id = (uint16_t)read_node(in);
		const unsigned reason = wire_u8(in);
		record.reason = (uint8_t)(reason % IS_AUTHOR);
		record.since_ms = wire_varint(in);
		record.instance = wire_u64(in);
		if (!wire_require(in, record.term >= 1 && record.term <= PRIMARY_TERM_MAX &&
					      record.node_id != 0 && record.reason < REASON__COUNT))
			return;
		for (unsigned p = first; p <= last; p++) {
			l->primary.rank[p] = leadership_rank(&record);
			/* The order is total, so all nodes arrive at the same record. */
			if (leadership_rank(&record) > leadership_rank(leader_of(m, p)))
				leaders_store(m, p, &record);
			/* The predecessor itself confirms the handover, and no rival has this
			 * node's agreement. The head of election.c explains why both matter. */
			if ((reason & IS_AUTHOR) && leadership_equals(&record, leader_of(m, p)) &&
			    m->primary.previous[p].node_id == l->peer->node_id &&
			    record.node_id == m->self.node_id && !leaders_have_open_agreement(m, p))
				partset_add(&m->primary.vouched, p);
		}
	}
}

/* In strong mode a primary that reshards is elected again, because a failover would close its
 * clients. This node still votes, and delaying a campaign is always safe. */
static void await_reshard(struct mesh *m, const struct peer_link *l, unsigned flags)
{
	struct consensus *c = m->consensus;
	if (c == NULL || c->holder != l->peer->node_id)
		return;
	if (flags & IS_RESHARDING)
		c->campaign_us = m->now.mono_us + RESTART_GRACE_US;
	else if (!l->primary.has_arrived) /* it is back, but may be unable to lead */
		c->campaign_us = num_min(c->campaign_us, m->now.mono_us + REELECTION_US);
}

/* The supervisor keeps the peer port open during a reshard, so a node that cannot be dialed has
 * failed. What remains is the wait for its lease. */
void announce_note_failed_dial(struct mesh *m, const struct address *a)
{
	struct consensus *c = m->consensus;
	for (struct peer *peer = m->peer; peer < m->peer + MESH_PEERS_MAX; peer++) {
		struct peer_primary *theirs = &peer->primary;
		if (!theirs->is_resharding || peer->link != NULL ||
		    strcmp(a->text, peer->announced.text) != 0)
			continue;
		theirs->is_resharding = false;
		theirs->trusted_until_us =
			num_min(theirs->trusted_until_us, m->now.mono_us + CLOSED_WAIT_US);
		if (c != NULL && c->holder == peer->node_id)
			c->campaign_us = num_min(c->campaign_us, m->now.mono_us + CLOSED_WAIT_US);
		events_log(m, true, "node %u has become unreachable during its reshard",
			   peer->node_id);
	}
}

void announce_on_primary(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_primary *theirs = &l->primary;
	uint64_t version = wire_varint(in);
	unsigned writers = wire_u8(in), flags = wire_u8(in);
	struct stance s = { .writers = writers,
			    .is_cluster = flags & IS_CLUSTER,
			    .has_resigned = flags & HAS_RESIGNED,
			    .is_restarting = flags & IS_RESTARTING,
			    .preferences = read_preferences(in, flags),
			    .writing = partset_all() };
	if (flags & HAS_PRIMARY)
		read_stance(in, &s);
	if (!wire_require(in, writers <= MESH_WRITERS_PRIMARY && version <= PRIMARY_TERM_MAX))
		return;
	/* No peer may switch a node in strong mode to several writers. */
	if (!wire_require(in, m->consensus == NULL || (flags & HAS_PRIMARY)))
		return;
	theirs->stance.writers = writers;
	mode_merge(m, (struct writers_mode){ version, flags & HAS_PRIMARY });
	read_records(m, l, in);
	await_reshard(m, l, flags);
	/* A request in a link's first announcement may have been served long ago. */
	if (theirs->has_arrived && s.request.number > theirs->stance.request.number)
		handover_request(m, &s.request);
	/* A later lease may have overtaken this message. */
	quorum_note_restart(m, l, s.is_restarting || (theirs->notices & NOTICE_RESTARTING));
	m->routing.is_current &= s.sentinel_port == theirs->stance.sentinel_port &&
				 have_same_effect(&s.preferences, &l->peer->primary.preferences);
	l->peer->primary.is_resharding = flags & IS_RESHARDING;
	l->peer->primary.preferences = s.preferences;
	theirs->stance = s;
	theirs->has_arrived = true;
	m->primary.is_due = true;
}
