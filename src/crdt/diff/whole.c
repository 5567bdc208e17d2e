/* A value can be too large for an answer, and have no window that fits. If the source has
 * every write of this node, the partition needs no merge: the source's copy, which travels in
 * pieces, goes to the spool instead of the states. Its sections then replace the partition.
 * A node that has diverged takes the primary's copy in the same way if it has no room for both.
 *
 *   section:  vector | WHOLE_SECTION varint | enum action u8 | effects, for STORE
 *
 * The pass that only removes drops the partition. The second one stores the copy and adopts it. So
 * the node never holds both, and can start over at any time.
 *
 * Invariant: neither the partition's vector nor the goal of its mark covers a write that it lacks.
 * If the file is lost, the node therefore cannot tell a peer that such a write was removed.
 */
#include "diff/diff.h"

#include "bulkhead/base/scratch.h"
#include "bulkhead/log/checkpoint.h"
#include "merge/merge.h"

enum action { DROP, STORE, ADOPT };

static const struct vector no_writes;

static void put_section(struct buf *diff, const struct vector *v, enum action action,
			struct slice effects)
{
	const size_t section = wire_begin_section(diff);
	wire_put_vector(diff, v);
	wire_put_varint(diff, WHOLE_SECTION);
	wire_put_u8(diff, action);
	buf_append(diff, effects.ptr, effects.len);
	wire_end_section(diff, section);
}

/* Whatever can be checked is checked now, while the partition still has its data. */
static enum refusal take_blocks(const struct replica *r, struct comparison *c)
{
	struct copy_stream *s = &c->copy;
	struct wire in = wire_of(slice_of_buf(&s->bytes));
	struct checkpoint_block block;
	enum checkpoint_read found;
	while ((found = checkpoint_find_block(in.at, in.left, s->crc, &block)) == CHECKPOINT_READ) {
		const struct slice effects = { block.records, block.bytes };
		const enum refusal refusal = staged_check(r, c->partition, effects);
		if (refusal != REFUSAL_NONE)
			return refusal;
		put_section(&c->diff, &no_writes, STORE, effects);
		s->crc = block.crc;
		(void)wire_take(&in, block.used);
	}
	if (in.left < s->bytes.len)
		buf_consume(&s->bytes, s->bytes.len - in.left);
	scratch_shrink(&s->bytes, 2 * PIECE_BYTES); /* one element can have any size */
	return found == CHECKPOINT_SHORT ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

enum refusal whole_take_piece(const struct replica *r, struct comparison *c,
			      const struct piece *piece)
{
	struct copy_stream *s = &c->copy;
	if (s->offset == 0) {
		s->id = piece->id;
		put_section(&c->diff, &no_writes, DROP, (struct slice){ 0 });
	}
	if (piece->id != s->id || piece->offset != s->offset)
		return REFUSAL_GAP;
	s->offset += piece->bytes.len;
	buf_append(&s->bytes, piece->bytes.ptr, piece->bytes.len);
	const enum refusal refusal = take_blocks(r, c);
	if (refusal != REFUSAL_NONE || !piece->is_last)
		return refusal;
	if (s->bytes.len > 0) /* the stream ends within a block */
		return REFUSAL_MALFORMED;
	vector_copy(&c->theirs, &piece->vector);
	put_section(&c->diff, &c->theirs, ADOPT, (struct slice){ 0 });
	c->stage = DIFF_SPOOLED;
	return REFUSAL_NONE;
}

static void drop(struct replica *r, unsigned partition)
{
	staged_flush(r->sh, partition, EFFECT_ALL_DBS);
	drop_partition(r, partition, &no_writes);
}

bool whole_merge(struct replica *r, unsigned partition, struct wire in, const struct vector *theirs,
		 bool only_removes)
{
	struct unfinished mark;
	const unsigned action = wire_u8(&in);
	bool is_valid = !in.is_bad && action <= ADOPT && unfinished_read(r, partition, &mark);
	if (!is_valid || only_removes != (action == DROP))
		return is_valid;
	unfinished_write(r, partition, NULL); /* the mark is staged data too */
	if (action == DROP)
		drop(r, partition);
	else if (action == STORE)
		is_valid = staged_store(r, partition, wire_take(&in, in.left)) == REFUSAL_NONE;
	else
		mut_partition_adopt(r->sh, partition);
	vector_copy(&mark.goal, theirs);
	unfinished_write(r, partition, &mark);
	return is_valid;
}
