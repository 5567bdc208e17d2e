/* Limits the bytes in flight on a link to what it delivers in a round trip and QUEUE_US.
 *
 * Leases and reports share the connection with deltas. Without a limit they would wait behind
 * megabytes in socket buffers, and a link that is merely slow would look dead. The peer confirms
 * what it reads, so buffers in proxies and tunnels count too.
 *
 * The window is the sum of the confirmed bytes, decaying over that time. It therefore doubles with
 * each round trip until the link is the limit.
 *
 * A receiver whose workers are behind must still read leases. It therefore keeps reading, and
 * slows the sender down by granting only as much credit as its inbox has room.
 *
 * Invariant: a link has room if its peer has read everything and the peer's inbox is not full.
 */
#include "transport/transport.h"

#include <inttypes.h>
#include <stdio.h>

enum {
	CONFIRM_BYTES = 8 << 10,
	WINDOW_MIN = 4 * CONFIRM_BYTES,
	CREDIT_MIN = 256 << 10,
	HINT_BYTES = 64 << 10, /* beyond the window */
	QUEUE_US = 250 * 1000,
	ROUND_TRIP_MAX_US = 1000 * 1000,
	RECENT_US = 2000 * 1000,
};

static uint64_t stream_total(const struct peer_link *l)
{
	return l->stream->total_sent + fifo_len(&l->stream->out);
}

static uint64_t queued_total(const struct peer_link *l)
{
	return l->stream->total_sent + link_unsent_bytes(l);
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
	l->flow.credit = stream_total(l) + WINDOW_MIN;
	l->flow.granted = l->stream->total_received + WINDOW_MIN;
	/* The handshake took at least one round trip, and unlike a probe it followed no data. */
	l->flow.round_trip_us = num_min(elapsed_us(m, l->stream->opened_us), ROUND_TRIP_MAX_US);
}

void flow_on_received(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_flow *f = &l->flow;
	uint64_t total = wire_varint(in);
	bool is_busy = wire_u8(in) != 0;
	uint64_t credit = wire_varint(in);
	if (!wire_require(in, total >= f->confirmed && total <= l->stream->total_sent))
		return;
	f->credit = num_max(f->credit, total + credit);
	if (f->confirmed < f->backlog_end && !is_busy)
		f->progress_us = m->now.mono_us;
	decay(m, f);
	f->delivered += total - f->confirmed;
	f->confirmed = total;
	if (is_busy)
		f->busy_us = m->now.mono_us;
	l->stream->sent_us = m->now.mono_us;
	if (f->probe == 0 || total < f->probe)
		return;
	f->round_trip_us = num_min(f->round_trip_us, elapsed_us(m, f->probe_us));
	f->probe = 0;
}

/* During a repair, deltas are held for what the link has yet to bring. */
static bool merges_slowly(const struct mesh *m, const struct peer_link *l)
{
	return l->inbox.held_bytes >= l->inbox.limit_bytes / 2 && partset_is_empty(&m->repairing);
}

/* The inbox may exceed its limit by CREDIT_MIN, so that a nearly full one does not get a
 * trickle. */
static uint64_t credit_for(const struct link_inbox *inbox)
{
	const uint64_t limit = inbox->limit_bytes + inbox->exempt_bytes;
	if (inbox->held_bytes >= limit)
		return 0;
	return num_max(limit - inbox->held_bytes, CREDIT_MIN);
}

void flow_confirm(const struct mesh *m, struct peer_link *l)
{
	struct link_flow *f = &l->flow;
	struct fifo *out = &l->stream->out; /* it overtakes even a barrier */
	const uint64_t total = l->stream->total_received, credit = credit_for(&l->inbox);
	const bool needs_credit = credit > 0 && f->withholds_credit;
	decay(m, f);
	if ((total < f->reported + CONFIRM_BYTES && !needs_credit) ||
	    fifo_len(out) >= OUTPUT_BYTES_MAX + PEER_MESSAGE_MAX)
		return;
	f->reported = total;
	f->withholds_credit = credit == 0;
	f->granted = num_max(f->granted, total + credit);
	size_t begin = peer_begin(&out->buf, PEER_RECEIVED);
	wire_put_varint(&out->buf, total);
	wire_put_u8(&out->buf, merges_slowly(m, l));
	wire_put_varint(&out->buf, credit);
	wire_end_section(&out->buf, begin);
}

bool flow_awaits_confirmation(const struct peer_link *l)
{
	return l->stream->total_sent >= l->flow.confirmed + WINDOW_MIN;
}

bool flow_admits_input(const struct peer_link *l)
{
	return l->stream->total_received - fifo_len(&l->stream->in) < l->flow.granted;
}

/* Returns the room after that offset of the output, in a window that is `extra` bytes wider. */
static uint64_t room_after(const struct link_flow *f, uint64_t offset, uint64_t extra)
{
	uint64_t end = num_min(f->confirmed + WINDOW_MIN + f->delivered, f->credit) + extra;
	return num_min(end - num_min(end, offset), WINDOW_BYTES);
}

uint64_t flow_stream_room(const struct peer_link *l)
{
	return room_after(&l->flow, stream_total(l), 0);
}

uint64_t flow_room(const struct peer_link *l)
{
	return link_has_room(l, WINDOW_BYTES) ? room_after(&l->flow, queued_total(l), 0) : 0;
}

void flow_note_backlog(const struct mesh *m, struct peer_link *l)
{
	struct link_flow *f = &l->flow;
	if (flow_room(l) > 0)
		return;
	if (elapsed_us(m, f->full_us) > QUEUE_US)
		f->full_since_us = m->now.mono_us;
	f->full_us = m->now.mono_us;
	f->backlog_end = queued_total(l);
	/* The peer confirms some of the last CONFIRM_BYTES at the latest. */
	if (f->probe == 0 && stream_total(l) > f->confirmed + CONFIRM_BYTES) {
		f->probe = stream_total(l) - CONFIRM_BYTES;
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
	return link_has_room(l, WINDOW_BYTES / 2) &&
	       room_after(&l->flow, queued_total(l), HINT_BYTES) > 0 &&
	       !is_saturated(m, &l->flow, QUEUE_US);
}

void flow_describe(const struct mesh *m, const struct peer_link *l, char ret[MESH_ERROR_SIZE])
{
	const struct link_flow *f = &l->flow;
	if (!is_saturated(m, f, RECENT_US))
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
