/* Reads, lists and merges the units of a partition, for both sides of a comparison.
 *
 * Invariant: two units have the same digest only if merging one into the other changes nothing.
 */
#include "diff/unit.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/store/notify.h"
#include "bulkhead/store/value.h"
#include "crdt-local.h"
#include "merge/merge.h"
#include "object/size.h"

enum {
	TASK_WORK = 512, /* a look-up costs as much as copying so many bytes */
	UNIT_OVERHEAD = 48,
	SAMPLES = 8,
	SUM_DISCOUNT = 8, /* of the work for a member, since the sums travel with each turn */
	BUCKET_MEMBERS = 64,
	SUMS_SHARE = 4, /* of a piece */
	/* A state is in several buffers on its way, so it may take 1/n of node-memory. */
	WHOLE_SHARE = 32,
	WHOLE_BYTES_MAX = 32 << 20,
};

/* ---- tasks ---- */

void task_put(struct buf *out, enum task_kind kind, const struct task *unit, uint64_t number)
{
	wire_put_u8(out, kind);
	wire_put_u8(out, unit->db);
	wire_put_u8(out, unit->type);
	wire_put_bytes(out, unit->key);
	wire_put_bytes(out, unit->part);
	wire_put_varint(out, number);
	wire_put_bytes(out, kind >= TASK_STATE ? unit->state : (struct slice){ 0 });
}

static bool is_walk(const struct task *t)
{
	return t->kind == TASK_WALK_SOURCE || t->kind == TASK_WALK_RECEIVER;
}

static bool is_sum(const struct task *t)
{
	return t->kind == TASK_SUM_SOURCE || t->kind == TASK_SUM_RECEIVER;
}

static bool is_valid(const struct task *t)
{
	if (is_sum(t))
		return t->db < BH_MEMBER_DBS && t->type < TYPE__COUNT &&
		       object_types[t->type]->collection != NULL && t->part.len > 0 &&
		       t->part.len % (8 * sizeof(uint64_t)) == 0;
	if (t->kind >= TASK__COUNT || t->db >= BH_MEMBER_DBS)
		return false;
	if (t->kind == TASK_POSTPONE && t->number != TASK_FETCH && t->number != TASK_RESEND)
		return false;
	if (t->kind == TASK_RESTART && (t->type == UNIT_ANY_TYPE || t->part.len > 0))
		return false;
	if (t->type == UNIT_ANY_TYPE && t->number >> DICT_CURSOR_BITS != 0)
		return false;
	if (t->type == UNIT_ANY_TYPE)
		return t->part.len == 0 && t->kind != TASK_PROBE && t->kind != TASK_OFFER &&
		       t->kind != TASK_SPLIT;
	if (t->type >= TYPE__COUNT)
		return false;
	if (t->kind == TASK_SPLIT || t->kind == TASK_RESTART || is_walk(t))
		return object_types[t->type]->parts != NULL;
	return t->part.len == 0 || object_types[t->type]->parts != NULL ||
	       object_types[t->type]->windows != NULL;
}

bool task_next(struct wire *in, unsigned partition, struct task *ret)
{
	struct key k = { 0 };
	if (in->left == 0)
		return false;
	ret->kind = wire_u8(in);
	ret->db = wire_u8(in);
	ret->type = wire_u8(in);
	if (is_walk(ret) && ret->type == UNIT_ANY_TYPE)
		(void)wire_bytes(in);
	else
		(void)key_decode(in, partition, &k);
	ret->key = (struct slice){ k.ptr, k.len };
	ret->part = wire_bytes(in);
	ret->number = wire_varint(in);
	ret->state = wire_bytes(in);
	return wire_require(in, is_valid(ret));
}

bool task_has_same_object(const struct task *a, const struct task *b)
{
	return a->db == b->db && a->type == b->type && slice_equals(a->key, b->key);
}

/* ---- windows: PART_WINDOW u8 | from varint | to varint | within ---- */

void window_put(struct buf *name, struct value_window w)
{
	wire_put_u8(name, PART_WINDOW);
	wire_put_varint(name, w.from);
	wire_put_varint(name, w.to);
}

static struct value_window window_of(const struct task *unit, struct buf *within)
{
	struct wire in = wire_of(unit->part);
	struct value_window w = WINDOW_ALL;
	if (wire_u8(&in) == PART_WINDOW) {
		w.from = wire_varint(&in);
		w.to = wire_varint(&in);
		if (within != NULL)
			buf_append(within, in.at, in.left);
	}
	return w;
}

const struct window_type *unit_windows(const struct task *unit)
{
	return unit->part.len > 0 ? object_types[unit->type]->windows : NULL;
}

bool unit_is_first_window(const struct task *unit)
{
	return window_of(unit, NULL).from == 0 && window_of(unit, NULL).to == UINT64_MAX;
}

/* ---- turns ---- */

bool turn_is_over(const struct turn *t)
{
	return t->refusal != REFUSAL_NONE || t->work >= t->work_max || t->out->len >= t->out_max;
}

static void visit_one(struct turn *t, struct task task, void (*visit)(struct turn *, struct task *))
{
	const unsigned mark = replica_mark(t->r);
	visit(t, &task);
	t->work += TASK_WORK;
	replica_release(t->r, mark);
}

void turn_run(struct turn *t, struct slice tasks, void (*visit)(struct turn *, struct task *))
{
	struct wire in = wire_of(tasks);
	for (struct task task; !turn_is_over(t) && task_next(&in, t->partition, &task);)
		visit_one(t, task, visit);
	if (in.is_bad)
		t->refusal = REFUSAL_MALFORMED;
	buf_append(t->deferred, in.at, in.left);
}

/* The next two visit one bucket, and return false after the last. */
static bool walk_keys(struct turn *t, struct task *walk, struct buf *names,
		      void (*visit)(struct turn *, struct task *))
{
	struct task unit = { .db = walk->db };
	walk->number = key_scan_both(t->r->sh, walk->db, t->partition, walk->number, names);
	for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0;) {
		unit.key = wire_bytes(&in);
		const struct key k = key_in_partition(t->partition, unit.key);
		for (unsigned left = key_types(t->r->sh, unit.db, &k); left != 0;
		     left &= left - 1) {
			unit.type = (unsigned)__builtin_ctz(left);
			visit_one(t, unit, visit);
		}
	}
	return walk->number != 0 || ++walk->db < BH_MEMBER_DBS;
}

static uint64_t hash_of(struct slice part)
{
	return hash_xxh3(part.ptr, part.len);
}

static bool is_selected(const struct task *walk, struct slice part)
{
	const uint64_t bucket = walk->part.len > 0 ? hash_of(part) % (8 * walk->part.len) : 0;
	return walk->part.len == 0 || (walk->part.ptr[bucket / 8] >> bucket % 8 & 1);
}

static bool walk_parts(struct turn *t, struct task *walk, struct buf *names,
		       void (*visit)(struct turn *, struct task *))
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, walk, &k);
	struct task unit = *walk;
	walk->number = object_methods(&o)->parts->list(&o, walk->number, names);
	for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0;) {
		unit.part = wire_bytes(&in);
		if (is_selected(walk, unit.part))
			visit_one(t, unit, visit);
		else
			t->work += TASK_WORK / SUM_DISCOUNT;
	}
	return walk->number != 0;
}

void turn_walk(struct turn *t, struct task *walk, void (*visit)(struct turn *, struct task *))
{
	struct buf *names = replica_buffer(t->r);
	for (; !turn_is_over(t); t->work += TASK_WORK / 16) {
		buf_clear(names);
		if (!(walk->type == UNIT_ANY_TYPE ? walk_keys : walk_parts)(t, walk, names, visit))
			return;
	}
	task_put(t->deferred, walk->kind, walk, walk->number);
}

static void begin_sums(struct turn *t, const struct object *o, struct buf *sums)
{
	const struct entry *data = object_data(o);
	const uint64_t members = data != NULL ? object_methods(o)->collection->count(data) : 0;
	do {
		for (unsigned i = 0; i < 8; i++)
			wire_put_u64(sums, 0);
	} while (sums->len / sizeof(uint64_t) * BUCKET_MEMBERS < members &&
		 sums->len < t->r->config.piece_bytes / SUMS_SHARE);
}

static void begin_walks(struct turn *t, struct task walk, const struct buf *sums)
{
	struct buf *bits = replica_buffer(t->r);
	bool has_difference = false;
	for (struct wire in = wire_of(slice_of_buf(sums)); in.left > 0;) {
		unsigned byte = 0;
		for (unsigned bit = 0; bit < 8; bit++)
			byte |= (unsigned)(wire_u64(&in) != 0) << bit;
		wire_put_u8(bits, byte);
		has_difference |= byte != 0;
	}
	walk.part = slice_of_buf(bits);
	if (!has_difference)
		return;
	task_put(t->out, TASK_WALK_RECEIVER, &walk, 0);
	task_put(t->out, TASK_WALK_SOURCE, &walk, 0);
}

/* A member that a scan misses or repeats on one side only makes its bucket differ. */
void turn_sum(struct turn *t, struct task *sum)
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, sum, &k);
	struct buf *sums = replica_buffer(t->r), *names = replica_buffer(t->r);
	const unsigned mark = replica_mark(t->r);
	struct task unit = *sum;
	struct unit_dump d;
	if (sum->part.len == 0)
		begin_sums(t, &o, sums);
	buf_append(sums, sum->part.ptr, sum->part.len);
	sum->part = slice_of_buf(sums);
	do {
		buf_clear(names);
		sum->number = object_methods(&o)->parts->list(&o, sum->number, names);
		for (struct wire in = wire_of(slice_of_buf(names)); in.left > 0;) {
			unit.part = wire_bytes(&in);
			const uint64_t hash = hash_of(unit.part);
			const uint64_t term = digest_mix(hash, unit_digest(t, &unit, &d));
			((uint64_t *)(void *)sums->data)[hash % (sums->len / sizeof(term))] +=
				sum->kind == TASK_SUM_RECEIVER ? term : -term;
			t->work += TASK_WORK / SUM_DISCOUNT;
			replica_release(t->r, mark);
		}
		t->work++;
	} while (sum->number != 0 && !turn_is_over(t));
	if (sum->number != 0)
		task_put(t->deferred, sum->kind, sum, sum->number);
	else if (sum->kind == TASK_SUM_RECEIVER)
		task_put(t->out, TASK_SUM_SOURCE, sum, 0);
	else
		begin_walks(t, *sum, sums);
}

/* ---- units ---- */

struct object unit_object(struct replica *r, unsigned partition, const struct task *unit,
			  struct key *key)
{
	*key = key_in_partition(partition, unit->key);
	return key_locate(r, unit->db, key, unit->type);
}

/* Folded metadata weighs next to nothing. */
static const struct entry *unfolded_meta(const struct object *o)
{
	return keyspace_find(o->sh, o->meta_db, o->key);
}

static bool is_large(const struct object *o)
{
	return size_is_large_value(o->r, object_data(o)) ||
	       size_is_large_value(o->r, unfolded_meta(o));
}

static uint64_t entry_weight(const struct object *o, const struct entry *e)
{
	return e != NULL ? UNIT_OVERHEAD + o->key->len + value_bytes(o->sh, e, SAMPLES) : 0;
}

static uint64_t object_bytes(const struct object *o)
{
	return entry_weight(o, object_data(o)) + entry_weight(o, unfolded_meta(o));
}

bool unit_is_of_large_value(const struct turn *t, const struct task *unit)
{
	struct key k;
	if (unit->type == UNIT_ANY_TYPE)
		return false;
	const struct object o = unit_object(t->r, t->partition, unit, &k);
	return is_large(&o);
}

bool unit_must_split(const struct turn *t, const struct task *unit)
{
	return unit->part.len == 0 && unit_is_of_large_value(t, unit) &&
	       object_types[unit->type]->parts != NULL;
}

static bool object_exists(const struct object *o)
{
	return object_data(o) != NULL || object_has_meta(o);
}

bool unit_exists(struct turn *t, const struct task *unit)
{
	struct key k;
	const struct object o = unit_object(t->r, t->partition, unit, &k);
	return unit->part.len > 0 ? unit_dump(t, unit).state.len > 0 : object_exists(&o);
}

uint64_t unit_whole_bytes_max(const struct replica *r)
{
	const uint64_t share = r->sh->node_part_bytes * r->config.shards / WHOLE_SHARE;
	return share != 0 && share < WHOLE_BYTES_MAX ? share : WHOLE_BYTES_MAX;
}

bool unit_fits_in_message(const struct turn *t, const struct task *unit)
{
	struct key k;
	const struct object o = unit_object(t->r, t->partition, unit, &k);
	return unit->part.len > 0 || !is_large(&o) ||
	       object_bytes(&o) <= unit_whole_bytes_max(t->r);
}

static struct unit_dump dump_window(struct turn *t, struct object *o, const struct task *unit)
{
	const struct window_type *windows = object_methods(o)->windows;
	const struct part_dump d = part_dump_make(t->r);
	struct buf *within = replica_buffer(t->r);
	struct value_window w = window_of(unit, within);
	window_put(d.taken, w);
	if (t->receiver == NULL || windows == NULL ||
	    !windows->dump(o, t->receiver, &w, within, unit_whole_bytes_max(t->r), d.state))
		t->refusal = REFUSAL_TOO_LARGE;
	if (t->refusal == REFUSAL_NONE && w.from < w.to) {
		window_put(d.rest, w);
		buf_append(d.rest, within->data, within->len);
	}
	t->work += d.state->len;
	return (struct unit_dump){ slice_of_buf(d.taken), slice_of_buf(d.state),
				   slice_of_buf(d.rest) };
}

struct unit_dump unit_dump(struct turn *t, const struct task *unit)
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, unit, &k);
	if (unit_windows(unit) != NULL || !unit_fits_in_message(t, unit))
		return dump_window(t, &o, unit);
	const struct part_dump d = part_dump_make(t->r);
	if (unit->part.len > 0) {
		if (!object_methods(&o)->parts->dump(&o, unit->part, &d))
			t->refusal = REFUSAL_MALFORMED;
	} else if (object_exists(&o)) {
		object_methods(&o)->dump(&o, d.state);
	}
	t->work += d.state->len;
	return (struct unit_dump){ d.rest->len > 0 ? slice_of_buf(d.taken) : unit->part,
				   slice_of_buf(d.state), slice_of_buf(d.rest) };
}

/* The audit's digest needs no copy, and does not depend on the order of a hash table. */
static uint64_t digest_in_place(struct turn *t, struct object *o)
{
	struct buf *history = replica_buffer(t->r);
	const unsigned mark = replica_mark(t->r);
	struct digest d = { 0 };
	while (!object_methods(o)->digest(o, &d))
		replica_release(t->r, mark);
	if (object_methods(o)->dump_history != NULL)
		object_methods(o)->dump_history(o, history);
	t->work += d.bytes;
	return digest_bytes(&d, d.sum, slice_of_buf(history));
}

uint64_t unit_digest(struct turn *t, const struct task *unit, struct unit_dump *ret)
{
	struct key k;
	struct object o = unit_object(t->r, t->partition, unit, &k);
	if (unit->part.len == 0 && object_exists(&o) &&
	    (object_methods(&o)->collection != NULL || is_large(&o))) {
		*ret = (struct unit_dump){ 0 };
		return digest_in_place(t, &o) | 1;
	}
	*ret = unit_dump(t, unit);
	return hash_xxh3(ret->state.ptr, ret->state.len) | 1;
}

bool unit_advance(struct turn *t, struct task *unit, struct slice rest, struct buf *name,
		  unsigned mark)
{
	buf_clear(name);
	buf_append(name, rest.ptr, rest.len);
	unit->part = slice_of_buf(name);
	replica_release(t->r, mark);
	return rest.len > 0;
}

uint64_t unit_bytes(struct turn *t, const struct task *unit)
{
	struct key k;
	if (unit->type == UNIT_ANY_TYPE)
		return 0;
	const struct object o = unit_object(t->r, t->partition, unit, &k);
	if (unit->part.len == 0 || unit_windows(unit) != NULL)
		return object_bytes(&o);
	struct buf *part = replica_buffer(t->r);
	const unsigned mark = replica_mark(t->r);
	uint64_t bytes = 0;
	for (struct task rest = *unit; rest.part.len > 0;) {
		const struct unit_dump d = unit_dump(t, &rest);
		bytes += d.state.len;
		(void)unit_advance(t, &rest, d.rest, part, mark);
	}
	const uint64_t name_bytes = object_methods(&o)->parts->has_ranges ? 0 : unit->part.len;
	return bytes > 0 ? UNIT_OVERHEAD + name_bytes + bytes : 0;
}

static bool merge_object(struct object o, const struct task *unit, const struct sides *sides)
{
	const struct object_type *type = object_methods(&o);
	struct wire state = wire_of(unit->state);
	if (unit_windows(unit) != NULL)
		return type->windows->merge(&o, &state, sides);
	if (unit->part.len > 0 || (type->parts != NULL && is_large(&o)))
		return type->parts->merge(&o, unit->part, unit->state, sides);
	return type->merge(&o, &state, sides);
}

bool unit_merge(struct replica *r, unsigned partition, const struct task *unit,
		const struct sides *sides)
{
	const unsigned mark = replica_mark(r);
	const size_t events = notify_mark(r->sh);
	const struct key k = key_in_partition(partition, unit->key);
	unsigned types = unit->type != UNIT_ANY_TYPE
				 ? 1u << unit->type
				 : key_types(r->sh, unit->db, &k) & ~(unsigned)unit->number;
	for (; types != 0; types &= types - 1) {
		const unsigned type = (unsigned)__builtin_ctz(types);
		if (!merge_object(key_locate(r, unit->db, &k, type), unit, sides))
			return false;
	}
	key_settle(r, unit->db, &k);
	notify_drop(r->sh, events);
	replica_release(r, mark);
	return true;
}
