/* Makes the pieces of a partition's copy (crdt/copy.h). A copy lives in private memory: it outlasts
 * connections and gossip processes, but not the worker.
 *
 * Invariant: `bytes` holds the stream from `begin` on, and `begin` is not above any offset that the
 * receiver has acknowledged. A last piece is as of the moment at which it is made.
 */
#include "copy/copy.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/log/checkpoint.h"
#include "object/size.h"

enum {
	FOLLOWED_MAX = 32 << 20, /* of writes that wait to be sent; then the copy starts over */
	YIELD_MS = 2000,         /* a copy that is idle for so long gives up its slot if needed */
};

struct source {
	unsigned partition, node_id;
	uint64_t id, used_ms;
	bool is_plain;
	struct checkpoint *checkpoint;
	uint64_t begin;
	struct buf bytes;
};

struct request {
	unsigned partition, node_id;
	uint64_t attempt, id, acked, offset;
};

static void end(struct source **place)
{
	if (*place == NULL)
		return;
	checkpoint_end((*place)->checkpoint);
	buf_free(&(*place)->bytes);
	mem_free(*place);
	*place = NULL;
}

static struct source **find(struct replica *r, unsigned partition, unsigned node_id)
{
	for (unsigned i = 0; i < PARTITION_COPIES_MAX; i++) {
		const struct source *s = r->sources[i];
		if (s != NULL && s->partition == partition && s->node_id == node_id)
			return &r->sources[i];
	}
	return NULL;
}

/* Returns NULL if it has to wait. The id is a stamp, so no other worker's copy has the same. */
static struct source **begin(struct replica *r, const struct request *q)
{
	struct shard *sh = r->sh;
	unsigned slot = 0;
	while (slot < PARTITION_COPIES_MAX && r->sources[slot] != NULL)
		slot++;
	for (unsigned i = 0; i < PARTITION_COPIES_MAX && slot == PARTITION_COPIES_MAX; i++)
		slot = sh->now_ms - r->sources[i]->used_ms > YIELD_MS ? i : slot;
	if (slot == PARTITION_COPIES_MAX || !replica_can_copy(r))
		return NULL;
	end(&r->sources[slot]);
	struct source *s = r->sources[slot] = mem_calloc(1, sizeof(*s));
	s->partition = q->partition;
	s->node_id = q->node_id;
	tx_begin(sh);
	s->id = tx_stamp(sh);
	tx_commit(sh);
	s->is_plain = replica_is_plain(r, q->partition);
	s->checkpoint =
		checkpoint_begin_partition(sh, q->partition, slot, FOLLOWED_MAX, s->is_plain);
	return &r->sources[slot];
}

/* Returns true if the request is for this copy, and for bytes that it still has or makes next. */
static bool continues(const struct source *s, const struct request *q)
{
	return s->id == q->id && s->begin <= q->acked && q->acked <= q->offset &&
	       q->offset <= s->begin + s->bytes.len;
}

static void put_head(const struct request *q, uint64_t lsn, unsigned flags, struct buf *out)
{
	wire_put_u64(out, lsn);
	wire_put_u8(out, q->partition);
	wire_put_varint(out, q->attempt);
	wire_put_u64(out, q->id);
	wire_put_varint(out, q->offset);
	wire_put_u8(out, flags);
}

/* Returns false if the copy is lost. */
static bool put_piece(struct replica *r, struct source *s, const struct request *q, struct buf *out)
{
	const uint64_t piece = r->config.piece_bytes;
	BH_ASSERT(continues(s, q));
	/* Dropping bytes moves the rest, so it waits until that is the smaller part. */
	if (q->acked - s->begin > s->bytes.len / 2) {
		buf_consume(&s->bytes, q->acked - s->begin);
		scratch_shrink(&s->bytes, PIECE_GROWTH * PIECE_BYTES);
		s->begin = q->acked;
	}
	const uint64_t at = q->offset - s->begin;
	BH_ASSERT(s->begin <= q->acked && at <= s->bytes.len);
	bool is_last = false;
	if (s->bytes.len - at < piece) {
		if (checkpoint_step(s->checkpoint, 0, (PIECE_GROWTH - 2) * piece, piece,
				    &s->bytes) != CHECKPOINT_GOES_ON)
			return false;
		/* The last piece has the current vector, so no write may be left to send. */
		is_last = checkpoint_is_copied(s->checkpoint) &&
			  checkpoint_backlog(s->checkpoint) == 0;
	}
	uint64_t len = s->bytes.len - at;
	if (len > PIECE_GROWTH * piece) {
		len = PIECE_GROWTH * piece;
		is_last = false;
	}
	/* Until the last piece nothing of a copy is visible, so it need not be durable here. */
	put_head(q, is_last ? r->sh->page->log.end : 0,
		 is_last * PIECE_IS_LAST | s->is_plain * PIECE_IS_PLAIN, out);
	if (is_last)
		wire_put_vector(out, replicated_vector(r->sh, s->partition));
	buf_append(out, slice_of_buf(&s->bytes).ptr + at, len);
	s->used_ms = r->sh->now_ms;
	return true;
}

bool source_serve_get(struct replica *r, struct wire *in, struct buf *out)
{
	struct request q = { .partition = wire_u8(in) };
	q.attempt = wire_varint(in);
	q.node_id = (unsigned)wire_varint(in);
	bool needs_copy = wire_u8(in) != 0;
	q.id = wire_u64(in);
	q.acked = wire_varint(in);
	q.offset = wire_varint(in);
	if (!wire_require(in, replica_owns(r, q.partition)))
		return true;
	if (r->is_unfinished[q.partition])
		return false; /* and the state is refused */
	struct source **place = find(r, q.partition, q.node_id);
	const bool is_plain = replica_is_plain(r, q.partition);
	if (place == NULL || !continues(*place, &q) || (*place)->is_plain != is_plain) {
		if (place != NULL)
			end(place);
		if (!needs_copy && !is_plain && !size_needs_copy(r, q.partition))
			return false; /* it is small enough for one state message */
		place = begin(r, &q);
		q.id = place != NULL ? (*place)->id : 0;
		q.acked = q.offset = 0;
	}
	size_t section = worker_message_begin(out, WORKER_PIECE);
	if (place != NULL && !put_piece(r, *place, &q, out)) {
		end(place);
		q.id = 0;
	}
	if (q.id == 0)
		put_head(&q, 0, 0, out);
	wire_end_section(out, section);
	return true;
}

void source_serve_end(struct replica *r, struct wire *in)
{
	unsigned partition = wire_u8(in);
	struct source **place = find(r, partition, (unsigned)wire_varint(in));
	if (place != NULL)
		end(place);
}

void source_cancel(struct replica *r, unsigned partition)
{
	for (unsigned i = 0; i < PARTITION_COPIES_MAX; i++) {
		if (r->sources[i] != NULL && r->sources[i]->partition == partition)
			end(&r->sources[i]);
	}
}

void source_maintain(struct replica *r)
{
	for (unsigned i = 0; i < PARTITION_COPIES_MAX; i++) {
		const struct source *s = r->sources[i];
		if (s != NULL && r->sh->now_ms > s->used_ms + r->config.copy_keep_ms)
			end(&r->sources[i]);
	}
}
