/* A replica's side of a forwarded merge; history/forward.c has the format.
 *
 * A diff has only what changes the primary. That is all that changes a replica too, unless the
 * replica has one of the late writes already.
 */
#include "diff/repeat.h"

#include "diff/apply.h"
#include "diff/compare.h"
#include "history/forward.h"
#include "merge/merge.h"
#include "object/op.h"
#include "object/scratch.h"

static enum refusal apply_diff(struct replica *r, unsigned partition, const struct vector *theirs,
			       const struct forward *f)
{
	struct buf *restarts = replica_buffer(r);
	struct wire diff = wire_of(f->bytes);
	buf_append(restarts, f->restarts.ptr, f->restarts.len);
	const enum refusal refusal = diff_merge(r, partition, &diff, false, restarts);
	if (refusal != REFUSAL_NONE || diff.left > 0)
		return REFUSAL_MALFORMED;
	return merge_add_vector(r, partition, theirs) ? REFUSAL_NONE : REFUSAL_EPOCHS;
}

enum refusal repeat_merge(struct replica *r, const struct delta *d, const struct vector *ours)
{
	struct vector base, theirs;
	struct forward f;
	struct wire in = wire_of(d->merged);
	const bool is_merge = wire_u8(&in) == OP_MERGE && wire_vector(&in, &theirs);
	f.form = wire_u8(&in);
	f.restarts = wire_bytes(&in);
	f.bytes = wire_take(&in, in.left);
	if (!is_merge || in.is_bad || (f.form != FORWARD_STATE && f.form != FORWARD_DIFF) ||
	    !delta_base(d, &base))
		return REFUSAL_MALFORMED;
	if (f.form == FORWARD_DIFF && compare_has_gained(ours, &base, &theirs))
		return REFUSAL_DIVERGED;
	if (!vector_join(&base, &theirs) || !vector_includes(&base, &d->context))
		return REFUSAL_DIVERGED;
	const enum refusal refusal = merge_check_vector(r, d->partition, &theirs);
	if (refusal != REFUSAL_NONE)
		return refusal;
	return f.form == FORWARD_DIFF ? apply_diff(r, d->partition, &theirs, &f)
				      : merge_databases(r, d->partition, &theirs, f.bytes);
}
