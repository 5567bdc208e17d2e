/* Lets leases and heartbeats overtake data on a link (ADR 114).
 *
 *   link_out() ──▶ queue ──flow control, fragments──▶ stream->out ──▶ socket
 *   lanes_urgent_out() ───────────────────────────────────▲
 *
 * Ordinary messages wait in the queue, and one that exceeds the window leaves in fragments. So an
 * urgent message follows at most one window of data, however large a value is.
 *
 * Invariant: each lane keeps its order. An urgent message never arrives after an ordinary one that
 * was written later, nor before one that precedes a barrier.
 */
#include "transport/transport.h"

#include "bulkhead/crdt/diff.h"

/* A batch ends with the first delta beyond the window. That alone is not worth a fragment. */
enum { OVERSHOOT_BYTES = CHUNK_BYTES / 16 };

void lanes_close(struct peer_link *l)
{
	fifo_free(&l->lanes.queue);
	buf_free(&l->lanes.incoming);
}

static void consume(struct link_lanes *lanes, uint64_t bytes)
{
	fifo_consume(&lanes->queue, bytes);
	lanes->barrier_bytes -= num_min(lanes->barrier_bytes, bytes);
}

/* Sends the first message, or prepares its fragments if it is too large. */
static void begin_message(struct link_lanes *lanes, uint64_t room, struct buf *out)
{
	const struct slice queued = fifo_bytes(&lanes->queue);
	struct wire in = wire_of(queued);
	const uint64_t len = wire_section(&in).len;
	if (len > room) {
		lanes->unsent_bytes = len;
		consume(lanes, sizeof(uint32_t));
		return;
	}
	buf_append(out, queued.ptr, sizeof(uint32_t) + len);
	consume(lanes, sizeof(uint32_t) + len);
}

static void put_fragment(struct link_lanes *lanes, uint64_t room, struct buf *out)
{
	const uint64_t len = num_min(lanes->unsent_bytes, room);
	lanes->unsent_bytes -= len;
	size_t begin = peer_begin(out, PEER_FRAGMENT);
	wire_put_u8(out, lanes->unsent_bytes == 0);
	buf_append(out, fifo_bytes(&lanes->queue).ptr, len);
	wire_end_section(out, begin);
	consume(lanes, len);
}

void lanes_flush(struct peer_link *l)
{
	struct link_lanes *lanes = &l->lanes;
	struct mesh_stream *s = l->stream;
	while (fifo_len(&lanes->queue) > 0 && fifo_len(&s->out) < CHUNK_BYTES && !s->is_finished) {
		const uint64_t room = flow_stream_room(l);
		if (room == 0)
			return;
		if (lanes->unsent_bytes == 0)
			begin_message(lanes, room + OVERSHOOT_BYTES, &s->out.buf);
		else
			put_fragment(lanes, room + OVERSHOOT_BYTES, &s->out.buf);
	}
}

struct buf *lanes_urgent_out(struct peer_link *l)
{
	lanes_flush(l);
	if (l->lanes.barrier_bytes > 0 || fifo_len(&l->stream->out) >= OUTPUT_BYTES_MAX)
		return NULL;
	return &l->stream->out.buf;
}

void lanes_put_barrier(struct peer_link *l)
{
	if (!FAULT_BREAKS("lanes.barrier"))
		l->lanes.barrier_bytes = fifo_len(&l->lanes.queue);
}

/* Returns the limit for a message that begins like this. A comparison's have whole elements. */
static uint64_t bytes_max(const struct buf *message)
{
	const unsigned type = message->len > 0 ? (uint8_t)message->data[0] : PEER_FRAGMENT;
	if (type == PEER_DIFF_QUERY || type == PEER_DIFF_ANSWER)
		return DIFF_ANSWER_BYTES_MAX + DIFF_HEAD_BYTES_MAX;
	return PEER_MESSAGE_MAX;
}

bool lanes_on_fragment(struct peer_link *l, struct wire *in, struct buf *ret_message)
{
	struct buf *message = &l->lanes.incoming;
	const bool is_last = wire_u8(in) != 0;
	const struct slice bytes = wire_take(in, in->left);
	if (!wire_require(in, bytes.len > 0 && message->len + bytes.len <= bytes_max(message)))
		return false;
	buf_append(message, bytes.ptr, bytes.len);
	if (!is_last)
		return false;
	*ret_message = *message;
	buf_init(message);
	return true;
}
