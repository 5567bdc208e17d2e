/* The source's side of a comparison. It keeps nothing between two queries.
 *
 *   query:   nothing at first; then the last answer's vector | the receiver's vector
 *            | is_ending u8 | tasks
 *   answer:  the partition's vector | its size varint, or 0 unless is_ending
 *            | tasks, including those that the source has deferred
 *            REFUSAL_TOO_LARGE has only the vector and the size.
 *
 * Invariant: the states of an answer are as of its vector. Each unit that was written since the
 * last answer is among them, or among the deferred or postponed tasks.
 */
#include "diff/diff.h"

#include "diff/unit.h"
#include "object/object-local.h"
#include "object/size.h"

/* Of an answer, in pieces. Recent writes have their own share, so that the walks still advance. */
enum { WRITTEN_PIECES = 16, ANSWER_PIECES = 4, WORK_PIECES = 16 };

static void offer(struct turn *t, struct task *unit)
{
	struct unit_dump d;
	if (unit_must_split(t, unit))
		task_put(t->out, TASK_SPLIT, unit, 0);
	else
		task_put(t->out, TASK_OFFER, unit, unit_digest(t, unit, &d));
}

static enum task_kind reply_kind(const struct task *task)
{
	return task->kind == TASK_RESEND ? TASK_CHANGE : TASK_STATE;
}

static struct slice shorten(struct turn *t, const struct task *unit, struct slice state)
{
	const struct part_type *parts = t->r->types[unit->type]->parts;
	if (parts == NULL || parts->omit_known == NULL)
		return state;
	struct buf *shorter = replica_buffer(t->r);
	parts->omit_known(state, t->receiver, shorter);
	return slice_of_buf(shorter);
}

static void send_unit(struct turn *t, struct task *task)
{
	struct unit_dump d;
	if (task->kind == TASK_FETCH && unit_must_split(t, task)) {
		task_put(t->out, TASK_SPLIT, task, 0);
		return;
	}
	if (task->kind == TASK_RESEND && unit_must_split(t, task) &&
	    !unit_fits_in_message(t, task)) {
		task_put(t->out, TASK_RESTART, task, unit_bytes(t, task));
		return;
	}
	if (task->number != NO_DIGEST && unit_digest(t, task, &d) == task->number &&
	    d.rest.len == 0)
		return;
	struct buf *name = replica_buffer(t->r);
	const unsigned mark = replica_mark(t->r);
	do {
		d = unit_dump(t, task);
		task->part = d.part;
		task->state = shorten(t, task, d.state);
		task_put(t->out, reply_kind(task), task, 0);
	} while (unit_advance(t, task, d.rest, name, mark) && !turn_is_over(t));
	if (d.rest.len > 0)
		task_put(t->deferred, task->kind, task, NO_DIGEST);
}

/* A write has removed the key's objects of the types in `number`. Some may exist again. */
static void send_removal(struct turn *t, const struct task *task)
{
	const struct key k = key_in_partition(t->partition, task->key);
	const unsigned types = key_types(t->r->sh, task->db, &k);
	task_put(t->out, reply_kind(task), task, types);
	for (unsigned left = types & (unsigned)task->number; left != 0; left &= left - 1) {
		struct task unit = *task;
		unit.type = (unsigned)__builtin_ctz(left);
		unit.number = NO_DIGEST;
		send_unit(t, &unit);
	}
}

static void visit(struct turn *t, struct task *task)
{
	if (task->kind >= TASK_WALK_RECEIVER)
		t->refusal = REFUSAL_MALFORMED;
	else if (task->kind == TASK_WALK_SOURCE)
		turn_walk(t, task, offer);
	else if (task->kind == TASK_SUM_SOURCE)
		turn_sum(t, task);
	else if (task->type == UNIT_ANY_TYPE)
		send_removal(t, task);
	else if (task->kind != TASK_PROBE || !unit_exists(t, task))
		send_unit(t, task);
}

static bool is_large(const struct turn *t, const struct task *task)
{
	return (task->part.len == 0 || task->part.ptr[0] == PART_REST) &&
	       unit_is_of_large_value(t, task);
}

/* A large unit that clients keep writing would otherwise be in every answer. */
static void visit_or_postpone(struct turn *t, struct task *task)
{
	if (is_large(t, task))
		task_put(t->out, TASK_POSTPONE, task, task->kind);
	else
		visit(t, task);
}

/* Only an answer that defers nothing ends a comparison, so such units get their own share. */
static void visit_at_end(struct turn *t, struct task *task)
{
	const uint64_t room = is_large(t, task) ? unit_whole_bytes_max(t->r) - t->large_bytes : 0;
	const size_t before = t->out->len;
	visit(t, task);
	const uint64_t sent = t->out->len - before, extra = sent < room ? sent : room;
	t->large_bytes += extra;
	t->out_max += extra;
}

/* An answer passes through about ten buffers, which a small node must have room for. */
static uint64_t answer_bytes(const struct replica *r)
{
	enum { ANSWER_SHARE = 1024 };
	const uint64_t share = r->sh->node_part_bytes * r->config.shards / ANSWER_SHARE;
	const uint64_t most = ANSWER_PIECES * r->config.piece_bytes;
	return share != 0 && share < most ? share : most;
}

static enum refusal answer(struct replica *r, unsigned partition, struct wire query,
			   struct buf *out)
{
	struct turn t = { r, partition, out, out, .work_max = UINT64_MAX };
	struct buf *written = replica_buffer(r);
	struct vector since, receiver;
	if (!replica_can_copy(r) || r->is_unfinished[partition])
		return REFUSAL_GAP;
	if (replica_is_plain(r, partition))
		return REFUSAL_TOO_LARGE; /* so the receiver takes a copy */
	wire_put_vector(out, replicated_vector(r->sh, partition));
	if (query.left == 0) {
		wire_put_varint(out, 0);
		return REFUSAL_NONE;
	}
	if (!wire_vector(&query, &since) || !wire_vector(&query, &receiver))
		return REFUSAL_MALFORMED;
	if (!vector_includes(replicated_vector(r->sh, partition), &since) ||
	    !written_list(r, partition, &since, &receiver, written))
		return REFUSAL_GAP;
	const bool is_ending = wire_u8(&query) != 0;
	wire_put_varint(out, is_ending ? size_estimate(r, partition) : 0);
	t.receiver = &receiver;
	t.out_max = out->len + WRITTEN_PIECES * r->config.piece_bytes;
	turn_run(&t, slice_of_buf(written), is_ending ? visit_at_end : visit_or_postpone);
	t.work_max = t.work + WORK_PIECES * r->config.piece_bytes;
	t.out_max = out->len + answer_bytes(r);
	turn_run(&t, wire_take(&query, query.left), visit);
	return t.refusal;
}

void answer_serve(struct replica *r, struct wire *in, struct buf *out)
{
	const unsigned partition = wire_u8(in);
	const uint64_t attempt = wire_varint(in);
	if (!wire_require(in, replica_owns(r, partition)))
		return;
	const size_t section = worker_message_begin(out, WORKER_DIFF_ANSWER);
	wire_put_u64(out, r->sh->page->log.end);
	wire_put_u8(out, partition);
	wire_put_varint(out, attempt);
	const size_t start = out->len;
	wire_put_u8(out, REFUSAL_NONE);
	enum refusal refusal = answer(r, partition, wire_of(wire_take(in, in->left)), out);
	if (out->len - start > DIFF_ANSWER_BYTES_MAX)
		refusal = REFUSAL_TOO_LARGE;
	if (refusal != REFUSAL_NONE) {
		out->len = start;
		wire_put_u8(out, refusal);
	}
	if (refusal == REFUSAL_TOO_LARGE) {
		wire_put_vector(out, replicated_vector(r->sh, partition));
		wire_put_varint(out, size_estimate(r, partition));
	}
	wire_end_section(out, section);
	replica_release(r, 0);
}
