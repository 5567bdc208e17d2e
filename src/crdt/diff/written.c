/* Finds the units that change during a comparison, by the operations in the backlog.
 *
 * Invariant: the list is complete, or there is none. It keeps the order of the first writes, so
 * that the receiver extends a list at its ends as the clients did. A written object that does not
 * exist at this moment is listed as removed, whichever operation has removed it.
 */
#include "diff/diff.h"

#include <stdlib.h>

#include "diff/unit.h"
#include "object/recent.h"
#include "crdt-local.h"

struct listing {
	struct turn turn;
	const struct vector *receiver;
	struct buf *tasks; /* a section each */
	struct buf *parts;
	bool is_incomplete;
};

static void add(const struct listing *l, const struct task *task)
{
	const size_t begin = wire_begin_section(l->tasks);
	task_put(l->tasks, task->kind, task, task->number);
	wire_end_section(l->tasks, begin);
}

static void list_windows(const struct listing *l, const struct window_type *type, struct wire op,
			 uint64_t dot)
{
	const unsigned mark = replica_mark(l->turn.r);
	struct buf *windows = replica_buffer(l->turn.r), *name = replica_buffer(l->turn.r);
	struct buf *within = replica_buffer(l->turn.r);
	type->list_written(op, dot, windows, within);
	for (size_t i = 0; i < windows->len / sizeof(struct value_window); i++) {
		buf_clear(name);
		window_put(name, ((const struct value_window *)(void *)windows->data)[i]);
		buf_append(name, within->data, within->len);
		wire_put_bytes(l->parts, slice_of_buf(name));
	}
	replica_release(l->turn.r, mark);
}

static bool has_object(const struct listing *l, const struct task *task, unsigned type)
{
	const struct key k = key_in_partition(l->turn.partition, task->key);
	return key_types(l->turn.r->sh, task->db, &k) >> type & 1;
}

static void list_op(struct listing *l, enum task_kind kind, struct wire op)
{
	const unsigned head = wire_u8(&op), removal = wire_u8(&op);
	const unsigned target = head & (BH_MEMBER_DBS - 1);
	const uint64_t dot = wire_u64(&op);
	struct task task = { .kind = kind, .db = head >> OP_DB_SHIFT, .key = wire_bytes(&op) };
	l->is_incomplete |= target == OP_FLUSH;
	task.type = UNIT_ANY_TYPE;
	/* A reference replaces its key. */
	task.number = target == OP_REFERENCE ? ALL_TYPES : op_removed_types(target, removal, &op);
	/* An object also vanishes with its last element. The receiver may have other elements of
	 * it, which the source's walk would not reach. */
	const bool has_vanished = target < TYPE__COUNT && !has_object(l, &task, target);
	if (has_vanished)
		task.number |= 1u << target;
	if (task.number != 0)
		add(l, &task);
	if (target >= TYPE__COUNT || has_vanished)
		return;
	task.type = target;
	task.number = NO_DIGEST;
	buf_clear(l->parts);
	if (object_types[target]->parts != NULL)
		object_types[target]->parts->list_written(op, l->parts);
	const struct window_type *windows = object_types[target]->windows;
	if (windows != NULL && windows->list_written != NULL &&
	    !unit_fits_in_message(&l->turn, &task))
		list_windows(l, windows, op, dot);
	if (l->parts->len == 0)
		add(l, &task);
	for (struct wire in = wire_of(slice_of_buf(l->parts)); in.left > 0;) {
		task.part = wire_bytes(&in);
		add(l, &task);
	}
}

static void list_delta(const struct delta *d, void *arg)
{
	struct listing *l = arg;
	const bool is_known = vector_covers(l->receiver, d->span.last);
	for (struct wire in = wire_of(d->ops); in.left > 0 && !l->is_incomplete;) {
		list_op(l, is_known ? TASK_FETCH : TASK_RESEND, wire_of(wire_bytes(&in)));
		l->is_incomplete |= l->tasks->len > TASKS_BYTES_MAX;
	}
}

static int by_place(const void *a, const void *b)
{
	const struct slice *x = a, *y = b;
	return (x->ptr > y->ptr) - (x->ptr < y->ptr);
}

static int by_bytes(const void *a, const void *b)
{
	const struct slice *x = a, *y = b;
	if (x->len != y->len)
		return x->len < y->len ? -1 : 1;
	const int order = memcmp(x->ptr, y->ptr, x->len);
	return order != 0 ? order : by_place(a, b);
}

static void append_distinct(struct replica *r, struct slice sections, struct buf *out)
{
	struct buf *index = replica_buffer(r);
	for (struct wire in = wire_of(sections); in.left > 0;) {
		const struct slice task = wire_section(&in);
		buf_append(index, &task, sizeof(task));
	}
	struct slice *tasks = (void *)index->data;
	size_t kept = 0;
	qsort(tasks, index->len / sizeof(*tasks), sizeof(*tasks), by_bytes);
	for (size_t i = 0; i < index->len / sizeof(*tasks); i++) {
		if (kept == 0 || !slice_equals(tasks[kept - 1], tasks[i]))
			tasks[kept++] = tasks[i];
	}
	qsort(tasks, kept, sizeof(*tasks), by_place);
	for (size_t i = 0; i < kept; i++)
		buf_append(out, tasks[i].ptr, tasks[i].len);
}

bool written_list(struct replica *r, unsigned partition, const struct vector *since,
		  const struct vector *receiver, struct buf *out)
{
	const unsigned mark = replica_mark(r);
	struct listing l = { .turn = { .r = r, .partition = partition },
			     .receiver = receiver,
			     .tasks = replica_buffer(r),
			     .parts = replica_buffer(r) };
	const struct recent_search search = { partition, UINT64_MAX, list_delta, &l };
	const bool is_complete =
		recent_visit(r, &search, replicated_vector(r->sh, partition), since) &&
		!l.is_incomplete;
	if (is_complete)
		append_distinct(r, slice_of_buf(l.tasks), out);
	replica_release(r, mark);
	return is_complete;
}
