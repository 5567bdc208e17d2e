/* Carries the state of a partition from a worker to a peer, in chunks between the live batches. A
 * worker makes one state at a time, so that its clients are served in between.
 *
 * Invariant: a worker makes a state only while its channel is open. Chunks are accepted only for a
 * partition that was asked for.
 */
#include "sync/transfer.h"

#include "sync/repair.h"
#include "transport/channel.h"
#include "transport/flow.h"
#include "util/containers.h"

void transfer_request(struct peer_link *l, unsigned p)
{
	if (partset_has(&l->transfer.pending, p))
		return;
	size_t begin = peer_begin(link_out(l), PEER_STATE_GET);
	wire_put_u8(link_out(l), p);
	wire_end_section(link_out(l), begin);
	partset_add(&l->transfer.asked, p);
	partset_add(&l->transfer.pending, p);
}

void transfer_on_chunk(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct buf *state = &l->transfer.incoming;
	bool is_last = wire_u8(in) != 0;
	struct slice chunk = wire_take(in, in->left);
	if (!wire_require(in, chunk.len > 0 && state->len + chunk.len <= STATE_BYTES_MAX &&
				      (state->len > 0 ||
				       partset_has(&l->transfer.asked, chunk.ptr[0]))))
		return;
	buf_append(state, chunk.ptr, chunk.len);
	unsigned p = (uint8_t)state->data[0];
	l->transfer.chunk_us = m->now.mono_us;
	repair_hold_deltas(m, p, state->len);
	if (!is_last)
		return;
	partset_remove(&l->transfer.pending, p);
	(void)wire_require(in, repair_merge_state(m, l, state));
	buf_free(state);
}

void transfer_on_refused(struct mesh *m, struct peer_link *l, struct wire *in)
{
	unsigned p = wire_u8(in);
	unsigned refusal = wire_u8(in);
	partset_remove(&l->transfer.pending, p);
	if (wire_require(in, refusal != REFUSAL_NONE && refusal < REFUSAL__COUNT &&
				     partset_has(&l->transfer.asked, p)))
		repair_pause(m, p, refusal, stored_get(&l->report.target[p].vector), true);
}

void transfer_on_dump(struct worker_channel *channel, struct wire *in)
{
	uint64_t lsn = wire_u64(in);
	struct slice state = wire_take(in, in->left);
	if (!wire_require(in, channel->dump.stage == DUMP_REQUESTED && state.len > 0))
		return;
	buf_append(&channel->dump.state, state.ptr, state.len);
	channel->dump.lsn = lsn;
	channel->dump.stage = DUMP_MADE;
}

static void end_dump(struct dump *dump)
{
	if (dump->link != NULL)
		partset_remove(&dump->link->transfer.wanted, dump->partition);
	buf_free(&dump->state);
	dump->stage = DUMP_NONE;
}

void transfer_refuse(struct worker_channel *channel, enum refusal refusal)
{
	if (channel->dump.link != NULL) {
		struct buf *out = &channel->dump.link->transfer.chunks.buf;
		size_t begin = peer_begin(out, PEER_STATE_REFUSED);
		wire_put_u8(out, channel->dump.partition);
		wire_put_u8(out, refusal);
		wire_end_section(out, begin);
	}
	end_dump(&channel->dump);
}

static void queue_chunks(struct peer_link *l, struct slice state)
{
	struct buf *out = &l->transfer.chunks.buf;
	for (struct wire rest = wire_of(state); rest.left > 0;) {
		struct slice chunk = wire_take(&rest, min_u64(rest.left, CHUNK_BYTES));
		size_t begin = peer_begin(out, PEER_STATE_CHUNK);
		wire_put_u8(out, rest.left == 0);
		buf_append(out, chunk.ptr, chunk.len);
		wire_end_section(out, begin);
	}
	l->peer->states_sent++;
}

static void begin_dump(const struct mesh *m, struct worker_channel *channel)
{
	struct dump *dump = &channel->dump;
	for (unsigned i = 1; i <= m->links; i++) {
		struct peer_link *l = m->link[(dump->turn + i) % m->links];
		if (partset_is_empty(&l->transfer.wanted))
			continue;
		unsigned p = partset_next(&l->transfer.wanted, channel->first);
		if (p >= channel->end || fifo_len(&l->transfer.chunks) >= OUTPUT_BYTES_MAX)
			continue;
		const uint8_t field = (uint8_t)p;
		channel_put(channel, WORKER_STATE_GET, (struct slice){ &field, 1 });
		dump->stage = DUMP_REQUESTED;
		dump->link = l;
		dump->partition = p;
		dump->turn += i;
		dump->since_us = m->now.mono_us;
		return;
	}
}

void transfer_dump(struct mesh *m, struct worker_channel *channel)
{
	struct dump *dump = &channel->dump;
	if (dump->stage == DUMP_MADE) {
		if (dump->link != NULL && channel_sends_only_durable(m, channel) &&
		    channel_durable_lsn(channel) < dump->lsn) {
			wake_in(m, max_u64(BATCH_US, elapsed_us(m, dump->since_us) / 4));
			return;
		}
		if (dump->link != NULL)
			queue_chunks(dump->link, slice_of_buf(&dump->state));
		end_dump(dump);
	}
	if (dump->stage == DUMP_NONE && channel->is_ready)
		begin_dump(m, channel);
}

void transfer_send(struct mesh *m, struct peer_link *l)
{
	if (fifo_len(&l->transfer.chunks) == 0)
		return;
	struct slice queued = fifo_bytes(&l->transfer.chunks);
	struct wire rest = wire_of(queued);
	while (rest.left > 0 && queued.len - rest.left <= flow_room(l))
		(void)wire_section(&rest);
	buf_append(link_out(l), queued.ptr, queued.len - rest.left);
	fifo_consume(&l->transfer.chunks, queued.len - rest.left);
	wake_in(m, 0);
}
