/* Hashes, sets and sorted sets; the formats are in collection.c.
 *
 * Invariant: an element is in the data exactly while its cell exists.
 */
#include "crdt-local.h"

#include <math.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/dots.h"
#include "bulkhead/store/scripts.h"
#include "bulkhead/store/unchanged.h"
#include "cell/cell.h"
#include "cell/cell-local.h"
#include "types/hash/store/mutate_hash.h"

/* One element with its cell. All bytes are private copies or the caller's. */
struct slot {
	struct slice member;
	struct cell cell;
	bool has_meta;
	/* the data */
	bool exists;
	uint64_t dot, expire_ms;
	struct slice value;
};

/* ---- the data ---- */

static const struct collection_type *elements_of(const struct object *o)
{
	return object_methods(o)->collection;
}

static bool holds(const struct object *o, enum cell_content content)
{
	return object_methods(o)->content == content;
}

static bool has_ttls(const struct object *o)
{
	return elements_of(o)->expire_max != 0;
}

static struct slice value_of(const struct object *o, const uint8_t *value, uint64_t len,
			     const double *score)
{
	if (holds(o, CELL_SCORE))
		return (struct slice){ (const uint8_t *)score, sizeof(*score) };
	return holds(o, CELL_BYTES) ? (struct slice){ value, len } : (struct slice){ 0 };
}

static void read_element(const struct collection_type *type, const struct entry *e,
			 uint64_t value_max, struct buf *value, struct slot *s)
{
	s->dot = element_dot(e, s->member.ptr, s->member.len);
	s->exists = s->dot != 0;
	if (!s->exists)
		return;
	if (type->read != NULL)
		s->expire_ms = type->read(e, s->member, value_max, value);
	s->value = slice_of_buf(value);
}

void collection_read_prior(const struct replica *r, const struct entry *e, struct slice member,
			   struct prior *ret)
{
	struct slot s = { .member = member };
	if (member.ptr == NULL)
		return;
	read_element(r->types[entry_type(e)]->collection, e, NUM_LD_MAX, &ret->value, &s);
	ret->exists = s.exists;
	ret->dot = s.dot;
	ret->expire_ms = s.expire_ms;
}

static void put_element(const struct object *o, struct slice member, struct slice value,
			uint64_t expire_ms, uint64_t dot)
{
	uint64_t stamp = o->sh->tx.fixed_stamp;
	o->sh->tx.fixed_stamp = dot;
	elements_of(o)->put(o, member, value, expire_ms);
	o->sh->tx.fixed_stamp = stamp;
}

/* The resets that precede a key's expiry or eviction have no event, but may empty the key. */
static bool ends_key(const struct object *o)
{
	if (o->event != NULL || o->reason == REMOVE_DELETED || holds(o, CELL_NOTHING))
		return false;
	const struct entry *e = object_data(o);
	return elements_of(o)->count(e) == 1;
}

static void remove_element(const struct object *o, struct slice member)
{
	if (ends_key(o))
		object_drop(o, o->data_db, o->key);
	else
		elements_of(o)->remove(o, member);
}

static void copy_element(const struct element *el, void *arg)
{
	static struct expansion room;
	const struct object *o = arg;
	put_element(o, (struct slice){ el->member, el->member_len },
		    value_of(o, element_value(el, &room), el->value_len, &el->score), el->expire_ms,
		    el->dot);
}

void collection_copy(struct object *o, const struct entry *from)
{
	elements_each(from, copy_element, o);
}

struct restamping {
	const struct object *o;
	struct buf *elements;
};

static void note_element(const struct element *el, void *arg)
{
	const struct restamping *r = arg;
	wire_put_bytes(r->elements, (struct slice){ el->member, el->member_len });
	wire_put_bytes(r->elements,
		       value_of(r->o, element_value(el, NULL), el->value_len, &el->score));
	wire_put_varint(r->elements, el->expire_ms);
}

bool collection_convert(struct object *o, struct conversion *c)
{
	struct restamping r = { o, replica_buffer(o->r) };
	do
		c->cursor = elements_scan(object_data(o), c->cursor, note_element, &r);
	while (c->cursor != 0 && r.elements->len < o->r->config.piece_bytes);
	for (struct wire in = wire_of(slice_of_buf(r.elements)); in.left > 0;) {
		const struct slice member = wire_bytes(&in), value = wire_bytes(&in);
		put_element(o, member, value, wire_varint(&in), o->sh->tx.fixed_stamp);
	}
	return c->cursor == 0;
}

/* ---- cells ---- */

/* Completes a slot whose data is filled in. */
static void load_cell(const struct object *o, const struct entry *meta, struct slot *s)
{
	struct hash_item field;
	s->cell = cell_make(o->r);
	s->has_meta =
		meta != NULL && hash_find(meta, HASH_EVERY, s->member.ptr, s->member.len, &field);
	if (s->has_meta) {
		struct buf *copy = replica_buffer(o->r);
		buf_append(copy, field.value, field.value_len);
		BH_ASSERT(cell_decode(&s->cell, 0, slice_of_buf(copy)));
		struct item *sole = cell_sole_value(&s->cell);
		if (sole != NULL)
			sole->value = s->value;
	} else if (s->exists) {
		cell_put(&s->cell,
			 &(struct item){ .kind = ITEM_VALUE, .dot = s->dot, .value = s->value });
		if (has_ttls(o))
			cell_put(&s->cell, &(struct item){ .kind = ITEM_TTL,
							   .dot = s->dot,
							   .expire_ms = s->expire_ms });
	}
}

static struct slot load(const struct object *o, struct slice member)
{
	struct slot s = { .member = member };
	const struct entry *data = object_data(o);
	if (data != NULL)
		read_element(elements_of(o), data, UINT64_MAX, replica_buffer(o->r), &s);
	load_cell(o, object_meta(o), &s);
	return s;
}

static bool is_implicit(const struct object *o, const struct slot *s)
{
	return cell_is_single_write(&s->cell, has_ttls(o));
}

static void store_meta(const struct object *o, const struct slot *s)
{
	if (s->cell.count > 0 && !is_implicit(o, s)) {
		struct buf *bytes = replica_buffer(o->r);
		cell_encode(&s->cell, 0, cell_sole_value(&s->cell) == NULL, bytes);
		(void)mut_hash_set(o->sh, o->meta_db, o->key, object_meta(o), s->member.ptr,
				   s->member.len, bytes->data, bytes->len, 0, NULL);
	} else if (s->has_meta) {
		(void)mut_hash_remove(o->sh, o->meta_db, o->key, object_meta(o), s->member.ptr,
				      s->member.len, REMOVE_DELETED);
	}
}

/* The key takes the element's dot as its stamp, which must not remove it from an index. */
static void merge_element(const struct object *o, struct slice member, struct slice value,
			  uint64_t expire_ms, uint64_t dot)
{
	const struct entry *old = scripts_of(o->sh)->index_count > 0 ? object_data(o) : NULL;
	const uint64_t stamp = old != NULL ? old->stamp : 0;
	put_element(o, member, value, expire_ms, dot);
	if (dot < stamp)
		(void)mut_unchanged_renew(o->sh, o->data_db, o->key, object_data(o), stamp);
}

/* Stores the cell after a merge. Returns true if clients see a difference. */
static bool store(const struct object *o, const struct slot *s, unsigned outcome)
{
	conflict_note_cell(o, &s->cell, outcome);
	if (!(outcome & CHANGED_ANYTHING))
		return false;
	store_meta(o, s);
	if (!cell_exists(&s->cell)) {
		if (s->exists)
			remove_element(o, s->member);
		return s->exists;
	}
	struct slice value = counter_value(o, &s->cell);
	uint64_t expire_ms = cell_expiry(&s->cell);
	bool differs = !s->exists || expire_ms != s->expire_ms || !slice_equals(value, s->value);
	if (is_implicit(o, s) && (differs || s->dot != s->cell.items->dot))
		merge_element(o, s->member, value, expire_ms, s->cell.items->dot);
	else if (differs)
		put_element(o, s->member, value, expire_ms, o->sh->tx.fixed_stamp);
	return differs;
}

static bool is_score(struct slice value)
{
	double score = NAN;
	if (value.len == sizeof(score))
		memcpy(&score, value.ptr, sizeof(score));
	return !isnan(score);
}

/* Returns true if a peer's items can belong to an element of this type. */
static bool is_valid(const struct object *o, struct slice member, const struct cell *c)
{
	CELL_EACH (item, c) {
		bool has_value = item->kind == ITEM_VALUE || item->value.len > 0;
		uint64_t expire_ms =
			item->kind == ITEM_TTL ? item->expire_ms : item->seen_expire_ms;
		if ((item->kind == ITEM_TTL || expire_ms != 0) &&
		    (!has_ttls(o) || expire_ms > elements_of(o)->expire_max))
			return false;
		if (holds(o, CELL_NOTHING) && (item->kind != ITEM_VALUE || item->value.len > 0))
			return false;
		if (holds(o, CELL_SCORE) && has_value && !is_score(item->value))
			return false;
	}
	return member.len <= EFFECT_BYTES_MAX;
}

/* ---- all cells of an object ---- */

struct visit {
	const struct object *o;
	const struct entry *data, *meta;
	void (*fn)(const struct object *o, struct slot *s, void *arg);
	void *arg;
};

static void visit_slot(const struct visit *v, struct slot *s)
{
	unsigned mark = replica_mark(v->o->r);
	load_cell(v->o, v->meta, s);
	v->fn(v->o, s, v->arg);
	replica_release(v->o->r, mark);
}

static void visit_element(const struct element *el, void *arg)
{
	static struct expansion room;
	const struct visit *v = arg;
	struct slot s = { .member = { el->member, el->member_len },
			  .exists = true,
			  .dot = el->dot,
			  .expire_ms = el->expire_ms,
			  .value = value_of(v->o, element_value(el, &room), el->value_len,
					    &el->score) };
	visit_slot(v, &s);
}

static void visit_field(const struct hash_item *field, void *arg)
{
	const struct visit *v = arg;
	struct slot s = { .member = { field->field, field->field_len } };
	if (v->data == NULL || element_dot(v->data, field->field, field->field_len) == 0)
		visit_slot(v, &s);
}

/* The function must not change the object. */
static void visit_all(const struct object *o,
		      void (*fn)(const struct object *o, struct slot *s, void *arg), void *arg)
{
	struct visit v = { o, object_data(o), object_meta(o), fn, arg };
	if (v.data != NULL)
		elements_each(v.data, visit_element, &v);
	if (v.meta != NULL)
		hash_each(v.meta, HASH_EVERY, visit_field, &v);
}

/* ---- local writes ---- */

static void send_change(const struct object *o, const struct slot *s, const struct change *change,
			enum change_event event)
{
	struct buf *out = object_op_begin(o);
	wire_put_bytes(out, s->member);
	change_encode(change, event, out);
	object_op_end(o);
}

void collection_record(struct object *o, const struct effect *e)
{
	const struct prior *prior = op_prior(o->r);
	const struct item value = { .kind = ITEM_VALUE,
				    .dot = e->stamp,
				    .value = value_of(o, e->value, e->value_len, &e->score) };
	struct slot s = { .member = { e->member, e->member_len } };
	if (prior != NULL) {
		s.exists = prior->exists;
		s.dot = prior->dot;
		s.expire_ms = prior->expire_ms;
		s.value = slice_of_buf(&prior->value);
	}
	load_cell(o, object_meta(o), &s);
	const struct change change = change_record(o, &s.cell, e, &value);
	store_meta(o, &s);
	send_change(o, &s, &change, change_event_of(e));
}

/* Resetting a counter rewrites its cell and logs it with the key's name. Expiry and eviction cannot
 * fail, so one removal may spend only this much on it. */
enum { RESETS_BYTES_MAX = 8 << 20, RESET_OVERHEAD = 32 };

static void copy_field(const struct hash_item *field, void *arg)
{
	struct buf *cells = arg;
	if (cells->len > RESETS_BYTES_MAX)
		return;
	wire_put_bytes(cells, (struct slice){ field->field, field->field_len });
	wire_put_bytes(cells, (struct slice){ field->value, field->value_len });
}

/* Copies the explicit cells. Returns false if they are too many to be reset. */
static bool copy_cells(const struct object *o, struct buf *cells)
{
	const struct entry *meta = object_meta(o);
	uint64_t overhead = hash_count(meta, HASH_EVERY) * (o->key->len + RESET_OVERHEAD);
	if (overhead <= RESETS_BYTES_MAX)
		hash_each(meta, HASH_EVERY, copy_field, cells);
	return overhead + cells->len <= RESETS_BYTES_MAX;
}

/* Only the reset parts of other nodes' counters stay. If they are too many, they are removed as by
 * a flush, and concurrent increments of those parts with them. */
void collection_record_removal(struct object *o)
{
	struct buf *cells = replica_buffer(o->r);
	unsigned mark = replica_mark(o->r);
	if (!holds(o, CELL_NOTHING) && !copy_cells(o, cells)) {
		buf_clear(cells);
		(void)object_op_begin(o);
		object_op_end(o);
	}
	object_drop(o, o->meta_db, o->key);
	for (struct wire in = wire_of(slice_of_buf(cells)); in.left > 0;) {
		struct slot s = { .member = wire_bytes(&in), .cell = cell_make(o->r) };
		BH_ASSERT(cell_decode(&s.cell, 0, wire_bytes(&in)));
		const struct change change = change_make(o, &s.cell, CLEAR_OVERWRITE);
		(void)cell_apply(&s.cell, &change);
		store_meta(o, &s);
		if (change.items.count > 0)
			send_change(o, &s, &change, EVENT_NONE);
		replica_release(o->r, mark);
	}
}

static void list_field(const struct hash_item *field, void *arg)
{
	wire_put_bytes(arg, (struct slice){ field->field, field->field_len });
}

void collection_sweep(struct object *o, struct sweep *sweep)
{
	enum { BUCKETS = 16 };
	const struct entry *meta = object_meta(o);
	struct buf *members = replica_buffer(o->r);
	uint64_t cursor =
		hash_count(meta, HASH_EVERY) > BUCKETS ? sweep->random % HASH_CURSOR_END : 0;
	unsigned buckets = 0, mark = replica_mark(o->r);
	do
		cursor = hash_scan(meta, HASH_EVERY, cursor, list_field, members);
	while (cursor != 0 && ++buckets < BUCKETS);
	for (struct wire in = wire_of(slice_of_buf(members)); in.left > 0; sweep->seen++) {
		struct slot s = { .member = wire_bytes(&in) };
		struct change change;
		load_cell(o, object_meta(o), &s);
		if (change_collect(o, &s.cell, !cell_exists(&s.cell), &change)) {
			s = load(o, s.member);
			(void)store(o, &s, cell_apply(&s.cell, &change));
			send_change(o, &s, &change, EVENT_NONE);
			sweep->removed++;
		}
		replica_release(o->r, mark);
	}
}

/* ---- merging ---- */

struct clearing {
	const struct change *change;
	const struct nameset *spared; /* or NULL */
	struct buf *members;          /* whose cells change */
	bool keeps_data, keeps_meta;
};

static void plan_clearing(const struct object *o, struct slot *s, void *arg)
{
	struct clearing *c = arg;
	bool is_spared = c->spared != NULL && nameset_has(c->spared, s->member);
	unsigned outcome = is_spared ? 0 : cell_apply(&s->cell, c->change);
	conflict_note_cell(o, &s->cell, outcome & LOST_INCREMENT);
	if (outcome & CHANGED_ANYTHING)
		wire_put_bytes(c->members, s->member);
	c->keeps_data |= cell_exists(&s->cell);
	c->keeps_meta |= s->cell.count > 0;
}

/* Applies a change that only clears to all cells. What goes entirely is freed in the background. */
static void clear_all(struct object *o, struct change change, const struct nameset *spared)
{
	change.items = cell_make(o->r);
	struct clearing c = { .change = &change,
			      .spared = spared,
			      .members = replica_buffer(o->r) };
	unsigned mark = replica_mark(o->r);
	visit_all(o, plan_clearing, &c);
	if (!c.keeps_data)
		object_drop(o, o->data_db, o->key);
	if (!c.keeps_meta) {
		object_drop(o, o->meta_db, o->key);
		return;
	}
	for (struct wire in = wire_of(slice_of_buf(c.members)); in.left > 0;) {
		struct slot s = load(o, wire_bytes(&in));
		if (store(o, &s, cell_apply(&s.cell, &change) & ~(unsigned)LOST_INCREMENT) &&
		    o->event == NULL)
			change_set_event(o, EVENT_REMOVE);
		replica_release(o->r, mark);
	}
}

bool collection_apply(struct object *o, struct op *op)
{
	if (op->payload.left == 0 && op->saw_everything) {
		object_drop(o, o->data_db, o->key);
		object_drop(o, o->meta_db, o->key);
		return true;
	}
	if (op->payload.left == 0) {
		clear_all(o, (struct change){ .seen = op->seen, .clear = CLEAR_SEEN }, NULL);
		return true;
	}
	struct slice member = wire_bytes(&op->payload);
	struct change change;
	if (!change_decode(o, op, &change) || !is_valid(o, member, &change.items))
		return false;
	struct slot s = load(o, member);
	if (!store(o, &s, cell_apply(&s.cell, &change)))
		o->event = NULL;
	if (elements_of(o)->has_subkey_events)
		o->event_field = member;
	return true;
}

void collection_remove_seen(struct object *o, const struct op *op)
{
	if (op->saw_everything)
		object_drop(o, o->data_db, o->key);
	if (!op->saw_everything || object_meta(o) != NULL)
		clear_all(o,
			  (struct change){ .seen = op->seen,
					   .origin = *op->origin,
					   .clear = CLEAR_OVERWRITE },
			  NULL);
}

static void dump_slot(const struct object *o, struct slot *s, void *arg)
{
	struct buf *cell = replica_buffer(o->r);
	cell_encode(&s->cell, 0, true, cell);
	wire_put_bytes(arg, s->member);
	wire_put_bytes(arg, slice_of_buf(cell));
}

void collection_dump(struct object *o, struct buf *out)
{
	visit_all(o, dump_slot, out);
}

/* Whether a score of -0 keeps its sign depends on the encoding, which is each node's own. */
static uint64_t digest_value(const struct object *o, struct digest *d, uint64_t hash,
			     struct slice value)
{
	double score = 1;
	if (holds(o, CELL_SCORE) && value.len == sizeof(score))
		memcpy(&score, value.ptr, sizeof(score));
	return score == 0 ? digest_mix(hash, 0) : digest_bytes(d, hash, value);
}

static void digest_slot(const struct object *o, struct slot *s, void *arg)
{
	const struct digest *d = arg;
	uint64_t hash = digest_bytes(arg, s->exists, s->member);
	if (!d->is_plain)
		hash = digest_items(hash, &s->cell);
	CELL_EACH (item, &s->cell) {
		if (item->kind == ITEM_VALUE && item != cell_sole_value(&s->cell))
			hash = digest_value(o, arg, hash, item->value);
	}
	digest_add(arg, o, digest_mix(digest_value(o, arg, hash, s->value), s->expire_ms));
}

/* The parts are the elements, then the cells that have none. */
bool collection_digest(struct object *o, struct digest *d)
{
	struct visit v = { o, object_data(o), object_meta(o), digest_slot, d };
	uint64_t *cursor = &d->cursor.at;
	if (d->cursor.part == 0) {
		*cursor = elements_scan(v.data, *cursor, visit_element, &v);
		d->cursor.part = *cursor == 0;
		return *cursor == 0 && v.meta == NULL;
	}
	*cursor = v.meta != NULL ? hash_scan(v.meta, HASH_EVERY, *cursor, visit_field, &v) : 0;
	return *cursor == 0;
}

bool collection_merge(struct object *o, struct wire *state, const struct sides *sides)
{
	bool had_cells = object_data(o) != NULL || object_meta(o) != NULL;
	struct nameset members = nameset_make(o->r);
	unsigned mark = replica_mark(o->r);
	while (state->left > 0) {
		struct slice member = wire_bytes(state);
		struct cell theirs = cell_make(o->r);
		if (!cell_decode(&theirs, 0, wire_bytes(state)) || !is_valid(o, member, &theirs))
			return false;
		struct slot s = load(o, member);
		if (store(o, &s, cell_merge(&s.cell, &theirs, sides)))
			change_set_event(o, EVENT_WRITE);
		if (had_cells)
			nameset_add(&members, member);
		replica_release(o->r, mark);
	}
	if (had_cells) {
		nameset_index(&members);
		clear_all(o, (struct change){ .seen = sides->theirs, .clear = CLEAR_SEEN },
			  &members);
	}
	return !state->is_bad;
}

static void list_element(const struct element *el, void *arg)
{
	wire_put_bytes(arg, (struct slice){ el->member, el->member_len });
}

/* The parts are the elements and the cells of one side, then those of the other. */
bool collection_merge_piece(struct object *o, struct object *from, const struct sides *sides,
			    struct merge_cursor *c)
{
	if (c == NULL)
		return false;
	const struct object *side = c->part < 2 ? from : o;
	const struct entry *e = c->part % 2 == 0 ? object_data(side) : object_meta(side);
	struct buf *members = replica_buffer(o->r);
	unsigned mark = replica_mark(o->r);
	if (e != NULL && c->part % 2 != 0)
		c->at = hash_scan(e, HASH_EVERY, c->at, list_field, members);
	else
		c->at = elements_scan(e, c->at, list_element, members);
	for (struct wire in = wire_of(slice_of_buf(members)); in.left > 0;) {
		struct slot s = load(o, wire_bytes(&in));
		const struct slot theirs = load(from, s.member);
		(void)store(o, &s, cell_merge(&s.cell, &theirs.cell, sides));
		replica_release(o->r, mark);
	}
	c->part += c->at == 0;
	return c->part == 4;
}

/* ---- parts: PART_MEMBER u8 | member; the state is its cell ---- */

#define CURSOR_IN_META (1ull << 63)

static void put_part(struct buf *names, struct slice member)
{
	wire_put_varint(names, 1 + member.len);
	wire_put_u8(names, PART_MEMBER);
	buf_append(names, member.ptr, member.len);
}

/* A member with an explicit cell comes twice. A write may move it between the two tables. */
static uint64_t list_parts(struct object *o, uint64_t cursor, struct buf *names)
{
	const unsigned mark = replica_mark(o->r);
	const struct entry *meta = object_meta(o);
	const uint64_t position = cursor % HASH_CURSOR_END;
	struct buf *members = replica_buffer(o->r);
	if (cursor < CURSOR_IN_META) {
		cursor = elements_scan(object_data(o), position, list_element, members);
		BH_ASSERT(cursor < HASH_CURSOR_END);
		cursor = cursor != 0 ? cursor : CURSOR_IN_META;
	} else {
		cursor = meta != NULL ? hash_scan(meta, HASH_EVERY, position, list_field, members)
				      : 0;
		cursor += cursor != 0 ? CURSOR_IN_META : 0;
	}
	for (struct wire in = wire_of(slice_of_buf(members)); in.left > 0;)
		put_part(names, wire_bytes(&in));
	replica_release(o->r, mark);
	return cursor;
}

static void list_written(struct wire payload, struct buf *names)
{
	if (payload.left > 0)
		put_part(names, wire_bytes(&payload));
}

static struct slot load_part(const struct object *o, struct slice part)
{
	return load(o, (struct slice){ part.ptr + 1, part.len - 1 });
}

static bool dump_part(struct object *o, struct slice part, const struct part_dump *out)
{
	const struct slot s = load_part(o, part);
	if (s.cell.count > 0)
		cell_encode(&s.cell, 0, true, out->state);
	return part.ptr[0] == PART_MEMBER;
}

static bool merge_part(struct object *o, struct slice part, struct slice state,
		       const struct sides *sides)
{
	struct wire whole = wire_of(state);
	if (part.len == 0)
		return collection_merge(o, &whole, sides);
	struct cell theirs = cell_make(o->r);
	struct slot s = load_part(o, part);
	if (part.ptr[0] != PART_MEMBER || (state.len > 0 && !cell_decode(&theirs, 0, state)) ||
	    !is_valid(o, s.member, &theirs))
		return false;
	(void)store(o, &s, cell_merge(&s.cell, &theirs, sides));
	return true;
}

static uint64_t known_bytes(struct object *o, struct slice part, struct slice state,
			    const struct vector *seen)
{
	struct cell theirs = cell_make(o->r);
	uint64_t bytes = 0;
	bool has_new_item = false;
	if (!cell_decode(&theirs, 0, state))
		return 0;
	CELL_EACH (item, &theirs) {
		const bool is_known = vector_covers(seen, item->dot);
		bytes += is_known ? item->value.len : 0;
		has_new_item |= !is_known;
	}
	return has_new_item ? bytes : bytes + part.len;
}

const struct part_type collection_parts = {
	list_parts,         list_written, dump_part, merge_part, .known_bytes = known_bytes,
	.has_ranges = false
};
