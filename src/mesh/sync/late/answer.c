/* A former primary's side: collects its unsent writes from all workers, and sends them in one
 * message, so that the primary has every part of each transaction.
 *
 * Invariant: a link has a request exactly while `unanswered` is not 0. It includes `unasked`.
 */
#include "sync/late/answer.h"

#include "sync/whole/parts.h"
#include "sync/whole/undo.h"
#include "transport/channel.h"

enum {
	/* Of all shards' names, and again of their commands. The answer is up to 7 times that. */
	LIST_BYTES = 16 << 20,
	RETRY_US = 2 * BATCH_US,
};

void answer_close_link(struct peer_link *l)
{
	buf_free(&l->unsent.vectors);
	buf_free(&l->unsent.writes);
	l->unsent = (struct link_unsent){ 0 };
}

static bool check_vectors(struct wire in)
{
	struct vector v;
	for (unsigned i = 0; i < 3; i++)
		(void)wire_varint(&in);
	while (in.left > 0) {
		(void)wire_take(&in, 2);
		(void)wire_vector(&in, &v);
	}
	return !in.is_bad;
}

void answer_on_ask(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_unsent *u = &l->unsent;
	const uint64_t number = wire_varint(in);
	const struct slice vectors = wire_take(in, in->left);
	if (!wire_require(in, check_vectors(wire_of(vectors))))
		return;
	answer_close_link(l);
	u->theirs = number;
	u->ours = ++m->late.asks;
	u->unasked = u->unanswered = UINT64_MAX >> (64 - m->self.shards);
	buf_append(&u->vectors, vectors.ptr, vectors.len);
}

static void send_answer(const struct mesh *m, struct peer_link *l)
{
	const struct link_unsent *u = &l->unsent;
	const bool fits = u->writes.len < PEER_MESSAGE_MAX - 64;
	struct buf *out = link_out(l);
	const size_t begin = peer_begin(out, PEER_UNSENT);
	wire_put_varint(out, u->theirs);
	wire_put_u8(out, fits ? u->extent : UNSENT_UNKNOWN);
	wire_put_u8(out, parts_are_stuck(m));
	buf_append(out, u->writes.data, fits ? u->writes.len : 0);
	wire_end_section(out, begin);
	answer_close_link(l);
}

void answer_on_worker(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	const uint64_t number = wire_varint(in), shard = 1ull << channel->shard;
	const enum unsent_extent extent = wire_u8(in);
	const struct slice writes = wire_take(in, in->left);
	for (unsigned i = 0; i < m->links && wire_require(in, extent <= UNSENT_PENDING); i++) {
		struct link_unsent *u = &m->link[i]->unsent;
		if (u->ours != number || !(u->unanswered & shard))
			continue;
		if (extent == UNSENT_PENDING) {
			u->unasked |= shard;
			u->retry_us = m->now.mono_us + RETRY_US;
			continue;
		}
		u->extent = extent > u->extent ? extent : u->extent;
		buf_append(&u->writes, writes.ptr, writes.len);
		u->unanswered &= ~shard;
		if (u->unanswered == 0)
			send_answer(m, m->link[i]);
	}
}

void answer_close_channel(struct mesh *m, const struct worker_channel *channel)
{
	for (unsigned i = 0; i < m->links; i++)
		m->link[i]->unsent.unasked |=
			m->link[i]->unsent.unanswered & 1ull << channel->shard;
}

/* Returns the next shard's part of `bytes`. */
static uint64_t share_of(const struct mesh *m, const struct link_unsent *u, uint64_t bytes)
{
	return max_u64(bytes - min_u64(u->writes.len, bytes), bytes / m->self.shards);
}

static bool awaits_rollback(const struct mesh *m, struct wire in)
{
	struct vector v;
	for (unsigned i = 0; i < 3; i++)
		(void)wire_varint(&in);
	while (in.left > 0 && undo_is_open(m)) {
		const unsigned p = wire_u8(&in);
		(void)wire_u8(&in);
		if (wire_vector(&in, &v) && undo_precedes_ruling(m, p, &v))
			return true;
	}
	return false;
}

/* One at a time, so that a shard with a large queue may use what the others have left. */
static void ask_worker(struct mesh *m, struct link_unsent *u)
{
	if (u->unasked == 0 || u->unasked != u->unanswered)
		return;
	struct worker_channel *channel = &m->channel[__builtin_ctzll(u->unasked)];
	if (!channel->is_ready || awaits_rollback(m, wire_of(slice_of_buf(&u->vectors))))
		return;
	struct wire question = wire_of(slice_of_buf(&u->vectors));
	buf_clear(&channel->chunk);
	wire_put_varint(&channel->chunk, u->ours);
	wire_put_varint(&channel->chunk, share_of(m, u, LIST_BYTES));
	wire_put_varint(&channel->chunk, share_of(m, u, wire_varint(&question)));
	buf_append(&channel->chunk, question.at, question.left);
	channel_put(channel, WORKER_UNSENT_GET, slice_of_buf(&channel->chunk));
	u->unasked &= ~(1ull << channel->shard);
}

void answer_step(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		struct link_unsent *u = &m->link[i]->unsent;
		if (u->unasked != 0 && m->now.mono_us < u->retry_us)
			wake_in(m, u->retry_us - m->now.mono_us);
		else
			ask_worker(m, u);
	}
}
