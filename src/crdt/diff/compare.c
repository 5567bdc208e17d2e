/* The receiver's side of a comparison. Both nodes serve meanwhile, and this one changes nothing.
 *
 * Nodes hash with different seeds, so they share no order of keys. The receiver walks its own to
 * find those that the source lacks, and the source walks its own and offers their digests. The
 * members of a large collection are compared likewise, but only in the buckets whose sums differ.
 * Lists and streams are compared by ranges of ids.
 * The tasks of an answer go before the older ones, so few wait at a time.
 *
 * Invariant: once no task is left, merging the diff equals merging the source's whole state as of
 * its last answer. Two rules make it so.
 *
 * - Every object of this node is compared as a whole. The source answers the probe before it walks,
 *   so it either lacks the object then, or has it until its walk offers it, or lacks it at some
 *   answer in between. That answer reports it as removed (written.c).
 * - A unit is left out only if merging it changed nothing at some time. That stays true, except
 *   after a write on the source (answer.c), or one that arrives here although the source had it
 *   from the start (has_gained()). Both fetch the unit again. An object that was replaced, and is
 *   too large to be sent whole, is compared from the start instead (TASK_RESTART).
 */
#include "diff/diff.h"

#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/memory.h"
#include "diff/unit.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "object/size.h"

enum {
	WORK_PIECES = 16, /* for one query */
	/* A shard's diffs that are not spooled: in pieces, and as 1/n of its node-memory. */
	HELD_PIECES = 32,
	HELD_SHARE = 32,
	REMOVAL_DISCOUNT = 8, /* removing data costs less than storing it */
	RESTARTS_MAX = 64,
	DIFF_MEMORIES = 2, /* the limit of a diff's growth and of its repetitions, in node-memory */
};

void compare_cancel(struct replica *r, unsigned partition)
{
	struct comparison *c = r->comparisons[partition];
	if (c == NULL)
		return;
	buf_free(&c->tasks);
	buf_free(&c->postponed);
	buf_free(&c->diff);
	buf_free(&c->restarts);
	buf_free(&c->copy.bytes);
	mem_free(c);
	r->comparisons[partition] = NULL;
}

void compare_maintain(struct replica *r)
{
	for (unsigned p = r->first; p < r->end; p++) {
		const struct comparison *c = r->comparisons[p];
		if (c != NULL && r->sh->now_ms > c->used_ms + r->config.copy_keep_ms)
			compare_cancel(r, p);
	}
}

static bool overlap(const struct span *a, const struct span *b)
{
	return span_covers(a, b->last) || span_covers(b, a->last);
}

/* Returns true if `now` may have a write of `source` that `before` lacks. */
static bool has_gained_from(const struct vector *now, const struct vector *before,
			    const struct vector *source)
{
	for (const struct span *s = now->span; s < now->span + now->count; s++) {
		if (vector_covers_span(before, s))
			continue;
		for (const struct span *t = source->span; t < source->span + source->count; t++) {
			if (overlap(s, t) && !vector_covers_span(before, t))
				return true;
		}
	}
	return false;
}

/* Returns true if a write that the source had from the start may have arrived since the latest
 * answer. It can create a unit that the source has removed, behind the receiver's walk. */
static bool has_gained(const struct replica *r, const struct comparison *c)
{
	return has_gained_from(replicated_vector(r->sh, c->partition), &c->ours, &c->first);
}

static bool is_valid(const struct replica *r, const struct comparison *c)
{
	const struct vector *ours = replicated_vector(r->sh, c->partition);
	if (c->replaces)
		return drop_is_permitted(r, c->partition, &c->theirs);
	if (c->is_whole)
		return vector_includes(&c->theirs, ours);
	return !vector_is_plain(ours) && !has_gained(r, c);
}

const struct comparison *compare_find(const struct replica *r, unsigned partition, uint64_t id,
				      enum diff_stage stage)
{
	const struct comparison *c = r->comparisons[partition];
	return c != NULL && c->id == id && c->stage == stage && is_valid(r, c) ? c : NULL;
}

/* The walks measure plain values. They are taken to compress as well as the shard's others. */
static int64_t as_stored(const struct replica *r, const struct comparison *c, int64_t bytes)
{
	const struct dictionary_use use = dictionaries_sum(r->sh);
	const uint64_t data = memory_data_bytes(r->sh);
	if (c->is_whole || use.plain_bytes <= use.stored_bytes)
		return bytes;
	return (int64_t)((__int128)bytes * data / (data + use.plain_bytes - use.stored_bytes));
}

/* The walks measure the growth, but miss or repeat the source's writes meanwhile. Within that
 * error the sizes of the two partitions decide, which are only sampled. */
int64_t compare_growth(const struct replica *r, const struct comparison *c)
{
	const int64_t sampled = (int64_t)(c->their_bytes - size_estimate(r, c->partition));
	const int64_t low = as_stored(r, c, c->growth - (int64_t)c->changed_bytes),
		      high = as_stored(r, c, c->growth + (int64_t)c->changed_bytes);
	return sampled < low ? low : sampled > high ? high : sampled;
}

/* A full cache is always at its limit, so the data may exceed that by 1/n of node-memory. */
enum { EXCESS_SHARE = 32 };

/* If the result is the source's data, the source holds that already. Its writes may take the node
 * to the higher limit as deltas, so they may as a diff. */
bool compare_has_room(const struct replica *r, const struct comparison *c, int64_t growth)
{
	struct shard *sh = r->sh;
	const uint64_t excess = sh->node_part_bytes * r->config.shards / EXCESS_SHARE;
	if (growth <= 0 || sh->node_limit == 0 ||
	    memory_data_bytes(sh) + (uint64_t)growth <= sh->node_limit + excess)
		return true;
	return (c->is_whole || vector_includes(&c->theirs, replicated_vector(sh, c->partition))) &&
	       memory_allows(sh, (uint64_t)growth);
}

/* ---- queries ---- */

static void probe(struct turn *t, struct task *unit)
{
	task_put(t->out, TASK_PROBE, unit, NO_DIGEST);
}

static void fetch(struct turn *t, struct task *unit)
{
	struct unit_dump d;
	struct buf *name = replica_buffer(t->r);
	const unsigned mark = replica_mark(t->r);
	do {
		const uint64_t digest = unit_digest(t, unit, &d);
		unit->part = d.part;
		if (digest != unit->number)
			task_put(t->out, TASK_FETCH, unit, digest);
	} while (unit_advance(t, unit, d.rest, name, mark) && !turn_is_over(t));
	if (d.rest.len > 0)
		task_put(t->deferred, TASK_OFFER, unit, NO_DIGEST);
}

/* All ranges come in the walk's first step, so it is not deferred. */
static void split(struct turn *t, struct task *object)
{
	BH_ASSERT(!turn_is_over(t));
	const bool has_ranges = t->r->types[object->type]->parts->has_ranges;
	object->kind = has_ranges ? TASK_WALK_RECEIVER : TASK_SUM_RECEIVER;
	object->part.len = object->number = 0;
	if (has_ranges)
		turn_walk(t, object, fetch);
	else
		turn_sum(t, object);
}

static void visit(struct turn *t, struct task *task)
{
	if (task->kind < TASK_WALK_RECEIVER)
		task_put(t->out, task->kind, task, task->number);
	else if (task->kind == TASK_WALK_RECEIVER)
		turn_walk(t, task, probe);
	else if (task->kind == TASK_SUM_RECEIVER)
		turn_sum(t, task);
	else if (task->kind == TASK_SPLIT || unit_must_split(t, task))
		split(t, task);
	else
		fetch(t, task);
}

static enum refusal put_tasks(struct replica *r, struct comparison *c, struct buf *query)
{
	struct buf deferred = { 0 };
	struct turn t = { r, c->partition, query, &deferred,
			  .work_max = WORK_PIECES * r->config.piece_bytes };
	const bool was_ending = c->is_ending;
	if (c->tasks.len == 0) {
		buf_append(&c->tasks, c->postponed.data, c->postponed.len);
		buf_free(&c->postponed);
		c->is_ending = true;
	}
	wire_put_u8(query, c->is_ending);
	const size_t empty = query->len;
	t.out_max = empty + r->config.piece_bytes;
	turn_run(&t, slice_of_buf(&c->tasks), visit);
	buf_free(&c->tasks);
	c->tasks = deferred;
	if (was_ending && query->len == empty && deferred.len == 0 && c->postponed.len == 0)
		c->stage = c->is_spooled ? DIFF_SPOOLED : DIFF_HELD;
	return query->len > DIFF_QUERY_BYTES_MAX ? REFUSAL_TOO_LARGE : t.refusal;
}

/* Returns false if there is no spool for the source's copy. */
static bool prefer_whole(struct comparison *c)
{
	c->needs_whole = c->may_spool;
	return c->needs_whole;
}

/* The name of a set's member can be too long for a query. Before it takes the source's copy
 * instead, the receiver asks for the size, by an ending query without tasks. */
static enum refusal make_query(struct replica *r, struct comparison *c, struct buf *query)
{
	wire_put_vector(query, &c->theirs);
	wire_put_vector(query, &c->ours);
	const size_t head = query->len;
	const enum refusal refusal = c->needs_whole ? REFUSAL_TOO_LARGE : put_tasks(r, c, query);
	if (refusal != REFUSAL_TOO_LARGE || !prefer_whole(c))
		return refusal;
	query->len = head;
	wire_put_u8(query, true);
	buf_free(&c->diff);
	c->stage = DIFF_COMPARING;
	return REFUSAL_NONE;
}

/* ---- answers ---- */

/* The states of an answer are merged in a transaction that is rolled back. That validates them, and
 * shows which have an effect, and how much memory they need. */
struct trial {
	struct effect_sink sink;
	bool has_effect, is_complete;
	struct comparison *c;
	struct wire answer;
	struct buf tasks;
};

static void note_effect(struct effect_sink *sink, const struct effect *e)
{
	(void)e;
	((struct trial *)(void *)sink)->has_effect = true;
}

static bool take_untried(struct turn *t, struct comparison *c, const struct task *task)
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, task, &k);
	struct wire state = wire_of(task->state);
	const int64_t growth =
		unit_windows(task)->growth(&o, &state, &(struct sides){ &c->ours, &c->theirs });
	task_put(&c->diff, task->kind, task, task->number);
	if (task->kind == TASK_CHANGE)
		c->changed_bytes += task->state.len;
	else if (unit_is_first_window(task))
		c->growth += growth;
	return !state.is_bad;
}

/* Returns about how much memory the unit takes in that state. */
static uint64_t state_bytes(const struct task *task)
{
	return (task->part.len > 0 ? task->part.len : task->key.len) + task->state.len;
}

/* Returns how much of a state can be new here. A peer that is behind still has the elements that
 * this node has removed, and they do not return. */
static uint64_t unknown_bytes(struct turn *t, const struct comparison *c, const struct task *task)
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, task, &k);
	const struct part_type *parts = object_methods(&o)->parts;
	if (task->part.len == 0 || parts->known_bytes == NULL)
		return state_bytes(task);
	return state_bytes(task) - parts->known_bytes(&o, task->part, task->state, &c->ours);
}

/* There is no memory to try a large element beside the data that the diff removes. The merge
 * validates it. */
static void take_oversized(struct turn *t, struct comparison *c, const struct task *task)
{
	const uint64_t before = unit_bytes(t, task);
	const uint64_t after = MIN(state_bytes(task), before + unknown_bytes(t, c, task));
	task_put(&c->diff, task->kind, task, task->number);
	if (task->kind == TASK_STATE) {
		c->growth += (int64_t)after - (int64_t)before;
		c->voidable_bytes += MAX(after, before);
	} else {
		c->changed_bytes += after;
	}
	/* A merge stores an object before it frees the old one, whereas a copy drops all first. */
	if (before > unit_whole_bytes_max(t->r) && task->part.len == 0 &&
	    vector_includes(&c->theirs, &c->ours))
		(void)prefer_whole(c);
}

static bool is_oversized(struct replica *r, const struct task *task)
{
	const uint64_t bytes = state_bytes(task);
	return task->type != UNIT_ANY_TYPE && task->state.len > 0 &&
	       bytes > unit_whole_bytes_max(r) && !memory_allows(r->sh, bytes);
}

static bool try_state(struct turn *t, struct trial *trial, const struct task *task)
{
	struct comparison *c = trial->c;
	const struct sides sides = { &c->ours, &c->theirs };
	if (unit_windows(task) != NULL && unit_windows(task)->growth != NULL)
		return take_untried(t, c, task);
	const bool is_untried = is_oversized(t->r, task);
	if (is_untried && unit_windows(task) == NULL) {
		take_oversized(t, c, task);
		return true;
	}
	/* A change may be undone by a later one, which would seem to free nothing. */
	const bool is_weighed = task->kind == TASK_STATE;
	trial->has_effect = task->kind == TASK_CHANGE || is_untried;
	const uint64_t before = is_weighed ? unit_bytes(t, task) : 0;
	/* A window is tried without those before it, so only its removals can be measured. */
	const uint64_t added = is_weighed && unit_windows(task) != NULL
				       ? unit_windows(task)->added_bytes(wire_of(task->state))
				       : 0;
	if ((added > 0 || is_untried) &&
	    !unit_merge(t->r, c->partition, task, &(struct sides){ &c->theirs, &c->theirs }))
		return false;
	const uint64_t least = added > 0 ? unit_bytes(t, task) + added : 0;
	if (!is_untried && !unit_merge(t->r, c->partition, task, &sides))
		return false;
	if (!trial->has_effect && added == 0)
		return true;
	task_put(&c->diff, task->kind, task, task->number);
	c->cost += before / REMOVAL_DISCOUNT;
	if (is_weighed) {
		const uint64_t tried = unit_bytes(t, task), after = MAX(tried, least);
		c->growth += (int64_t)after - (int64_t)before;
		c->voidable_bytes += MAX(after, before);
	} else {
		c->changed_bytes += task->key.len + task->part.len + task->state.len;
	}
	return true;
}

static bool is_restarted(const struct comparison *c, const struct task *unit)
{
	struct wire in = wire_of(slice_of_buf(&c->restarts));
	for (struct task t; task_next(&in, c->partition, &t);) {
		if (t.number == c->answers && task_has_same_object(&t, unit))
			return true;
	}
	return false;
}

/* The growth includes void states, and the walk of the keys may compare the object once more. Void
 * states also undid writes that can still arrive here, so has_gained() has to look for those. */
static void restart(struct comparison *c, const struct task *object)
{
	if (c->restart_count > RESTARTS_MAX || is_restarted(c, object))
		return;
	task_put(&c->diff, TASK_RESTART, object, c->answers);
	task_put(&c->restarts, TASK_RESTART, object, c->answers);
	vector_copy(&c->first, &c->theirs);
	c->restart_count++;
	c->changed_bytes += c->voidable_bytes + MIN(object->number, BH_ARENA_STRIDE);
	c->voidable_bytes = 0;
}

/* Replaces all tasks about the objects that the last answer has restarted by a split of each. */
static void split_restarted(struct comparison *c)
{
	struct wire restarts = wire_of(slice_of_buf(&c->restarts));
	struct wire tasks = wire_of(slice_of_buf(&c->tasks));
	struct buf kept = { 0 };
	for (struct task t; task_next(&restarts, c->partition, &t);) {
		if (t.number == c->answers)
			task_put(&kept, TASK_SPLIT, &t, 0);
	}
	for (struct task t; task_next(&tasks, c->partition, &t);) {
		if (!is_restarted(c, &t))
			task_put(&kept, t.kind, &t, t.number);
	}
	buf_free(&c->tasks);
	c->tasks = kept;
}

static void postpone(struct comparison *c, const struct task *task)
{
	struct wire in = wire_of(slice_of_buf(&c->postponed));
	for (struct task t; task_next(&in, c->partition, &t);) {
		if (t.kind == task->number && task_has_same_object(&t, task) &&
		    slice_equals(t.part, task->part))
			return;
	}
	task_put(&c->postponed, (enum task_kind)task->number, task, NO_DIGEST);
}

/* Always refuses, for the rollback. */
static enum refusal try_answer(struct replica *r, void *arg)
{
	struct trial *trial = arg;
	struct turn t = { .r = r, .partition = trial->c->partition };
	r->sh->tx.fixed_stamp = tx_stamp(r->sh);
	for (struct task task; task_next(&trial->answer, t.partition, &task);) {
		if (task.kind == TASK_POSTPONE)
			postpone(trial->c, &task);
		else if (task.kind == TASK_RESTART)
			restart(trial->c, &task);
		else if (task.kind < TASK_STATE)
			task_put(&trial->tasks, task.kind, &task, task.number);
		else if (task.kind == TASK_STATE && unit_must_split(&t, &task))
			task_put(&trial->tasks, TASK_SPLIT, &task, 0);
		else
			(void)wire_require(&trial->answer, try_state(&t, trial, &task));
		replica_release(r, 0);
	}
	trial->is_complete = !trial->answer.is_bad;
	return REFUSAL_MALFORMED;
}

static enum refusal sort_tasks(struct replica *r, struct comparison *c, struct wire answer)
{
	struct trial trial = { .sink = { note_effect }, .c = c, .answer = answer };
	struct effect_sink *const sink = r->sh->sink;
	const unsigned restart_count = c->restart_count;
	const uint64_t changes = r->sh->page->changes, rollbacks = r->sh->page->stats.rollbacks;
	const size_t start = c->diff.len, section = wire_begin_section(&c->diff);
	wire_put_vector(&c->diff, &c->theirs);
	wire_put_varint(&c->diff, c->answers);
	const size_t empty = c->diff.len;
	r->sh->sink = &trial.sink;
	const enum refusal refusal = replica_transact(r, try_answer, &trial);
	r->sh->sink = sink;
	r->sh->page->changes = changes;
	r->sh->page->stats.rollbacks = rollbacks;
	wire_end_section(&c->diff, section);
	if (c->diff.len == empty)
		c->diff.len = start;
	c->cost += c->diff.len - start;
	buf_append(&trial.tasks, c->tasks.data, c->tasks.len);
	buf_free(&c->tasks);
	c->tasks = trial.tasks;
	if (c->restart_count > restart_count)
		split_restarted(c);
	return trial.is_complete ? REFUSAL_NONE : refusal;
}

static bool holds_too_much(const struct replica *r)
{
	const uint64_t share = r->sh->node_part_bytes / HELD_SHARE;
	uint64_t cost = 0;
	for (unsigned p = r->first; p < r->end; p++)
		cost += r->comparisons[p] != NULL ? r->comparisons[p]->cost : 0;
	return cost > HELD_PIECES * r->config.piece_bytes || (share != 0 && cost > share);
}

/* Returns the length of the tasks whose names are short enough to be kept in memory. */
static uint64_t short_task_bytes(unsigned partition, const struct buf *tasks)
{
	struct wire in = wire_of(slice_of_buf(tasks));
	uint64_t bytes = tasks->len;
	for (struct task t; task_next(&in, partition, &t);)
		bytes -= t.key.len + t.part.len > SPILL_BYTES_MIN ? t.key.len + t.part.len : 0;
	return bytes;
}

static bool has_too_many_tasks(const struct comparison *c)
{
	return c->tasks.len + c->postponed.len > TASKS_BYTES_MAX &&
	       short_task_bytes(c->partition, &c->tasks) +
			       short_task_bytes(c->partition, &c->postponed) >
		       TASKS_BYTES_MAX;
}

/* REFUSAL_GAP: writes outrun the comparison. This also limits the spool, to the states that differ
 * and their repetitions. */
static enum refusal check_limits(const struct replica *r, const struct comparison *c)
{
	const uint64_t most = DIFF_MEMORIES * r->sh->node_part_bytes * r->config.shards;
	if (has_too_many_tasks(c) || c->restart_count > RESTARTS_MAX ||
	    (most != 0 && MAX(c->changed_bytes, c->copy.offset) > most))
		return REFUSAL_GAP;
	return most != 0 && as_stored(r, c, c->growth) > (int64_t)(most + c->changed_bytes)
		       ? REFUSAL_MEMORY
		       : REFUSAL_NONE;
}

/* An element is too large for a diff, or the copy is wanted anyway. The states so far are void. */
static enum refusal begin_whole(const struct replica *r, struct comparison *c, struct wire answer)
{
	if (!wire_vector(&answer, &c->theirs))
		return REFUSAL_MALFORMED;
	c->growth = (int64_t)(wire_varint(&answer) - size_estimate(r, c->partition));
	c->changed_bytes = 0;
	c->is_whole = c->is_spooled = true;
	c->stage = DIFF_COPYING;
	buf_free(&c->diff);
	if (!is_valid(r, c))
		return REFUSAL_TOO_LARGE;
	return compare_has_room(r, c, c->growth) ? REFUSAL_NONE : REFUSAL_MEMORY;
}

static enum refusal take_answer(struct replica *r, struct comparison *c, struct wire answer)
{
	const struct vector *ours = replicated_vector(r->sh, c->partition);
	enum refusal refusal = wire_u8(&answer);
	/* Only the second answer tells the size. */
	if (refusal == REFUSAL_TOO_LARGE
		    ? c->may_spool
		    : refusal == REFUSAL_NONE && c->needs_whole && c->answers > 0)
		return begin_whole(r, c, answer);
	if (refusal != REFUSAL_NONE)
		return refusal < REFUSAL__COUNT ? refusal : REFUSAL_MALFORMED;
	if (!wire_vector(&answer, &c->theirs))
		return REFUSAL_MALFORMED;
	c->their_bytes = wire_varint(&answer);
	if (c->answers == 0)
		vector_copy(&c->first, &c->theirs);
	else if (has_gained(r, c) && !written_list(r, c->partition, &c->ours, ours, &c->tasks))
		return REFUSAL_GAP;
	c->answers++;
	vector_copy(&c->ours, ours);
	refusal = merge_check_vector(r, c->partition, &c->theirs);
	if (refusal == REFUSAL_NONE)
		refusal = sort_tasks(r, c, answer);
	if (refusal != REFUSAL_NONE)
		return refusal;
	c->is_spooled |= c->cost > 0 && holds_too_much(r);
	if (c->is_spooled && !c->may_spool)
		return REFUSAL_TOO_LARGE;
	return check_limits(r, c);
}

/* ---- requests ---- */

static void begin(struct replica *r, unsigned partition, uint64_t attempt, struct wire *in)
{
	const struct task keys = { .type = UNIT_ANY_TYPE };
	compare_cancel(r, partition);
	struct comparison *c = r->comparisons[partition] = mem_calloc(1, sizeof(*c));
	c->partition = partition;
	c->attempt = attempt;
	const unsigned way = wire_u8(in);
	c->may_spool = way != 0;
	c->needs_whole = way == DIFF_OF_COPY || replica_is_plain(r, partition);
	c->replaces = way == DIFF_OF_COPY && drop_has_permit(r, partition);
	tx_begin(r->sh);
	c->id = tx_stamp(r->sh);
	tx_commit(r->sh);
	if (c->replaces)
		return;
	task_put(&c->tasks, TASK_WALK_RECEIVER, &keys, 0);
	task_put(&c->tasks, TASK_WALK_SOURCE, &keys, 0);
}

static void put_progress(struct comparison *c, struct slice query, struct buf *out)
{
	wire_put_u8(out, c->stage);
	wire_put_u64(out, c->id);
	wire_put_bytes(out, c->is_spooled ? slice_of_buf(&c->diff) : (struct slice){ 0 });
	if (c->is_spooled) {
		buf_free(&c->diff);
		c->cost = 0;
	}
	if (c->stage == DIFF_COMPARING) {
		wire_put_u8(out, c->partition);
		wire_put_varint(out, c->attempt);
		buf_append(out, query.ptr, query.len);
	} else if (c->stage == DIFF_COPYING) {
		wire_put_u64(out, c->copy.id);
		wire_put_varint(out, c->copy.offset);
	} else if (c->stage == DIFF_HELD) {
		wire_put_u8(out, c->partition);
		wire_put_vector(out, &c->theirs);
		wire_put_u64(out, c->id);
	}
}

/* A refusal ends the comparison. */
static void put_status(struct replica *r, unsigned partition, uint64_t attempt,
		       enum refusal refusal, struct slice query, struct buf *out)
{
	const size_t section = worker_message_begin(out, WORKER_DIFF_STATUS);
	wire_put_u8(out, partition);
	wire_put_varint(out, attempt);
	wire_put_u8(out, refusal);
	if (refusal == REFUSAL_NONE) {
		r->comparisons[partition]->used_ms = r->sh->now_ms;
		put_progress(r->comparisons[partition], query, out);
	} else {
		compare_cancel(r, partition);
	}
	wire_end_section(out, section);
}

void compare_serve(struct replica *r, enum worker_message type, struct wire *in, struct buf *out)
{
	const unsigned partition = wire_u8(in);
	const uint64_t attempt = wire_varint(in);
	struct buf query = { 0 };
	if (!wire_require(in, replica_owns(r, partition)))
		return;
	if (type == WORKER_DIFF_BEGIN)
		begin(r, partition, attempt, in);
	struct comparison *c = r->comparisons[partition];
	enum refusal refusal = REFUSAL_NONE;
	if (c == NULL || c->attempt != attempt ||
	    (type == WORKER_DIFF_STEP && c->stage != DIFF_COMPARING) ||
	    (replica_is_plain(r, partition) && !c->needs_whole))
		refusal = REFUSAL_GAP;
	else if (type == WORKER_DIFF_STEP && (refusal = take_answer(r, c, *in)) == REFUSAL_NONE &&
		 !c->is_whole)
		refusal = make_query(r, c, &query);
	put_status(r, partition, attempt, refusal, slice_of_buf(&query), out);
	buf_free(&query);
}

bool compare_serve_piece(struct replica *r, struct wire *in, struct buf *out)
{
	struct wire fields = *in;
	struct piece piece;
	struct comparison *c =
		piece_decode(&fields, &piece) ? r->comparisons[piece.partition] : NULL;
	if (c == NULL || c->attempt != piece.attempt || c->stage != DIFF_COPYING)
		return false;
	*in = fields;
	enum refusal refusal = whole_take_piece(r, c, &piece);
	if (refusal == REFUSAL_NONE)
		refusal = check_limits(r, c);
	put_status(r, c->partition, c->attempt, refusal, (struct slice){ 0 }, out);
	return true;
}
