/* A merge changes a vector without a delta, so the replicas could follow it only by a state sync.
 * The primary therefore puts what it merges into the transaction's delta, ahead of the restores
 * (crdt/delta.h):
 *
 *   base:    OP_MERGE u8 | the partition's vector before the merge
 *   merged:  OP_MERGE u8 | the late vector | form u8 | restarts as a byte string | bytes
 *
 * A replica repeats the merge (diff/repeat.c).
 *
 * Invariant: a replica gets the late writes only in the transaction that restores the rejected
 * keys.
 */
#include "history/forward.h"

#include "bulkhead/crdt/history.h"
#include "history/marks.h"
#include "object/op.h"

bool forward_is_due(const struct replica *r, unsigned partition, const struct vector *theirs)
{
	return (r->poll_flags & POLL_HAS_ONE_WRITER) && !r->config.is_strong &&
	       vector_is_late(theirs, replicated_vector(r->sh, partition));
}

static void record(struct replica *r, const struct state_merge *m)
{
	struct buf *out = op_begin_tagged(r, (uint16_t)m->partition);
	wire_put_u8(out, OP_MERGE);
	wire_put_vector(out, replicated_vector(r->sh, m->partition));
	wire_end_section(out, r->op_begin);
	out = op_begin_tagged(r, (uint16_t)m->partition);
	wire_put_u8(out, OP_MERGE);
	wire_put_vector(out, m->theirs);
	wire_put_u8(out, m->forward.form);
	wire_put_bytes(out, m->forward.restarts);
	buf_append(out, m->forward.bytes.ptr, m->forward.bytes.len);
	wire_end_section(out, r->op_begin);
}

enum refusal forward_run(struct replica *r, void *merge)
{
	const struct state_merge *m = merge;
	const struct buf *ops = &r->sh->recording.ops;
	if (m->forward.form == FORWARD_NOTHING || !forward_is_due(r, m->partition, m->theirs) ||
	    !op_has_room(r, m->forward.bytes.len))
		return m->run(r, m->arg);
	record(r, m);
	const size_t recorded = ops->len;
	const enum refusal refusal = m->run(r, m->arg);
	if (refusal != REFUSAL_NONE)
		return refusal;
	replicated_reserve_span(r->sh, m->partition); /* a commit must not allocate */
	if (ops->len == recorded)
		marks_put_forward(r, m->partition);
	return REFUSAL_NONE;
}
