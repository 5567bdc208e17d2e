/* This node's lease, and which primaries have failed.
 *
 * Each node sends its own clock and echoes the peer's. An echo proves that the peer heard this
 * node at that time or later, so it will not suspect it for PEER_DOWN_US from then. Input alone
 * would prove nothing: it may have waited in a buffer while this node was paused, and the link may
 * work in one direction only. A peer that suspects sooner echoes an earlier time.
 *
 * A node that shuts down may take the quorum with it, while the primary's lease still runs. The
 * primary would then acknowledge writes that it alone has, and the other members could later elect
 * a successor without them. So that node renews no lease, and stays until it has the last writes.
 *
 * Invariant: the lease grows only while the node has the quorum, and never beyond LEASE_US from
 * now, so the workers stop by themselves when gossip dies.
 */
#include "primary/primary.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/stopping.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum { RESIGN_US = 1000 * 1000 }; /* without the quorum */

unsigned quorum_size(const struct mesh *m)
{
	unsigned members = members_count(m), setting = m->primary.quorum_setting;
	return (unsigned)num_max(setting != 0 ? num_min(setting, members) : members / 2 + 1, 1);
}

bool quorum_is_informed_by(const struct mesh *m, const struct peer_link *l)
{
	return reach_hears(m, l) && l->primary.has_arrived;
}

/* Returns ECHO_US, shortened in proportion to this node's timeout. */
static uint64_t echo_span_us(const struct mesh *m)
{
	return m->members.detection.silence_us * ECHO_US / PEER_DOWN_US;
}

/* In strong mode an echo gives no lease. */
static uint64_t echo_for(const struct mesh *m, const struct peer_link *l)
{
	return reach_backdate(l->primary.stamp,
			      m->consensus == NULL ? ECHO_US - echo_span_us(m) : 0);
}

void quorum_send_lease(const struct mesh *m, struct peer_link *l)
{
	BH_ASSERT(l->primary.leaders_digest == m->primary.leaders_digest);
	struct buf *out = lanes_urgent_out(l);
	l->primary.is_lease_due = out == NULL;
	if (out == NULL)
		return;
	size_t begin = peer_begin(out, PEER_LEASE);
	wire_put_varint(out, m->now.mono_us);
	wire_put_varint(out, echo_for(m, l));
	l->primary.sent_notices = m->primary.notices;
	if (m->primary.notices != 0 && l->stream->protocol_max >= PEER_VERSION_5)
		wire_put_u8(out, m->primary.notices);
	wire_end_section(out, begin);
}

/* The proxies end after the handover, which may need this node for its quorum. */
static bool is_departing(const struct mesh *m)
{
	return m->consensus == NULL && m->primary.host.is_stopping && m->primary.host.has_no_proxy;
}

/* A peer that is neither ready nor writing may be shutting down too. */
static unsigned count_remaining(const struct mesh *m)
{
	unsigned count = 0;
	for (unsigned i = 0; i < m->links; i++) {
		const struct stance *theirs = &m->link[i]->primary.stance;
		count += quorum_is_informed_by(m, m->link[i]) &&
			 !(partset_is_empty(&theirs->ready) && partset_is_empty(&theirs->writing));
	}
	return count;
}

bool mesh_awaits_last_writes(const struct mesh *m)
{
	/* A primary that has not resigned by then has its quorum without this node. */
	const uint64_t resigned_us = ECHO_US + RESIGN_US + LEASE_US;
	if (!m->primary.is_on || !is_departing(m) || count_remaining(m) >= quorum_size(m))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!quorum_is_informed_by(m, l) || partset_is_empty(&l->primary.stance.writing))
			continue;
		if (l->primary.stance.has_resigned
			    ? !partset_is_empty(&l->report.behind)
			    : elapsed_us(m, l->primary.stamped_us) < resigned_us)
			return true;
	}
	return false;
}

void quorum_note_restart(const struct mesh *m, const struct peer_link *l, bool is_restarting)
{
	l->peer->primary.trusted_until_us = is_restarting && !FAULT_BREAKS("primary.grace")
						    ? m->now.mono_us + RESTART_GRACE_US
						    : 0;
}

void quorum_on_lease(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_primary *own = &l->primary;
	uint64_t stamp = wire_varint(in), echo_us = wire_varint(in);
	const unsigned notices = in->left > 0 ? wire_u8(in) : 0, changed = notices ^ own->notices;
	/* An echo of a future time, or one ahead of the peer's records, would give a false
	 * lease. */
	if (!wire_require(in, echo_us <= m->now.mono_us && own->has_arrived))
		return;
	own->is_lease_due |= own->stamp == 0; /* the peer needs an echo for its quorum */
	if (!is_departing(m)) {
		own->stamp = stamp;
		own->stamped_us = m->now.mono_us;
	}
	own->echo_us = num_max(own->echo_us, echo_us);
	own->notices = notices;
	if (changed & NOTICE_RESTARTING)
		quorum_note_restart(m, l, notices & NOTICE_RESTARTING);
	m->primary.is_due |= !m->primary.has_quorum || changed != 0;
}

/* Returns how many members, with this node, cannot suspect it of silence before that time. */
static unsigned count_echoes(const struct mesh *m, uint64_t until_us)
{
	unsigned count = !member_is_removed(members_self(m));
	for (unsigned i = 0; i < m->links; i++) {
		uint64_t echo_us = m->link[i]->primary.echo_us;
		/* A peer stops counting before it is no longer heard, however long its echo lasts.
		 * Otherwise a node that is cut off could elect itself without any agreement. */
		bool is_heard = m->link[i]->stream->received_us + echo_span_us(m) >= until_us ||
				FAULT_BREAKS("detection.quorum");
		count += is_heard && echo_us != 0 && echo_us + ECHO_US >= until_us;
	}
	return count;
}

static void renew_lease(struct mesh *m)
{
	struct primary *pr = &m->primary;
	const unsigned size = quorum_size(m);
	const uint64_t now_us = m->now.mono_us;
	pr->heard = count_echoes(m, now_us);
	pr->is_forced &= pr->heard < size; /* an override ends when the quorum is back */
	bool is_exempt = pr->is_forced || pr->switching_us != 0 || FAULT_BREAKS("primary.quorum");
	pr->has_quorum = pr->heard >= size || is_exempt;
	if (pr->has_quorum)
		pr->quorum_us = now_us;
	uint64_t until_us = now_us + LEASE_US;
	/* The lease must end before the echoes that it rests on expire. */
	while (!is_exempt && until_us > now_us && count_echoes(m, until_us) < size)
		until_us -= TICK_US;
	if (pr->has_quorum)
		pr->lease_us = num_max(pr->lease_us, until_us);

	bool has_resigned = elapsed_us(m, pr->quorum_us) > RESIGN_US;
	if (has_resigned && !pr->stance.has_resigned && !partset_is_empty(&pr->active))
		events_log(m, true,
			   "refusing writes: this node hears %u of the %u members that "
			   "failover-quorum requires",
			   pr->heard, size);
	m->routing.is_current &= has_resigned == pr->stance.has_resigned;
	pr->stance.has_resigned = has_resigned;
}

void quorum_note_unlink(const struct mesh *m, const struct peer_link *l)
{
	uint64_t *until_us = &l->peer->primary.trusted_until_us;
	l->peer->primary.closed_us = m->now.mono_us;
	/* The peer's workers may write until its lease ends, even if its gossip has died. */
	if (!l->primary.stance.has_resigned)
		*until_us = num_max(*until_us, num_min(m->now.mono_us + CLOSED_WAIT_US,
						       l->stream->received_us + PEER_DOWN_US));
}

/* Returns true if this node would accept a replacement for the peer as a primary. */
static bool is_suspect(const struct mesh *m, const struct peer *peer)
{
	if (m->now.mono_us < num_max(peer->primary.trusted_until_us, m->primary.patient_until_us))
		return false;
	if (elapsed_us(m, num_max(peer->primary.working_us, m->created_us)) < reach_delay_us(m))
		return false;
	if (reach_hears(m, peer->link)) /* it is alive, but may have lost its quorum */
		return peer->link->primary.stance.has_resigned;
	/* The previous gossip process may have sent an echo just before this one started. */
	return elapsed_us(m, m->created_us) >= PEER_DOWN_US;
}

/* Returns true if all peers that are heard suspect it too. One broken link must not cause a
 * failover. */
static bool is_suspect_everywhere(const struct mesh *m, const struct peer *peer)
{
	for (unsigned i = 0; i < m->links && !FAULT_BREAKS("primary.relay"); i++) {
		const struct peer_link *l = m->link[i];
		if (l != peer->link && reach_hears(m, l) &&
		    !nodeset_has(&l->primary.stance.suspects, peer->node_id))
			return false;
	}
	return true;
}

static bool has_failed(const struct mesh *m, unsigned node_id)
{
	if (node_id == m->self.node_id)
		return m->primary.stance.has_resigned;
	const struct peer *peer = members_peer(m, node_id);
	return peer == NULL || peer->primary.has_failed;
}

void quorum_step(struct mesh *m)
{
	struct primary *pr = &m->primary;
	struct partset vacant = { 0 };
	/* After a pause of its own, a node cannot tell whose silence it was. */
	if (pr->stepped_us != 0 && elapsed_us(m, pr->stepped_us) > SILENCE_US)
		pr->patient_until_us = m->now.mono_us + CLOSED_WAIT_US;
	pr->stepped_us = m->now.mono_us;
	renew_lease(m);
	pr->stance.suspects = (struct nodeset){ 0 };
	for (struct peer *peer = m->peer; peer < m->peer + m->peer_slots; peer++) {
		if (peer->node_id == 0)
			continue;
		if (quorum_is_informed_by(m, peer->link) &&
		    !peer->link->primary.stance.has_resigned)
			peer->primary.working_us = peer->link->stream->received_us;
		bool is_suspected = is_suspect(m, peer);
		if (is_suspected)
			nodeset_add(&pr->stance.suspects, peer->node_id);
		peer->primary.has_failed = is_suspected && is_suspect_everywhere(m, peer);
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (has_failed(m, leader_of(m, p)->node_id))
			partset_add(&vacant, p);
	}
	m->routing.is_current &= partset_equals(&vacant, &pr->vacant);
	pr->vacant = vacant;
}
