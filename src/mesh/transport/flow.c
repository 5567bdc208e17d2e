/* Limits the bytes in flight on a link to what it delivers in a round trip and QUEUE_US.
 *
 * Leases and reports share the connection with deltas. Without a limit they would wait behind
 * megabytes in socket buffers, and a link that is merely slow would look dead. The peer confirms
 * what it reads, so buffers in proxies and tunnels count too.
 *
 * The window is the sum of the confirmed bytes, decaying over that time. It therefore doubles with
 * each round trip until the link is the limit.
 *
 * Invariant: a link whose peer has read everything has room.
 */
#include "transport/flow.h"

#include <inttypes.h>
#include <stdio.h>

enum {
	CONFIRM_BYTES = 8 << 10,
	WINDOW_MIN = 4 * CONFIRM_BYTES,
	HINT_BYTES = 64 << 10, /* beyond the window */
	QUEUE_US = 250 * 1000,
	ROUND_TRIP_MAX_US = 1000 * 1000,
	RECENT_US = 2000 * 1000,
};

static uint64_t queued_total(const struct peer_link *l)
{
	return l->stream->total_sent + fifo_len(&l->stream->out);
}

static uint64_t period_us(const struct link_flow *f)
{
	return f->round_trip_us + QUEUE_US;
}

static void decay(const struct mesh *m, struct link_flow *f)
{
	uint64_t passed_us = elapsed_us(m, f->decayed_us);
	if (passed_us < BATCH_US)
		return;
	f->delivered = passed_us > 4 * period_us(f)
			       ? 0
			       : f->delivered * period_us(f) / (period_us(f) + passed_us);
	f->decayed_us = m->now.mono_us;
}

void flow_open(const struct mesh *m, struct peer_link *l)
{
	l->flow.is_on = m->members.protocol_max >= PEER_VERSION_3 &&
			l->stream->protocol_max >= PEER_VERSION_3;
}

void flow_on_received(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_flow *f = &l->flow;
	uint64_t total = wire_varint(in);
	bool is_busy = wire_u8(in) != 0;
	if (!wire_require(in, total > f->confirmed && total <= l->stream->total_sent))
		return;
	decay(m, f);
	f->delivered += total - f->confirmed;
	f->confirmed = total;
	if (is_busy)
		f->busy_us = m->now.mono_us;
	l->stream->sent_us = m->now.mono_us;
	if (f->probe == 0 || total < f->probe)
		return;
	uint64_t best_us = f->round_trip_us != 0 ? f->round_trip_us : ROUND_TRIP_MAX_US;
	f->round_trip_us = min_u64(best_us, elapsed_us(m, f->probe_us) + 1);
	f->probe = 0;
}

/* During a repair, deltas are held for what the link has yet to bring. */
static bool merges_slowly(const struct mesh *m, const struct peer_link *l)
{
	return l->inbox.held_bytes >= l->inbox.limit_bytes / 2 && partset_is_empty(&m->repairing);
}

void flow_confirm(const struct mesh *m, struct peer_link *l)
{
	struct link_flow *f = &l->flow;
	decay(m, f);
	if (!f->is_on || l->stream->total_received < f->reported + CONFIRM_BYTES ||
	    !link_has_room(l, OUTPUT_BYTES_MAX + PEER_MESSAGE_MAX))
		return;
	f->reported = l->stream->total_received;
	size_t begin = peer_begin(link_out(l), PEER_RECEIVED);
	wire_put_varint(link_out(l), f->reported);
	wire_put_u8(link_out(l), merges_slowly(m, l));
	wire_end_section(link_out(l), begin);
}

bool flow_awaits_confirmation(const struct peer_link *l)
{
	return l->flow.is_on && l->stream->total_sent >= l->flow.confirmed + WINDOW_MIN;
}

static uint64_t room_beyond(const struct peer_link *l, uint64_t extra)
{
	const struct link_flow *f = &l->flow;
	uint64_t end = f->confirmed + WINDOW_MIN + f->delivered + extra;
	if (!link_has_room(l, WINDOW_BYTES))
		return 0;
	return f->is_on ? min_u64(end - min_u64(end, queued_total(l)), WINDOW_BYTES) : WINDOW_BYTES;
}

uint64_t flow_room(const struct peer_link *l)
{
	return room_beyond(l, 0);
}

void flow_note_backlog(const struct mesh *m, struct peer_link *l)
{
	struct link_flow *f = &l->flow;
	if (flow_room(l) > 0)
		return;
	if (elapsed_us(m, f->full_us) > QUEUE_US)
		f->full_since_us = m->now.mono_us;
	f->full_us = m->now.mono_us;
	/* The peer confirms some of the last CONFIRM_BYTES at the latest. */
	if (f->probe == 0 && queued_total(l) > f->confirmed + CONFIRM_BYTES) {
		f->probe = queued_total(l) - CONFIRM_BYTES;
		f->probe_us = m->now.mono_us;
	}
}

/* Returns true if writes have been waiting for the link, and not just for its window to open. */
static bool is_saturated(const struct mesh *m, const struct link_flow *f, uint64_t within_us)
{
	return f->full_us - f->full_since_us > period_us(f) &&
	       elapsed_us(m, f->full_us) < within_us;
}

bool flow_takes_hints(const struct mesh *m, const struct peer_link *l)
{
	return link_has_room(l, WINDOW_BYTES / 2) && room_beyond(l, HINT_BYTES) > 0 &&
	       !is_saturated(m, &l->flow, QUEUE_US);
}

void flow_describe(const struct mesh *m, const struct peer_link *l, char ret[MESH_ERROR_SIZE])
{
	const struct link_flow *f = &l->flow;
	if (!f->is_on || !is_saturated(m, f, RECENT_US))
		return;
	if (f->busy_us != 0 && elapsed_us(m, f->busy_us) < RECENT_US)
		snprintf(ret, MESH_ERROR_SIZE, "node %u merges writes more slowly than they arrive",
			 l->peer->node_id);
	else
		snprintf(ret, MESH_ERROR_SIZE,
			 "node %u receives only about %" PRIu64
			 " kB/s and the writes need more; check the network and its CPU",
			 l->peer->node_id, f->delivered * 1000 / period_us(f));
}
