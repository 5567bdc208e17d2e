/* Merges a diff from gossip's spool, in many transactions (enum spool_step). The first pass only
 * removes, so the partition never holds the old and the new contents of a queue together.
 *
 * Invariant: from BEGIN to FINISH the partition has a durable mark (diff/unfinished.c). Its vector
 * does not describe its data then, so it takes no write and no delta, and is no source for a peer.
 * Any process may die at any step: gossip then repeats all steps from BEGIN on.
 */
#include "crdt-local.h"

#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/gate.h"
#include "copy/copy.h"
#include "diff/diff.h"
#include "merge/merge.h"
#include "plain/plain.h"

struct request {
	unsigned partition;
	uint64_t id;
	enum spool_step step;
	struct slice bytes;
	enum refusal pressure;
	bool has_mark;
	struct unfinished mark;
	struct wire unmerged;
};

void in_place_reset(struct replica *r)
{
	gate_set(r->sh->page, GATE_HOLDING, false);
	buf_free(&r->spooled);
	buf_free(&r->restarts);
}

/* Returns why the merge could not be completed. There is no way back once it has begun. */
static enum refusal check(struct replica *r, const struct request *q, const struct comparison *c)
{
	struct vector joined;
	if (c == NULL)
		return REFUSAL_GAP;
	const int64_t growth = compare_growth(r, c);
	if (q->pressure != REFUSAL_NONE && (q->pressure != REFUSAL_MEMORY || growth >= 0))
		return q->pressure;
	if (!compare_has_room(r, c, growth))
		return REFUSAL_MEMORY;
	vector_copy(&joined, replicated_vector(r->sh, q->partition));
	if (!vector_join(&joined, &c->theirs) || joined.count == VECTOR_SPANS_MAX)
		return REFUSAL_EPOCHS;
	/* FINISH adds the goal, so the diff must replace one whose file was lost. */
	if (q->has_mark && !c->replaces && !vector_includes(&joined, &q->mark.goal))
		return REFUSAL_GAP;
	return merge_check_vector(r, q->partition, &c->theirs);
}

static enum refusal put_mark(struct replica *r, void *arg)
{
	const struct request *q = arg;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	unfinished_write(r, q->partition, &q->mark);
	return REFUSAL_NONE;
}

static enum refusal put_first_mark(struct replica *r, void *arg)
{
	const struct request *q = arg;
	if (!vector_is_plain(&q->mark.goal))
		form_keep_metadata(r);
	return put_mark(r, arg);
}

static enum refusal begin(struct replica *r, struct request *q)
{
	const struct comparison *c = compare_find(r, q->partition, q->id, DIFF_SPOOLED);
	/* Only HOLD says that the file is complete. A new gossip process sends BEGIN for any. */
	const bool is_durable = q->step == SPOOL_STEP_HOLD || gate_has(r->sh->page, GATE_HOLDING);
	enum refusal refusal = is_durable ? check(r, q, c) : REFUSAL_GAP;
	if (refusal == REFUSAL_NONE && q->step == SPOOL_STEP_HOLD) {
		gate_set(r->sh->page, GATE_HOLDING, true);
		return REFUSAL_NONE;
	}
	if (refusal == REFUSAL_NONE) {
		drop_revoke(r, q->partition);
		q->mark.id = q->id;
		vector_copy(&q->mark.goal, &c->theirs);
		if (c->replaces) /* a replay would pass the dropped writes on */
			backlog_reset(r->sh, r->config.backlog_bytes);
		audit_cancel(r, q->partition);
		source_cancel(r, q->partition);
		receiver_cancel(r, q->partition);
		receiver_maintain(r);
		refusal = replica_transact(r, put_first_mark, q);
	}
	compare_cancel(r, q->partition);
	unfinished_refresh(r);
	in_place_reset(r);
	return refusal;
}

static enum refusal merge_sections(struct replica *r, void *arg)
{
	struct request *q = arg;
	(void)put_mark(r, q); /* a restore may read only the WAL after a recent checkpoint */
	return diff_merge(r, q->partition, &q->unmerged, q->step == SPOOL_STEP_REMOVE,
			  &r->restarts);
}

/* check() has admitted the result. Nothing can free memory behind the gate, so a shortage that has
 * arisen since must wait until the merge is over, as it does after a recovery. */
static enum refusal merge(struct replica *r, struct request *q)
{
	if (q->pressure != REFUSAL_NONE && q->pressure != REFUSAL_MEMORY)
		return q->pressure;
	buf_append(&r->spooled, q->bytes.ptr, q->bytes.len);
	q->unmerged = wire_of(slice_of_buf(&r->spooled));
	const enum refusal refusal = replica_transact(r, merge_sections, q);
	if (refusal != REFUSAL_NONE)
		r->spooled.len -= q->bytes.len; /* they come again */
	else if (q->unmerged.left < r->spooled.len)
		buf_consume(&r->spooled, r->spooled.len - q->unmerged.left);
	return refusal;
}

static enum refusal add_goal(struct replica *r, void *arg)
{
	const struct request *q = arg;
	return diff_finish(r, q->partition, &q->mark.goal);
}

static enum refusal finish(struct replica *r, struct request *q)
{
	drop_require_verification(r); /* the new writes may depend on missing ones */
	const enum refusal refusal = replica_transact(r, add_goal, q);
	unfinished_refresh(r);
	in_place_reset(r);
	return refusal;
}

static enum refusal step(struct replica *r, struct request *q)
{
	q->has_mark = unfinished_read(r, q->partition, &q->mark);
	if (!q->has_mark || (q->mark.id != q->id && q->step != SPOOL_STEP_ABANDON))
		return q->step <= SPOOL_STEP_BEGIN ? begin(r, q) : REFUSAL_GAP;
	if (q->step <= SPOOL_STEP_BEGIN) {
		in_place_reset(r);
		return REFUSAL_NONE;
	}
	return q->step <= SPOOL_STEP_MERGE ? merge(r, q) : finish(r, q);
}

void in_place_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out)
{
	struct request q = { .partition = wire_u8(in), .pressure = pressure };
	q.id = wire_u64(in);
	q.step = wire_u8(in);
	q.bytes = wire_take(in, in->left);
	if (!wire_require(in, replica_owns(r, q.partition) && q.step <= SPOOL_STEP_ABANDON))
		return;
	const enum refusal refusal = step(r, &q);
	unfinished_report(r, out);
	const size_t section = worker_message_begin(out, WORKER_SPOOLED);
	wire_put_u8(out, refusal);
	wire_put_u64(out, r->sh->page->log.end);
	wire_end_section(out, section);
}
