/* Stores the pieces of a peer's copy (crdt/copy.h) in the partition's staged databases, and adopts
 * it. The data is in the WAL like any other, but what is known about it is private: a successor
 * removes it.
 *
 * Invariant: clients and peers see nothing of a copy before the one transaction that adopts it with
 * its vector. By then it has every write that the partition had, unless it is to replace that.
 */
#include "copy/copy.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/store/memory.h"
#include "diff/diff.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "object/size.h"
#include "plain/plain.h"

struct receiver {
	unsigned partition;
	enum copy_stage stage;
	uint64_t id, used_ms;
	uint64_t offset;  /* of the stream, after `bytes` */
	struct buf bytes; /* not yet stored */
	uint32_t crc;     /* of the block before them */
	bool replaces;    /* as decided at the last piece */
	bool is_plain;
	struct vector theirs;
	struct rebase rebase;
};

/* Staged data does not count against maxmemory (worker/memory/usage.c). */
static void set_staged_bytes(struct replica *r, unsigned partition, uint64_t bytes)
{
	uint64_t sum = 0;
	r->staged_bytes[partition] = bytes;
	for (unsigned p = r->first; p < r->end; p++)
		sum += r->staged_bytes[p];
	store_if_changed(&r->sh->page->usage.staged_bytes, sum);
}

static void count_growth(struct replica *r, unsigned partition, uint64_t data_bytes_before)
{
	uint64_t sum = r->staged_bytes[partition] + memory_data_bytes(r->sh);
	set_staged_bytes(r, partition, sum > data_bytes_before ? sum - data_bytes_before : 0);
}

/* Where a copy or the partition is plain, the copy must have all of its writes already. */
static bool can_take(const struct replica *r, const struct receiver *c)
{
	const struct vector *ours = replicated_vector(r->sh, c->partition);
	return !(c->is_plain || vector_is_plain(ours)) || vector_includes(&c->theirs, ours);
}

bool receiver_has_copy(const struct replica *r, unsigned partition, bool *ret_is_plain)
{
	const struct receiver *c = r->receivers[partition];
	*ret_is_plain = c != NULL && c->is_plain;
	return c != NULL;
}

static enum refusal clear(struct replica *r, void *arg)
{
	r->sh->tx.fixed_stamp = tx_stamp_at(shard_steady_ms(r->sh));
	staged_flush(r->sh, *(const unsigned *)arg, EFFECT_ALL_DBS);
	return REFUSAL_NONE;
}

void receiver_cancel(struct replica *r, unsigned partition)
{
	struct receiver *c = r->receivers[partition];
	if (c == NULL)
		return;
	buf_free(&c->bytes);
	rebase_fini(&c->rebase);
	mem_free(c);
	r->receivers[partition] = NULL;
	r->has_leftovers = true;
}

static enum refusal discard(struct replica *r, unsigned partition)
{
	receiver_cancel(r, partition);
	if (r->is_unfinished[partition])
		return REFUSAL_GAP; /* its mark is staged data */
	enum refusal refusal = replicated_has_staged(r->sh, partition)
				       ? replica_transact(r, clear, &partition)
				       : REFUSAL_NONE;
	if (refusal == REFUSAL_NONE)
		set_staged_bytes(r, partition, 0);
	return refusal;
}

void receiver_maintain(struct replica *r)
{
	bool had_leftovers = r->has_leftovers;
	r->has_leftovers = false;
	for (unsigned p = r->first; p < r->end; p++) {
		const struct receiver *c = r->receivers[p];
		if (c != NULL ? r->sh->now_ms > c->used_ms + r->config.copy_keep_ms : had_leftovers)
			r->has_leftovers |= discard(r, p) != REFUSAL_NONE;
	}
}

/* ---- pieces ---- */

struct storing {
	const struct receiver *c;
	uint64_t used;
	uint32_t crc;
};

static enum refusal store_blocks(struct replica *r, void *arg)
{
	struct storing *s = arg;
	struct shard *sh = r->sh;
	const struct slice bytes = slice_of_buf(&s->c->bytes);
	struct checkpoint_block block;
	enum checkpoint_read found;
	sh->tx.fixed_stamp = tx_stamp_at(shard_steady_ms(sh));
	/* The archive dates a frame by its first effect, and those that follow are old. */
	mut_membership(sh, replicated_membership(sh), r->config.node_id);
	if (!s->c->is_plain)
		form_keep_metadata(r);
	while ((found = checkpoint_find_block(bytes.ptr + s->used, bytes.len - s->used, s->crc,
					      &block)) == CHECKPOINT_READ) {
		const enum refusal refusal =
			staged_store(r, s->c->partition,
				     (struct slice){ block.records, block.bytes });
		if (refusal != REFUSAL_NONE)
			return refusal;
		s->used += block.used;
		s->crc = block.crc;
	}
	return found == CHECKPOINT_SHORT ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

static enum refusal begin(struct replica *r, const struct piece *piece)
{
	enum refusal refusal = discard(r, piece->partition);
	if (refusal != REFUSAL_NONE)
		return refusal;
	struct receiver *c = r->receivers[piece->partition] = mem_calloc(1, sizeof(*c));
	c->partition = piece->partition;
	c->id = piece->id;
	c->is_plain = piece->is_plain;
	form_review(r);
	return REFUSAL_NONE;
}

/* A block with a large element spans many pieces, and is stored with the last one. Until then it
 * waits in the spill file, where its WAL frame is built too. So only the element itself needs
 * memory, unless the disk is full. Returns false if that memory cannot be reserved. */
static bool admit_block(struct replica *r, struct receiver *c, const struct piece *piece)
{
	enum { PIECE_BYTES_MAX = PIECE_GROWTH * PIECE_BYTES };
	struct shard *sh = r->sh;
	struct checkpoint_block block;
	if (checkpoint_find_block(c->bytes.data, c->bytes.len, c->crc, &block) !=
		    CHECKPOINT_SHORT ||
	    block.used <= PIECE_BYTES_MAX)
		return true;
	const uint64_t missing = block.used - c->bytes.len;
	uint64_t bytes = block.bytes;
	if (!spill_is_due(block.bytes) || !spill_reserve(&c->bytes, missing + PIECE_BYTES_MAX))
		bytes += missing;
	if (piece->bytes.len >= missing && sh->journal.wal != NULL)
		bytes += wal_expect_frame(sh->journal.wal, block.bytes);
	if (memory_reserve(sh, POOL_RECOVERY, bytes) ||
	    (bytes == block.bytes && memory_allows(sh, bytes))) /* the arena's free pages count */
		return true;
	buf_free(&sh->journal.frame);
	return false;
}

static enum refusal put(struct replica *r, const struct piece *piece)
{
	enum refusal refusal = piece->offset == 0 ? begin(r, piece) : REFUSAL_NONE;
	struct receiver *c = r->receivers[piece->partition];
	if (refusal != REFUSAL_NONE)
		return refusal;
	/* The stream cannot skip or repeat bytes. The status says where to resume. */
	if (c == NULL || c->stage != COPY_RECEIVING || c->id != piece->id ||
	    c->offset != piece->offset || c->is_plain != piece->is_plain)
		return REFUSAL_GAP;
	c->used_ms = r->sh->now_ms;
	if (!admit_block(r, c, piece))
		return REFUSAL_MEMORY;
	buf_append(&c->bytes, piece->bytes.ptr, piece->bytes.len);
	struct storing s = { .c = c, .crc = c->crc };
	const uint64_t before = memory_data_bytes(r->sh);
	refusal = replica_transact(r, store_blocks, &s);
	count_growth(r, c->partition, before);
	if (refusal != REFUSAL_NONE) {
		c->bytes.len -= piece->bytes.len; /* rolled back, so the piece can come again */
		return refusal;
	}
	if (s.used > 0) {
		buf_consume(&c->bytes, s.used);
		scratch_shrink(&c->bytes, 2 * PIECE_BYTES); /* one element can have any size */
	}
	c->crc = s.crc;
	c->offset += piece->bytes.len;
	if (!piece->is_last)
		return REFUSAL_NONE;
	if (c->bytes.len > 0) /* the stream ends within a block */
		return REFUSAL_MALFORMED;
	if (!r->config.is_strong) /* there this node's own writes return with a copy */
		refusal = merge_check_vector(r, c->partition, &piece->vector);
	if (refusal != REFUSAL_NONE)
		return refusal;
	buf_free(&c->bytes);
	vector_copy(&c->theirs, &piece->vector);
	c->replaces = drop_has_permit(r, c->partition);
	if (!c->replaces && !can_take(r, c)) {
		(void)discard(r, c->partition);
		return REFUSAL_GAP;
	}
	if (!c->replaces)
		rebase_init(r, &c->rebase, c->partition, &c->theirs);
	c->stage = c->replaces || rebase_is_done(r, &c->rebase) ? COPY_READY : COPY_MERGING;
	return REFUSAL_NONE;
}

/* ---- adoption ---- */

static enum refusal step(struct replica *r, struct receiver *c)
{
	if (c == NULL || c->stage == COPY_RECEIVING)
		return REFUSAL_GAP;
	c->used_ms = r->sh->now_ms;
	if (c->replaces)
		return REFUSAL_NONE;
	if (!can_take(r, c))
		return REFUSAL_GAP;
	const uint64_t before = memory_data_bytes(r->sh);
	enum refusal refusal = rebase_step(r, &c->rebase);
	count_growth(r, c->partition, before);
	if (refusal == REFUSAL_NONE && rebase_is_done(r, &c->rebase))
		c->stage = COPY_READY;
	return refusal;
}

static enum refusal adopt(struct replica *r, void *arg)
{
	const struct receiver *c = arg;
	BH_ASSERT(c->stage == COPY_READY && c->bytes.len == 0);
	BH_ASSERT(c->replaces || FAULT_BREAKS("copy.own_writes") ||
		  vector_includes(&c->rebase.reached, replicated_vector(r->sh, c->partition)));
	if (!merge_add_vector(r, c->partition, &c->theirs))
		return REFUSAL_EPOCHS;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	audit_cancel(r, c->partition);
	mut_partition_adopt(r->sh, c->partition);
	r->sh->page->replica.states_merged++;
	return REFUSAL_NONE;
}

/* Before the transaction that drops the partition's writes, since those must never be sent. The
 * vectors cannot tell if there are any: a merged span covers them too. */
static void stop_sending(struct replica *r, unsigned partition)
{
	source_cancel(r, partition);
	if (replicated_vector(r->sh, partition)->count > 0)
		backlog_reset(r->sh, r->config.backlog_bytes);
}

/* A merge could not undo the writes of an earlier term that the primary lacks. */
static enum refusal replace_by_copy(struct replica *r, void *arg)
{
	const struct receiver *c = arg;
	drop_partition(r, c->partition, &c->theirs);
	return adopt(r, arg);
}

/* In causal mode, the new writes may depend on others that have not arrived. */
static enum refusal replace(struct replica *r, struct receiver *c, const struct vector *theirs,
			    uint64_t id)
{
	const unsigned partition = c->partition;
	enum refusal refusal = REFUSAL_GAP;
	if (c->id == id && vector_includes(&c->theirs, theirs) &&
	    drop_is_permitted(r, partition, &c->theirs)) {
		drop_require_verification(r);
		if (!r->sh->tx.is_open)
			stop_sending(r, partition);
		refusal = replica_transact(r, replace_by_copy, c);
		drop_revoke(r, partition);
	}
	if (refusal == REFUSAL_NONE)
		set_staged_bytes(r, partition, 0);
	receiver_cancel(r, partition);
	return refusal;
}

static bool is_shrinking_diff(const struct replica *r, unsigned partition, uint64_t id)
{
	const struct comparison *c = compare_find(r, partition, id, DIFF_HELD);
	return c != NULL && compare_growth(r, c) < 0;
}

/* An adoption frees the old data, so it is the way out of a shortage. So is a diff that shrinks the
 * partition. */
enum refusal receiver_foresee(const struct replica *r, struct slice state, enum refusal pressure)
{
	struct wire in = wire_of(state);
	struct vector theirs;
	const unsigned partition = wire_u8(&in);
	const struct receiver *c = r->receivers[partition];
	if (!wire_vector(&in, &theirs) || in.left != sizeof(uint64_t))
		return pressure;
	const uint64_t id = wire_u64(&in);
	const enum refusal without_memory = pressure == REFUSAL_MEMORY ? REFUSAL_NONE : pressure;
	if (!drop_has_permit(r, partition))
		return is_shrinking_diff(r, partition, id) ? without_memory : pressure;
	return c != NULL && c->stage == COPY_READY && c->id == id ? without_memory : REFUSAL_GAP;
}

enum refusal receiver_merge_state(struct replica *r, struct slice state)
{
	struct wire in = wire_of(state);
	struct vector theirs;
	unsigned partition = wire_u8(&in);
	if (!wire_vector(&in, &theirs) || in.left != sizeof(uint64_t))
		return replica_merge_state(r, state);
	struct receiver *c = r->receivers[partition];
	if (c != NULL && c->replaces)
		return replace(r, c, &theirs, wire_u64(&in));
	/* The writes have arrived by another way, so the copy adds nothing. */
	if (vector_includes(replicated_vector(r->sh, partition), &theirs)) {
		receiver_cancel(r, partition);
		compare_cancel(r, partition);
		return REFUSAL_NONE;
	}
	if (c == NULL)
		return diff_merge_held(r, partition, wire_u64(&in));
	if (c->stage != COPY_READY || c->id != wire_u64(&in) ||
	    !vector_includes(&c->theirs, &theirs) || !can_take(r, c))
		return REFUSAL_GAP;
	enum refusal refusal = merge_check_vector(r, partition, &c->theirs);
	if (refusal == REFUSAL_NONE)
		refusal = rebase_finish(r, &c->rebase);
	if (refusal == REFUSAL_NONE)
		refusal = replica_transact(r, adopt, c);
	if (refusal == REFUSAL_NONE)
		set_staged_bytes(r, partition, 0);
	receiver_cancel(r, partition);
	return refusal;
}

/* ---- requests ---- */

static enum refusal vacate(struct replica *r, void *arg)
{
	static const struct vector none;
	drop_partition(r, *(const unsigned *)arg, &none);
	return REFUSAL_NONE;
}

enum refusal receiver_drop(struct replica *r, unsigned partition, const struct vector *goal,
			   const struct vector *replaced)
{
	const struct vector *ours = replicated_vector(r->sh, partition);
	const bool is_behind = !vector_includes(ours, goal),
		   is_ahead = !vector_includes(goal, ours);
	if (ours->count == 0 || !(is_behind || (is_ahead && r->config.is_strong)))
		return REFUSAL_NONE;
	if (is_ahead && !r->config.is_strong && !vector_includes(replaced, ours))
		return REFUSAL_DIVERGED;
	if (is_ahead || r->config.is_strong)
		stop_sending(r, partition);
	else
		source_cancel(r, partition);
	return replica_transact(r, vacate, &partition);
}

enum refusal receiver_load(struct replica *r, const struct piece *piece, enum refusal pressure)
{
	const unsigned partition = piece->partition;
	if (replicated_vector(r->sh, partition)->count > 0)
		return REFUSAL_NONE; /* it was not dropped, since an earlier pass has loaded it */
	drop_revoke(r, partition);
	enum refusal refusal = pressure != REFUSAL_NONE ? pressure : put(r, piece);
	if (refusal == REFUSAL_NONE && !piece->is_last)
		return REFUSAL_NONE;
	if (refusal == REFUSAL_NONE)
		refusal = replica_transact(r, adopt, r->receivers[partition]);
	(void)discard(r, partition);
	return refusal;
}

/* A copy beside the partition's own data must not keep the memory that clients lack. */
static bool survives(const struct replica *r, const struct receiver *c, enum refusal refusal)
{
	if (c->stage != COPY_RECEIVING || refusal == REFUSAL_MALFORMED)
		return false;
	return refusal != REFUSAL_MEMORY || !size_needs_copy(r, c->partition);
}

/* Returns about how large the partition is if the node has no room to hold it twice, and else 0.
 * This shows before the limit is reached, at which a cache evicts keys on all nodes. */
static uint64_t crowded_bytes(const struct replica *r, unsigned partition, bool is_asked,
			      enum refusal refusal)
{
	const uint64_t limit = r->sh->node_limit, staged = r->staged_bytes[partition];
	const uint64_t old = is_asked ? size_estimate(r, partition) : 0;
	const uint64_t size = old > staged ? old : staged;
	/* Merging such a value into the copy takes its state, the result and a WAL frame. */
	const bool merges =
		is_asked && !drop_has_permit(r, partition) && !replica_is_plain(r, partition);
	const uint64_t whole = merges ? 3 * size_largest_whole(r, partition) : 0;
	const uint64_t needed = size - staged + whole + 2 * PIECE_GROWTH * r->config.piece_bytes;
	bool is_short = limit != 0 &&
			(refusal == REFUSAL_MEMORY || memory_data_bytes(r->sh) + needed > limit);
	return is_short && size_needs_copy(r, partition) ? size : 0;
}

/* Returns true if a crowded copy must end. Two large copies would fill the node with each attempt,
 * whereas a small one fits above the limit of the data. */
static bool must_give_up(const struct replica *r, const struct receiver *c)
{
	const uint64_t large = r->sh->node_part_bytes * r->config.shards / COPY_LARGE_SHARE;
	return c != NULL && c->stage == COPY_RECEIVING && r->staged_bytes[c->partition] > large &&
	       size_estimate(r, c->partition) > large;
}

static void put_status(struct replica *r, const struct piece *request, enum refusal refusal,
		       bool needs_copy, uint64_t crowded, struct buf *out)
{
	const struct receiver *c = r->receivers[request->partition];
	size_t section = worker_message_begin(out, WORKER_COPY_STATUS);
	wire_put_u8(out, request->partition);
	wire_put_varint(out, request->attempt);
	wire_put_u8(out, refusal);
	wire_put_u8(out, c != NULL ? c->stage : COPY_RECEIVING);
	wire_put_u8(out, needs_copy);
	wire_put_varint(out, crowded);
	wire_put_varint(out, c != NULL ? c->offset : 0);
	if (c != NULL && c->stage == COPY_READY) {
		wire_put_u8(out, c->partition);
		wire_put_vector(out, &c->theirs);
	}
	wire_put_u64(out, c != NULL ? c->id : 0);
	wire_end_section(out, section);
}

/* Each attempt begins with WORKER_COPY_ASK, so a permit lasts for one attempt. */
static void read_permit(struct replica *r, unsigned partition, struct wire *in)
{
	struct vector saved, history;
	drop_revoke(r, partition);
	if (in->left > 0 && wire_vector(in, &saved) && wire_vector(in, &history))
		drop_grant(r, partition, &saved, &history);
}

void receiver_serve(struct replica *r, enum worker_message type, struct wire *in,
		    enum refusal pressure, struct buf *out)
{
	struct piece piece;
	if (type == WORKER_COPY_PUT) {
		(void)piece_decode(in, &piece);
	} else {
		piece.partition = wire_u8(in);
		piece.attempt = wire_varint(in);
	}
	if (!wire_require(in, replica_owns(r, piece.partition)))
		return;
	if (type == WORKER_COPY_ASK)
		read_permit(r, piece.partition, in);
	enum refusal refusal = replica_can_copy(r) ? pressure : REFUSAL_GAP;
	if (refusal == REFUSAL_NONE && type == WORKER_COPY_PUT)
		refusal = put(r, &piece);
	else if (refusal == REFUSAL_NONE && type == WORKER_COPY_STEP)
		refusal = step(r, r->receivers[piece.partition]);
	const struct receiver *c = r->receivers[piece.partition];
	bool is_asked = type == WORKER_COPY_ASK;
	const uint64_t crowded = crowded_bytes(r, piece.partition, is_asked, refusal);
	if (refusal == REFUSAL_NONE && crowded > 0 && must_give_up(r, c))
		refusal = REFUSAL_MEMORY;
	if (c != NULL && (is_asked || refusal != REFUSAL_NONE) && !survives(r, c, refusal))
		(void)discard(r, piece.partition);
	const bool needs_copy = is_asked && (replica_is_plain(r, piece.partition) ||
					     size_needs_copy(r, piece.partition));
	put_status(r, &piece, refusal, needs_copy, crowded, out);
}
