/* Writes the messages to a worker (crdt/channel.h), and reads how far its WAL is durable.
 *
 * Invariant: messages leave in the order of the calls, and none is left unfinished after a step.
 */
#include "transport/transport.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "util/containers.h"

enum {
	WAL_SHARE = 2,           /* pieces fill at most 1/n of the WAL's buffer */
	DISK_JOB_SLOW_US = 3000, /* pieces for so long fit in a checkpoint's buffer */
};

struct mesh_stream *mesh_attach_worker(struct mesh *m, unsigned shard)
{
	BH_ASSERT(shard < m->self.shards && m->channel[shard].stream == NULL);
	struct worker_channel *channel = &m->channel[shard];
	channel->stream = mem_calloc(1, sizeof(*channel->stream));
	channel->stream->channel = channel;
	channel->wants_poll = true;
	channel->hurried_lsn = 0;
	return channel->stream;
}

bool channels_have_reported(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!m->channel[i].has_reported)
			return false;
	}
	return true;
}

bool channels_have_answered(struct mesh *m, uint64_t since_us)
{
	bool have_answered = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		channel->wants_poll |= !channel->is_ready || channel->polled_us < since_us;
		have_answered &= channel->is_ready && channel->answered_us >= since_us;
	}
	return have_answered;
}

uint64_t channel_durable_lsn(const struct worker_channel *channel)
{
	bool has_wal = atomic_load_explicit(&channel->page->log.number, memory_order_acquire) != 0;
	return has_wal ? load_acquire(&channel->page->log.stable) : UINT64_MAX;
}

/* Recovery runs an escrowed part again under a new dot unless the WAL has it, so a peer's copy
 * would be a second one. The agent saves only parts that have not run when it looks, which is after
 * the bound has been raised: a part that had run before this check is covered or never saved. */
static bool may_be_redone(const struct mesh *m, const struct log_words *log)
{
	if (m->escrow_key_bound == NULL)
		return false;
	uint64_t bound = atomic_load(m->escrow_key_bound);
	uint64_t synced_key = load_acquire(&log->synced_key);
	uint64_t last_key = __atomic_load_n(&log->last_key, __ATOMIC_RELAXED);
	return bound != 0 && (load_acquire(&log->open_key) <= bound ||
			      (synced_key < bound && synced_key < last_key));
}

bool channel_sends_only_durable(const struct mesh *m, const struct worker_channel *channel)
{
	return m->consensus == NULL &&
	       (m->sends_only_durable || may_be_redone(m, &channel->page->log));
}

/* A checkpoint or an export follows the pieces, and buffers them while it waits for its file. */
static bool is_checkpoint_behind(const struct mesh *m, struct worker_channel *channel)
{
	bool is_behind = false;
	for (unsigned kind = 0; kind < COPIER_KINDS; kind++) {
		struct disk_job_seen *seen = &channel->disk_job[kind];
		uint64_t job = load_acquire(&channel->page->checkpoint.disk_job[kind]);
		if (job != seen->job)
			*seen = (struct disk_job_seen){ job, m->now.mono_us };
		is_behind |= job != 0 && elapsed_us(m, seen->since_us) > DISK_JOB_SLOW_US;
	}
	return is_behind;
}

/* If the disk refuses, so does the worker, which pauses the partition and names the cause. */
bool channel_waits_for_disk(const struct mesh *m, struct worker_channel *channel)
{
	const struct log_words *log = &channel->page->log;
	bool has_wal = atomic_load_explicit(&log->number, memory_order_acquire) != 0;
	if (!has_wal || log_words_refusal(log) != 0)
		return false;
	uint64_t written = load_acquire(&log->written);
	return is_checkpoint_behind(m, channel) ||
	       load_acquire(&log->end) - written > SHARDPAGE_LOG_BYTES / WAL_SHARE;
}

bool channel_has_only_merged(const struct worker_channel *channel, uint64_t position)
{
	return position >= load_acquire(&channel->page->replica.local_end);
}

bool channel_read_backlog(struct worker_channel *channel, uint64_t position,
			  uint64_t whole_bytes_max, struct backlog_record *ret,
			  struct wire *ret_rest)
{
	const struct shardpage *page = channel->page;
	struct buf *chunk = &channel->chunk;
	*ret_rest = (struct wire){ 0 };
	if (!backlog_read_part(page, position, 0, 0, chunk, ret))
		return false;
	if (ret->payload_bytes > whole_bytes_max && ret->kind != BACKLOG_PUBLISH)
		return backlog_read_part(page, position, 0, DELTA_HEAD_BYTES_MAX, chunk, ret);
	if (!backlog_read(page, position, CHUNK_BYTES, chunk))
		return false;
	*ret_rest = wire_of(slice_of_buf(chunk));
	return backlog_next(ret_rest, ret);
}

void channel_end_batch(struct worker_channel *channel)
{
	if (channel->open_batch != 0)
		wire_end_section(&channel->stream->out.buf, channel->open_batch);
	channel->open_batch = 0;
}

void channel_put_delta(struct worker_channel *channel, struct slice delta)
{
	struct buf *out = &channel->stream->out.buf;
	if (out->len - channel->open_batch + delta.len > CHUNK_BYTES)
		channel_end_batch(channel);
	if (channel->open_batch == 0)
		channel->open_batch = worker_message_begin(out, WORKER_DELTAS);
	wire_put_bytes(out, delta);
	channel->has_unpolled_deltas = true;
}

void channel_put(struct worker_channel *channel, enum worker_message type, struct slice fields)
{
	channel_end_batch(channel);
	worker_message_put(&channel->stream->out.buf, type, fields);
}

bool state_is_reference(struct slice state)
{
	struct wire in = wire_of(state);
	struct vector v;
	(void)wire_u8(&in);
	return wire_vector(&in, &v) && in.left == sizeof(uint64_t);
}

/* The shorter of the state and the queued output is copied into the buffer of the other. */
void channel_put_state(struct worker_channel *channel, struct buf *state)
{
	struct fifo *out = &channel->stream->out;
	if (state->len <= fifo_len(out)) {
		channel_put(channel, WORKER_STATE_PUT, slice_of_buf(state));
		return;
	}
	channel_end_batch(channel);
	size_t begin = worker_message_begin(&out->buf, WORKER_STATE_PUT) - out->head;
	struct slice queued = fifo_bytes(out);
	buf_reserve(state, queued.len);
	memmove(state->data + queued.len, state->data, state->len);
	memcpy(state->data, queued.ptr, queued.len);
	state->len += queued.len;
	wire_end_section(state, begin);
	fifo_free(out);
	out->buf = *state;
	buf_init(state);
}
