/* Merges a diff into its partition by the ordinary mutators, so the WAL, indexes and Redis replicas
 * get only what changes.
 *
 * Invariant: the partition's vector stays as it is until all states are merged. So merging them
 * again from the start, after any number of them, has the same result.
 *
 * A TASK_RESTART voids states that precede it in the diff, so it has to be known before they are
 * merged. The pass that only removes finds those of a spooled diff. That pass may apply void
 * states, since what the source has removed stays removed.
 */
#include "diff/diff.h"

#include "diff/unit.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "plain/plain.h"

/* Any other state replaces what it removes, and Redis replicas must not see the key in between.
 * But the old and the new value of a large member may not fit side by side. */
static bool has_plain_removals(const struct replica *r, const struct task *task)
{
	if (task->state.len == 0 || unit_windows(task) != NULL)
		return true;
	const struct part_type *parts = task->part.len > 0 ? r->types[task->type]->parts : NULL;
	if (parts != NULL && !parts->has_ranges)
		return task->state.len > unit_whole_bytes_max(r);
	return parts != NULL && task->part.ptr[0] != PART_REST;
}

static bool is_void(const struct buf *restarts, unsigned partition, const struct task *unit,
		    uint64_t section)
{
	struct wire in = wire_of(slice_of_buf(restarts));
	for (struct task t; task_next(&in, partition, &t);) {
		if (section < t.number && task_has_same_object(&t, unit))
			return true;
	}
	return false;
}

static bool merge_section(struct replica *r, unsigned partition, struct wire in, bool only_removes,
			  struct buf *restarts)
{
	struct vector ours, theirs;
	const struct sides sides = { only_removes ? &theirs : &ours, &theirs };
	vector_copy(&ours, replicated_vector(r->sh, partition));
	if (!wire_vector(&in, &theirs))
		return false;
	const uint64_t section = wire_varint(&in);
	for (uint64_t i = 0; i < theirs.count; i++)
		tx_stamp_seen(r->sh, theirs.span[i].last);
	r->sh->tx.fixed_stamp = 0;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (section == WHOLE_SECTION)
		return whole_merge(r, partition, in, &theirs, only_removes);
	for (struct task task; task_next(&in, partition, &task);) {
		const bool is_restart = task.kind == TASK_RESTART;
		if (is_void(restarts, partition, &task, section - is_restart))
			continue;
		if (is_restart)
			task_put(restarts, TASK_RESTART, &task, section);
		else if (!only_removes || has_plain_removals(r, &task))
			(void)wire_require(&in, task.kind >= TASK_STATE &&
							unit_merge(r, partition, &task, &sides));
	}
	return !in.is_bad;
}

enum refusal diff_merge(struct replica *r, unsigned partition, struct wire *diff, bool only_removes,
			struct buf *restarts)
{
	audit_cancel(r, partition);
	for (struct wire rest = *diff;; *diff = rest) {
		const struct slice section = wire_section(&rest);
		if (rest.is_bad)
			return REFUSAL_NONE;
		if (!merge_section(r, partition, wire_of(section), only_removes, restarts))
			return REFUSAL_MALFORMED;
	}
}

enum refusal diff_finish(struct replica *r, unsigned partition, const struct vector *theirs)
{
	struct unfinished mark;
	if (!merge_add_vector(r, partition, theirs))
		return REFUSAL_EPOCHS;
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	if (unfinished_read(r, partition, &mark) &&
	    vector_includes(replicated_vector(r->sh, partition), &mark.goal))
		unfinished_write(r, partition, NULL);
	r->sh->page->replica.states_merged++;
	return REFUSAL_NONE;
}

static enum refusal merge_held(struct replica *r, void *arg)
{
	struct comparison *c = arg;
	struct wire diff = wire_of(slice_of_buf(&c->diff));
	form_keep_metadata(r);
	const enum refusal refusal = diff_merge(r, c->partition, &diff, false, &c->restarts);
	return refusal != REFUSAL_NONE ? refusal : diff_finish(r, c->partition, &c->theirs);
}

enum refusal diff_merge_held(struct replica *r, unsigned partition, uint64_t id)
{
	const struct comparison *c = compare_find(r, partition, id, DIFF_HELD);
	enum refusal refusal =
		c != NULL ? merge_check_vector(r, partition, &c->theirs) : REFUSAL_GAP;
	if (refusal == REFUSAL_NONE)
		refusal = replica_transact(r, merge_held, r->comparisons[partition]);
	compare_cancel(r, partition);
	if (r->is_unfinished[partition])
		unfinished_refresh(r);
	return refusal;
}
