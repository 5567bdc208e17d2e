/* Carries the state of a partition from a worker to a peer, in chunks between the live batches,
 * the pieces of its copy (crdt/copy.h), or the answers to its queries (crdt/diff.h). A worker makes
 * one at a time, so that its clients are served in between.
 *
 * Invariant: a worker makes a state only while its channel is open. Chunks are accepted only for a
 * partition that was asked for.
 */
#include "sync/sync.h"

#include "bulkhead/crdt/copy.h"
#include "sync/diverged/diverged.h"
#include "transport/transport.h"
#include "util/containers.h"

/* Of all copies for one peer. Both nodes hold those bytes up to twice, and reserve none of them, so
 * they may take 1/n of node-memory. */
enum { UNACKED_BYTES_MIN = PIECE_GROWTH * PIECE_BYTES, UNACKED_BYTES_MAX = 64 * CHUNK_BYTES };
enum { UNACKED_SHARE = 64 };

static void end_copy(struct mesh *m, struct peer_link *l, unsigned p, bool is_complete)
{
	struct worker_channel *channel = m->partition[p].channel;
	l->peer->states_sent += is_complete && l->transfer.copy[p].query.len > 0;
	buf_free(&l->transfer.copy[p].query);
	l->transfer.copy[p] = (struct wanted_copy){ 0 };
	partset_remove(&l->transfer.wanted, p);
	if (!is_complete || !channel_has_room(channel, OUTPUT_BYTES_MAX))
		return;
	buf_clear(&channel->chunk);
	wire_put_u8(&channel->chunk, p);
	wire_put_varint(&channel->chunk, l->peer->node_id);
	channel_put(channel, WORKER_COPY_END, slice_of_buf(&channel->chunk));
}

void transfer_on_request(struct mesh *m, struct peer_link *l, enum peer_type type, struct wire *in)
{
	unsigned p = wire_u8(in);
	struct wanted_copy *copy = &l->transfer.copy[p], asked = { 0 };
	if (type == PEER_COPY_END) {
		end_copy(m, l, p, wire_u8(in) != 0);
		return;
	}
	if (type != PEER_STATE_GET) {
		asked.attempt = wire_varint(in);
		asked.id = wire_u64(in);
		asked.acked = asked.sent = wire_varint(in);
	}
	if (type == PEER_COPY_ACK) {
		if (asked.attempt == copy->attempt && asked.id == copy->id)
			copy->acked = num_min(asked.acked, copy->sent);
		l->transfer.stored_us = m->now.mono_us;
		return;
	}
	asked.needs_copy = type == PEER_COPY_GET && wire_u8(in) != 0;
	buf_free(&copy->query);
	*copy = asked;
	partset_add(&l->transfer.wanted, p);
}

void transfer_on_query(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	const struct slice query = { in->at, in->left };
	const unsigned p = wire_u8(in);
	struct wanted_copy *copy = &l->transfer.copy[p], asked = { .attempt = wire_varint(in) };
	(void)wire_take(in, in->left);
	if (!wire_require(in, asked.attempt != 0 && m->consensus == NULL))
		return;
	buf_free(&copy->query);
	*copy = asked;
	buf_append(&copy->query, query.ptr, query.len);
	partset_add(&l->transfer.wanted, p);
	l->transfer.stored_us = m->now.mono_us;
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
	(void)wire_require(in, repair_merge_state(m, l, state));
	buf_free(state);
}

void transfer_on_refused(struct mesh *m, struct peer_link *l, struct wire *in)
{
	unsigned p = wire_u8(in);
	unsigned refusal = wire_u8(in);
	if (wire_require(in, refusal != REFUSAL_NONE && refusal < REFUSAL__COUNT &&
				     partset_has(&l->transfer.asked, p)))
		repair_pause(m, p, refusal, stored_get(&l->report.target[p].vector), true);
}

void transfer_on_dump(struct worker_channel *channel, enum worker_message kind, struct wire *in)
{
	uint64_t lsn = wire_u64(in);
	struct slice state = wire_take(in, in->left);
	if (!wire_require(in, channel->dump.stage == DUMP_REQUESTED && state.len > 0))
		return;
	buf_append(&channel->dump.state, state.ptr, state.len);
	channel->dump.lsn = lsn;
	channel->dump.kind = kind;
	channel->dump.stage = DUMP_MADE;
}

static void end_dump(struct dump *dump)
{
	if (dump->link != NULL && dump->kind == WORKER_STATE)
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
		struct slice chunk = wire_take(&rest, num_min(rest.left, CHUNK_BYTES));
		size_t begin = peer_begin(out, PEER_STATE_CHUNK);
		wire_put_u8(out, rest.left == 0);
		buf_append(out, chunk.ptr, chunk.len);
		wire_end_section(out, begin);
	}
	l->peer->states_sent++;
}

/* A piece of another copy than the one asked for is the first of a new one. */
static void queue_piece(const struct mesh *m, const struct dump *dump)
{
	struct link_transfer *t = &dump->link->transfer;
	struct wanted_copy *copy = &t->copy[dump->partition];
	struct wire in = wire_of(slice_of_buf(&dump->state));
	struct piece piece;
	if (!piece_decode(&in, &piece) || copy->attempt != dump->attempt)
		return;
	if (piece.id != copy->id)
		copy->acked = copy->sent = 0;
	copy->id = piece.id;
	if (piece.id == 0) {
		copy->retry_us = m->now.mono_us + TICK_US;
		return;
	}
	copy->sent = piece.offset + piece.bytes.len;
	peer_put(&t->chunks.buf, PEER_PIECE, slice_of_buf(&dump->state));
	if (piece.is_last) {
		partset_remove(&t->wanted, dump->partition);
		dump->link->peer->states_sent++;
	}
}

/* The partition stays wanted until PEER_COPY_END, but has nothing due before the next query. */
static void queue_answer(const struct dump *dump)
{
	struct link_transfer *t = &dump->link->transfer;
	struct wanted_copy *copy = &t->copy[dump->partition];
	if (copy->attempt != dump->attempt)
		return;
	copy->retry_us = UINT64_MAX;
	peer_put(&t->chunks.buf, PEER_DIFF_ANSWER, slice_of_buf(&dump->state));
}

static uint64_t unacked_max(const struct mesh *m)
{
	const uint64_t share = m->node_memory != 0 ? m->node_memory / UNACKED_SHARE : UINT64_MAX;
	return num_min(num_max(share, UNACKED_BYTES_MIN), UNACKED_BYTES_MAX);
}

/* Returns BH_PARTITIONS if the peer can be sent nothing from this worker now. */
static unsigned choose_partition(const struct mesh *m, const struct peer_link *l,
				 const struct worker_channel *channel)
{
	const struct link_transfer *t = &l->transfer;
	unsigned chosen = BH_PARTITIONS;
	uint64_t unacked = 0;
	PARTSET_EACH (p, &t->wanted) {
		unacked += t->copy[p].sent - t->copy[p].acked;
		if (m->partition[p].channel == channel && t->copy[p].retry_us <= m->now.mono_us &&
		    (chosen == BH_PARTITIONS || (chosen < t->next_wanted && p >= t->next_wanted)) &&
		    !terms_withhold(m, l, p))
			chosen = p;
	}
	if (unacked >= unacked_max(m) || fifo_len(&t->chunks) >= OUTPUT_BYTES_MAX)
		return BH_PARTITIONS;
	return chosen;
}

static void request_dump(struct worker_channel *channel, const struct peer_link *l, unsigned p)
{
	const struct wanted_copy *copy = &l->transfer.copy[p];
	struct buf *fields = &channel->chunk;
	if (copy->query.len > 0) {
		channel_put(channel, WORKER_DIFF_QUERY, slice_of_buf(&copy->query));
		return;
	}
	buf_clear(fields);
	wire_put_u8(fields, p);
	if (copy->attempt != 0) {
		wire_put_varint(fields, copy->attempt);
		wire_put_varint(fields, l->peer->node_id);
		wire_put_u8(fields, copy->needs_copy);
		wire_put_u64(fields, copy->id);
		wire_put_varint(fields, copy->acked);
		wire_put_varint(fields, copy->sent);
	}
	channel_put(channel, copy->attempt != 0 ? WORKER_COPY_GET : WORKER_STATE_GET,
		    slice_of_buf(fields));
}

static void begin_dump(const struct mesh *m, struct worker_channel *channel)
{
	struct dump *dump = &channel->dump;
	for (unsigned i = 1; i <= m->links; i++) {
		struct peer_link *l = m->link[(dump->turn + i) % m->links];
		if (partset_is_empty(&l->transfer.wanted) || !sends_writes_to(m, l))
			continue;
		unsigned p = choose_partition(m, l, channel);
		if (p == BH_PARTITIONS)
			continue;
		request_dump(channel, l, p);
		l->transfer.next_wanted = p + 1;
		dump->attempt = l->transfer.copy[p].attempt;
		dump->kind = WORKER_STATE;
		dump->is_answer = l->transfer.copy[p].query.len > 0;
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
			wake_in(m, num_max(BATCH_US, elapsed_us(m, dump->since_us) / 4));
			return;
		}
		if (dump->link != NULL && dump->kind == WORKER_PIECE)
			queue_piece(m, dump);
		else if (dump->link != NULL && dump->kind == WORKER_DIFF_ANSWER)
			queue_answer(dump);
		else if (dump->link != NULL)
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
