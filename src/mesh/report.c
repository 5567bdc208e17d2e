/* Exchanges vectors and clocks, and derives the horizons of PORT_HORIZON from them.
 *
 * A peer is heard up to the clock of its last report whose vectors have been applied here.
 *
 * Settling also has to rule out a write that its origin lost and that is still in some buffer. A
 * report therefore names the roster under which its worker was polled. If all reports name the same
 * one, every buffer that was filled under another identity has been discarded with its link, or
 * drained ahead of the poll. What is in a buffer now is from a member that has lost nothing since,
 * so the first member to hold the write has reported it.
 */
#include <stdio.h>

#include "bulkhead/store/keyspace.h"
#include "core.h"

/* Covers a member that restarts with its clock set back by the tolerated skew. */
enum { SETTLE_MARGIN_MS = 4 * CLOCK_SKEW_MAX_MS };

const struct remote_shard *report_shard(const struct link *l, unsigned p)
{
	return &l->report.shard[partition_shard(p, l->stream->remote.shards)];
}

static bool is_stalled(const struct mesh *m, const struct port *port, const struct cursor *c)
{
	return !port->is_ready || causal_is_stalled(m) ||
	       (port->is_polling && elapsed_us(m, port->polled_us) > STALL_US) ||
	       (port->dump.stage != DUMP_NONE && elapsed_us(m, port->dump.since_us) > STALL_US) ||
	       (c->blocked_us != 0 && elapsed_us(m, c->blocked_us) > STALL_US);
}

static void note_pause(struct mesh *m, struct link *l, unsigned node_id, enum refusal refusal)
{
	if (refusal == REFUSAL_NONE)
		return;
	char cause[MESH_ERROR_SIZE];
	snprintf(cause, sizeof(cause), "node %u cannot merge writes: %s", node_id,
		 refusal_text(refusal));
	status_set_error(m, &l->peer->error, l->stream, cause);
}

void report_send(struct mesh *m, struct link *l)
{
	if (!link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	enum refusal refusal = repair_refusal(m, l);
	note_pause(m, l, m->self.node_id, refusal);
	struct buf *out = link_out(l);
	size_t begin = peer_begin(out, PEER_REPORT);
	wire_put_u64(out, m->now.wall_ms);
	wire_put_u8(out, refusal);
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct port *port = &m->port[i];
		const struct cursor *c = &l->push.cursor[i];
		bool is_current = c->position >= port->committed;
		wire_put_u8(out, is_stalled(m, port, c));
		wire_put_u64(out, port->clock_ms);
		wire_put_u64(out, is_current ? max_u64(port->clock_ms + 1, m->now.wall_ms)
					     : c->pushed_ms);
		wire_put_u64(out, port->roster);
	}
	PARTSET_EACH (p, &l->report.changed) {
		wire_put_u8(out, p);
		wire_put_vector(out, stored_get(&m->partition[p].applied));
	}
	l->report.changed = (struct partset){ 0 };
	wire_end_section(out, begin);
}

/* Makes the latest report the target, unless it has been reached too. */
static void retarget(const struct mesh *m, struct link *l, unsigned p, uint64_t heard_ms)
{
	if (!partset_has(&m->holdings.wants, p) ||
	    stored_includes(&m->partition[p].applied, &l->report.latest[p])) {
		partset_remove(&l->report.behind, p);
		return;
	}
	struct target *target = &l->report.target[p];
	stored_set(&target->vector, stored_get(&l->report.latest[p]));
	target->clock_ms = report_shard(l, p)->clock_ms;
	target->since_us = m->now.mono_us;
	target->heard_ms = heard_ms;
	partset_add(&l->report.behind, p);
}

void report_restart(const struct mesh *m, struct link *l, unsigned p)
{
	partset_remove(&l->report.behind, p);
	repair_note_reached(l, p);
	retarget(m, l, p, 0);
}

/* A write that has moved between peers may be in neither's last report. */
static void await_later_reports(const struct mesh *m, struct port *port)
{
	port->blind_until_ms = m->now.wall_ms + 2 * CLOCK_SKEW_MAX_MS;
}

static void put_horizon(struct port *port, uint64_t settled_ms, bool has_peers)
{
	buf_clear(&port->chunk);
	wire_put_u64(&port->chunk, port->heard_ms);
	wire_put_u64(&port->chunk, settled_ms);
	wire_put_u8(&port->chunk, has_peers);
	port_put(port, PORT_HORIZON, slice_of_buf(&port->chunk));
	port->is_withdrawn = port->heard_ms == 0 && settled_ms == 0;
}

void report_withdraw_horizon(struct mesh *m, struct port *port)
{
	if (FAULT_BREAKS("mesh.withdraw"))
		return;
	await_later_reports(m, port);
	if (port->is_withdrawn)
		return;
	port->heard_ms = port->settled_ms = 0;
	put_horizon(port, 0, port->had_peers);
}

void report_note_applied(const struct mesh *m, struct link *l, unsigned p)
{
	const struct target *target = &l->report.target[p];
	partset_add(&l->report.changed, p);
	if (partset_has(&l->report.behind, p) &&
	    stored_includes(&m->partition[p].applied, &target->vector)) {
		retarget(m, l, p, target->clock_ms);
		partset_add(&l->holdings.reached, p);
		repair_note_reached(l, p);
	}
}

static void read_shard(struct remote_shard *shard, struct wire *in)
{
	shard->previous_ms = shard->clock_ms;
	shard->is_stalled = wire_u8(in) != 0;
	shard->clock_ms = max_u64(shard->clock_ms, wire_u64(in));
	shard->pushed_ms = wire_u64(in);
	uint64_t roster = wire_u64(in);
	if (roster != shard->roster)
		shard->roster_ms = shard->previous_ms;
	shard->roster = roster;
}

void report_on_report(struct mesh *m, struct link *l, struct wire *in)
{
	if (!handshake_check_clock(m, l->stream, wire_u64(in)))
		return;
	unsigned refusal = wire_u8(in);
	if (!wire_require(in, refusal < REFUSAL__COUNT))
		return;
	l->report.refusal = refusal;
	note_pause(m, l, l->peer->node_id, refusal);
	for (unsigned i = 0; i < l->stream->remote.shards; i++)
		read_shard(&l->report.shard[i], in);
	while (in->left > 0) {
		struct vector v;
		unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		bool is_dropped = m->holdings.factor != 0 && partset_has(&m->holdings.wants, p) &&
				  !vector_includes(&v, stored_get(&l->report.latest[p]));
		stored_set(&l->report.latest[p], &v);
		if (is_dropped) {
			await_later_reports(m, m->partition[p].port);
			report_restart(m, l, p);
		} else if (!partset_has(&l->report.behind, p))
			retarget(m, l, p, report_shard(l, p)->previous_ms);
	}
	if (!l->report.has_arrived)
		repair_note_first_report(l);
	l->report.has_arrived = true;
}

struct horizon {
	uint64_t roster, heard_ms;
	bool is_agreed;
};

static void limit_horizon(struct horizon *h, const struct remote_shard *shard, uint64_t heard_ms)
{
	h->heard_ms = min_u64(h->heard_ms, heard_ms);
	h->is_agreed &= shard->roster == h->roster && heard_ms > shard->roster_ms;
}

static void advance_horizons(const struct mesh *m, struct port *port, uint64_t roster)
{
	struct horizon h = { roster, m->now.wall_ms, port->roster == roster };
	for (unsigned i = 0; i < m->links; i++) {
		const struct link *l = m->link[i];
		const struct remote_shard *last = report_shard(l, port->end - 1);
		for (const struct remote_shard *s = report_shard(l, port->first); s <= last; s++)
			limit_horizon(&h, s, s->clock_ms);
		PARTSET_RANGE (p, &l->report.behind, port->first, port->end) {
			if (!FAULT_BREAKS("mesh.horizon"))
				limit_horizon(&h, report_shard(l, p), l->report.target[p].heard_ms);
		}
	}
	if (m->links > 0 && h.heard_ms < port->blind_until_ms)
		return;
	port->heard_ms = h.heard_ms;
	if (m->links == 0)
		port->settled_ms = h.heard_ms;
	else if (h.is_agreed && h.heard_ms > SETTLE_MARGIN_MS)
		port->settled_ms = h.heard_ms - SETTLE_MARGIN_MS;
}

void report_horizon(struct mesh *m, struct port *port, uint64_t roster)
{
	/* At most one per poll, so that none pile up for a stopped worker. */
	if (!port->is_ready || (port->is_polling && port->polled_us < port->horizon_us))
		return;
	bool has_peers = roster == 0 || m->links > 0;
	if (has_peers && !port->had_peers)
		port->heard_ms = port->settled_ms = 0;
	port->had_peers = has_peers;
	port->horizon_us = m->now.mono_us;
	/* A copy that receives no writes must not expire keys or drop metadata. */
	if (roster != 0 && partset_next(&m->holdings.frozen, port->first) >= port->end)
		advance_horizons(m, port, roster);
	put_horizon(port,
		    FAULT_BREAKS("mesh.settled") ? m->now.wall_ms - SETTLE_MARGIN_MS
						 : port->settled_ms,
		    has_peers && !FAULT_BREAKS("mesh.seal"));
}
