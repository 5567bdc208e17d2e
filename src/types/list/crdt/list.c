/* Lists. An element lives until a node that has seen its dot removes it. Its value is
 * last-writer-wins, and LSET does not keep it alive.
 *
 * Invariant: the metadata is a second list of the same length with the ids of the elements
 * (list_id.h), in ascending order.
 *
 *   insertion, LSET   kind u8 | id | value
 *   removal           kind u8 | first id | last id, unless it is the same
 *   state             (id | value as a byte string) for each element
 *   part              PART_RANGE u8 | a bit for each excluded end u8 | two ids as byte strings
 */

#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/store/fold.h"
#include "bulkhead/store/notify.h"
#include "cell/cell-local.h"
#include "object/object-local.h"
#include "object/object.h"
#include "replica-local.h"
#include "types/list/crdt/list_id.h"
#include "types/list/store/mutate_list.h"

/* The kinds of insertions, and those of removals, differ only in their keyspace event. */
enum list_op { OP_LPUSH, OP_RPUSH, OP_LINSERT, OP_LSET, OP_LPOP, OP_RPOP, OP_LREM, OP__COUNT };
static const char *const events[OP__COUNT] = { "lpush", "rpush", "linsert", "lset",
					       "lpop",  "rpop",  "lrem" };

/* An edit in the middle of a list seeks, and saves up to a pack for undo. A merge that needs more
 * edits than this rewrites the rest of the list instead, in linear time. */
enum { EDITS_IN_PLACE_MAX = 64 };
#define VALUE_BYTES_MAX (512ull << 20)

/* Both ends are included. */
struct id_range {
	struct list_id first, last;
};

static void set_event(struct object *o, enum list_op kind)
{
	o->event = events[kind];
	o->event_class = NOTIFY_LIST;
}

/* ---- either list, by index ---- */

static uint64_t length_of(const struct entry *e)
{
	return e != NULL ? list_count(e) : 0;
}

static struct list_place place_at(const struct object *o, const struct entry *e, uint64_t index)
{
	BH_ASSERT(e != NULL);
	return list_place_at(o->sh, e, index);
}

static void open_list(struct list_edit *ed, const struct object *o, unsigned db)
{
	mut_list_open(ed, o->sh, db, o->key, fold_open(o->sh, db, o->key));
}

static void insert_at(const struct object *o, unsigned db, uint64_t index, struct slice value)
{
	struct list_edit ed;
	open_list(&ed, o, db);
	if (index == 0 || index == ed.count) {
		mut_list_push(&ed, index != ed.count, value.ptr, value.len);
	} else {
		const struct list_place place = place_at(o, ed.entry, index);
		mut_list_insert(&ed, &place, false, value.ptr, value.len);
	}
	(void)mut_list_close(&ed, LIST_FIT_NOT);
}

static void set_at(const struct object *o, unsigned db, uint64_t index, struct slice value)
{
	struct list_edit ed;
	open_list(&ed, o, db);
	const struct list_place place = place_at(o, ed.entry, index);
	mut_list_set(&ed, &place, value.ptr, value.len);
	(void)mut_list_close(&ed, LIST_FIT_EXACTLY);
}

static struct slice text_of(const struct list_place *element, char digits[PACK_DIGITS_MAX])
{
	struct slice text;
	text.ptr = list_text(element, digits, &text.len);
	return text;
}

static void remove_at(const struct object *o, unsigned db, uint64_t index, uint64_t count)
{
	struct list_edit ed;
	open_list(&ed, o, db);
	if (count == ed.count) {
		object_drop(o, db, o->key);
		return;
	}
	mut_list_remove(&ed, index, count);
	(void)mut_list_close(&ed, LIST_FIT_HALF);
}

/* ---- ids ---- */

/* The prefix lies in the pack: an id with a prefix never reads as a number, because a length byte
 * that is a digit makes it too long for one. */
static struct list_id id_of(const struct list_place *element)
{
	if (element->at == NULL) {
		const struct packed_id *id = &element->cursor.id;
		return (struct list_id){ .is_descending = (id->tag & ID_TAG_DESCENDING) != 0,
					 .dot = id->dot,
					 .ordinal = id->tag / ID_TAG_ORDINAL };
	}
	char digits[PACK_DIGITS_MAX];
	struct wire in = wire_of(text_of(element, digits));
	return wire_list_id(&in);
}

static struct list_id id_at(const struct object *o, const struct entry *meta, uint64_t index)
{
	const struct list_place place = place_at(o, meta, index);
	return id_of(&place);
}

static int compare_element(const struct list_place *element, const void *id)
{
	const struct list_id own = id_of(element);
	return list_id_compare(&own, id);
}

/* ---- recording ---- */

static void record_value(struct object *o, enum list_op kind, const struct list_id *id,
			 const struct effect *e)
{
	struct buf *encoded = replica_buffer(o->r);
	wire_put_list_id(encoded, id);
	if (kind == OP_LSET)
		set_at(o, o->meta_db, e->offset, slice_of_buf(encoded));
	else
		insert_at(o, o->meta_db, e->offset, slice_of_buf(encoded));
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, kind);
	buf_append(out, encoded->data, encoded->len);
	buf_append(out, e->value, e->value_len);
	object_op_end(o);
}

static void record_insert(struct object *o, const struct entry *meta, const struct effect *e)
{
	bool has_left = e->offset > 0, has_right = e->offset < length_of(meta);
	struct list_id left, right;
	enum list_op kind = OP_RPUSH;
	if (has_left)
		left = id_at(o, meta, e->offset - 1);
	if (has_right) {
		right = id_at(o, meta, e->offset);
		kind = has_left ? OP_LINSERT : OP_LPUSH;
	}
	const struct list_id id =
		list_id_between(has_left ? &left : NULL, has_right ? &right : NULL,
				o->sh->tx.fixed_stamp, replica_buffer(o->r));
	record_value(o, kind, &id, e);
}

static void record_remove(struct object *o, const struct entry *meta, const struct effect *e)
{
	enum list_op kind = OP_LPOP;
	if (e->offset > 0)
		kind = e->offset + e->count == length_of(meta) ? OP_RPOP : OP_LREM;
	struct list_id id = id_at(o, meta, e->offset);
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, kind);
	wire_put_list_id(out, &id);
	if (e->count > 1) {
		id = id_at(o, meta, e->offset + e->count - 1);
		wire_put_list_id(out, &id);
	}
	object_op_end(o);
	remove_at(o, o->meta_db, e->offset, e->count);
}

static void record(struct object *o, const struct effect *e)
{
	const struct entry *meta = object_meta(o);
	if (e->kind == EFFECT_LIST_INSERT) {
		record_insert(o, meta, e);
	} else if (e->kind == EFFECT_LIST_REMOVE) {
		record_remove(o, meta, e);
	} else {
		BH_ASSERT(e->kind == EFFECT_LIST_SET);
		struct list_id id = id_at(o, meta, e->offset);
		id.set_stamp = o->sh->tx.fixed_stamp;
		record_value(o, OP_LSET, &id, e);
	}
}

static void record_removal(struct object *o)
{
	object_drop(o, o->meta_db, o->key);
}

/* ---- states ---- */

struct element {
	struct list_id id;
	struct slice encoded_id, value;
};

static void dump_element(const struct list_place *id, const struct list_place *value,
			 struct buf *out)
{
	char digits[PACK_DIGITS_MAX];
	const struct slice encoded = text_of(id, digits);
	buf_append(out, encoded.ptr, encoded.len);
	wire_put_bytes(out, text_of(value, digits));
}

static void dump(struct object *o, struct buf *out)
{
	const struct entry *meta = object_read_meta(o);
	if (meta == NULL)
		return;
	struct list_place id = place_at(o, meta, 0), value = place_at(o, object_data(o), 0);
	do
		dump_element(&id, &value, out);
	while (list_next(&id) && list_next(&value));
}

/* The parts are the values, then the ids. A piece grows with the list, as its seek does. */
static bool list_digest(struct object *o, struct digest *d)
{
	const struct entry *e = d->cursor.part == 0 ? object_data(o) : object_read_meta(o);
	uint64_t *index = &d->cursor.at, length = length_of(e);
	uint64_t limit = d->work + DIGEST_PIECE + length / (4 * DIGEST_PIECE);
	struct list_place place;
	bool has_more = *index < length && list_seek(e, (int64_t)*index, &place);
	for (; has_more && d->work < limit; has_more = list_next(&place)) {
		char digits[PACK_DIGITS_MAX];
		uint64_t hash = digest_mix(d->cursor.part, (*index)++);
		digest_add(d, o, digest_bytes(d, hash, text_of(&place, digits)));
	}
	if (has_more)
		return false;
	*index = 0;
	return ++d->cursor.part == 2;
}

static void read_id(struct wire *in, struct element *ret)
{
	const uint8_t *begin = in->at;
	ret->id = wire_list_id(in);
	ret->encoded_id = (struct slice){ begin, (uint64_t)(in->at - begin) };
}

static bool read_element(struct wire *in, struct element *ret)
{
	if (in->left == 0)
		return false;
	read_id(in, ret);
	ret->value = wire_bytes(in);
	return wire_require(in, ret->value.len <= VALUE_BYTES_MAX);
}

static bool check_state(struct wire *in, const struct vector *seen)
{
	struct element e;
	struct list_id previous = { 0 };
	while (read_element(in, &e)) {
		if (!vector_covers(seen, e.id.dot) ||
		    (e.id.set_stamp != 0 && !vector_covers(seen, e.id.set_stamp)) ||
		    (previous.dot != 0 && list_id_compare(&previous, &e.id) >= 0))
			return false;
		previous = e.id;
	}
	return !in->is_bad;
}

/* Turns one of the two lists into the merged one, from head to tail. Removals are put off until
 * after the insertions at their place, so the key does not vanish in between. */
struct rewrite {
	struct object *o;
	unsigned db;
	uint64_t index;   /* everything before it is final */
	uint64_t dropped; /* elements from `index` on that are to be removed */
	unsigned edits;
	bool is_in_place;  /* it never appends, as when the list goes on behind the merged part */
	bool is_appending; /* all old elements from `index` on are dropped, and `tail` is open */
	struct list_edit tail;
};

static void rewrite_flush(struct rewrite *w)
{
	if (w->dropped == 0)
		return;
	remove_at(w->o, w->db, w->index, w->dropped);
	w->dropped = 0;
	w->edits++;
}

static struct slice rewrite_bytes(const struct rewrite *w, const struct element *e)
{
	return w->db == w->o->meta_db ? e->encoded_id : e->value;
}

static void rewrite_put(struct rewrite *w, const struct element *e, bool is_new)
{
	const struct slice bytes = rewrite_bytes(w, e);
	if (!w->is_appending && !w->is_in_place && w->edits >= EDITS_IN_PLACE_MAX) {
		open_list(&w->tail, w->o, w->db);
		w->is_appending = true;
	}
	if (w->is_appending) {
		mut_list_push(&w->tail, false, bytes.ptr, bytes.len);
		w->dropped += !is_new;
		return;
	}
	if (is_new) {
		insert_at(w->o, w->db, w->index, bytes);
		w->edits++;
	} else {
		rewrite_flush(w);
	}
	w->index++;
}

/* Replaces the next old element. In place, the two values need not fit side by side. */
static void rewrite_set(struct rewrite *w, const struct element *e)
{
	if (w->is_appending || (!w->is_in_place && w->edits >= EDITS_IN_PLACE_MAX)) {
		w->dropped++;
		rewrite_put(w, e, true);
		return;
	}
	rewrite_flush(w);
	set_at(w->o, w->db, w->index++, rewrite_bytes(w, e));
	w->edits++;
}

struct merge {
	struct wire ours, theirs; /* well-formed states */
	const struct sides *sides;
	uint64_t index; /* of the first element of our state */
	bool is_in_place;
};

/* The pass that only removes has one vector for both sides, and must not make the list grow. */
static bool takes_value(const struct merge *m, const struct element *ours,
			const struct element *theirs)
{
	return theirs->id.set_stamp > ours->id.set_stamp &&
	       (m->sides->ours != m->sides->theirs || theirs->value.len <= ours->value.len);
}

static void merge_into(struct object *o, unsigned db, struct merge m)
{
	struct rewrite w = { .o = o, .db = db, .index = m.index, .is_in_place = m.is_in_place };
	struct element ours = { 0 }, theirs = { 0 };
	bool has_ours = read_element(&m.ours, &ours), has_theirs = read_element(&m.theirs, &theirs);
	while (has_ours || has_theirs) {
		int order = has_ours && has_theirs ? list_id_compare(&ours.id, &theirs.id)
						   : has_theirs - has_ours;
		if (order < 0 && vector_covers(m.sides->theirs, ours.id.dot)) {
			w.dropped++;
			set_event(o, OP_LREM);
		} else if (order == 0 && takes_value(&m, &ours, &theirs)) {
			rewrite_set(&w, &theirs);
			set_event(o, OP_LSET);
		} else if (order <= 0) {
			rewrite_put(&w, &ours, false);
		} else if (!vector_covers(m.sides->ours, theirs.id.dot) ||
			   FAULT_BREAKS("list.removed_stays_removed")) {
			rewrite_put(&w, &theirs, true);
			set_event(o, has_ours ? OP_LINSERT : OP_RPUSH);
		}
		if (order <= 0)
			has_ours = read_element(&m.ours, &ours);
		if (order >= 0)
			has_theirs = read_element(&m.theirs, &theirs);
	}
	if (w.is_appending)
		(void)mut_list_close(&w.tail, LIST_FIT_NOT);
	rewrite_flush(&w);
}

static void merge_whole(struct object *o, struct slice theirs, const struct sides *sides)
{
	struct buf *ours = replica_buffer(o->r);
	dump(o, ours);
	if (slice_equals(slice_of_buf(ours), theirs))
		return;
	const struct merge m = { .ours = wire_of(slice_of_buf(ours)),
				 .theirs = wire_of(theirs),
				 .sides = sides };
	merge_into(o, o->meta_db, m);
	merge_into(o, o->data_db, m);
}

static bool merge(struct object *o, struct wire *state, const struct sides *sides)
{
	const struct slice theirs = { state->at, state->left };
	if (!check_state(state, sides->theirs))
		return false;
	merge_whole(o, theirs, sides);
	return true;
}

/* ---- parts ---- */

enum { EXCLUDES_LOW = 1, EXCLUDES_HIGH = 2 };

/* The elements between two encoded ids. An empty one stands for an end of the list. */
struct window {
	struct slice low, high;
	unsigned excludes;
};

static void put_window(struct buf *out, struct window w)
{
	wire_put_u8(out, PART_RANGE);
	wire_put_u8(out, w.excludes);
	wire_put_bytes(out, w.low);
	wire_put_bytes(out, w.high);
}

static struct slice read_bound(struct wire *in)
{
	const struct slice bound = wire_bytes(in);
	struct wire id = wire_of(bound);
	if (bound.len > 0)
		(void)wire_list_id(&id);
	(void)wire_require(in, !id.is_bad);
	return bound;
}

static bool read_window(struct slice part, struct window *ret)
{
	struct wire in = wire_of(part);
	const unsigned kind = wire_u8(&in);
	ret->excludes = wire_u8(&in);
	ret->low = read_bound(&in);
	ret->high = read_bound(&in);
	return part.len == 0 || wire_require(&in, kind == PART_RANGE);
}

static int compare_encoded(struct list_id id, struct slice encoded)
{
	struct wire in = wire_of(encoded);
	const struct list_id other = wire_list_id(&in);
	return list_id_compare(&id, &other);
}

static bool is_below(struct list_id id, const struct window *w)
{
	return w->low.len > 0 && compare_encoded(id, w->low) < (w->excludes & EXCLUDES_LOW ? 1 : 0);
}

static bool is_above(struct list_id id, const struct window *w)
{
	return w->high.len > 0 &&
	       compare_encoded(id, w->high) >= (w->excludes & EXCLUDES_HIGH ? 0 : 1);
}

static int find_start(const struct list_place *element, const void *window)
{
	return is_below(id_of(element), window) ? -1 : 1;
}

static int find_end(const struct list_place *element, const void *window)
{
	return is_above(id_of(element), window) ? 1 : -1;
}

/* Names the window's elements before one of them, and those from it on. */
static void divide(const struct window *w, const struct list_place *element, struct buf *before,
		   struct buf *after)
{
	char digits[PACK_DIGITS_MAX];
	const struct slice id = text_of(element, digits);
	put_window(before, (struct window){ w->low, id, w->excludes | EXCLUDES_HIGH });
	put_window(after, (struct window){ id, w->high, w->excludes & EXCLUDES_HIGH });
}

/* Dumps the window's first `bytes`. Returns the index of its first element. */
static uint64_t dump_window(const struct object *o, const struct window *w, uint64_t bytes,
			    const struct part_dump *out)
{
	const struct entry *meta = object_read_meta(o);
	struct list_place id;
	if (meta == NULL || !list_lower_bound(o->sh, meta, find_start, w, &id))
		return length_of(meta);
	const uint64_t first = id.index;
	struct list_place value = place_at(o, object_data(o), first);
	while (!is_above(id_of(&id), w)) {
		if (out->state->len >= bytes) {
			divide(w, &id, out->taken, out->rest);
			break;
		}
		dump_element(&id, &value, out->state);
		if (!list_next(&id) || !list_next(&value))
			break;
	}
	return first;
}

/* Dumps the last piece of a window that begins at the head, and has more than one. */
static void dump_last_piece(const struct object *o, struct window w, const struct part_dump *out)
{
	const struct entry *meta = object_read_meta(o);
	struct list_place id;
	const uint64_t end =
		list_lower_bound(o->sh, meta, find_end, &w, &id) ? id.index : length_of(meta);
	struct list_place value = place_at(o, object_data(o), end - 1);
	id = place_at(o, meta, end - 1);
	do
		dump_element(&id, &value, out->state);
	while (out->state->len < replica_piece_bytes(o->r) && list_prev(&id) && list_prev(&value));
	divide(&w, &id, out->rest, out->taken);
	(void)read_window(slice_of_buf(out->taken), &w);
	buf_clear(out->state);
	(void)dump_window(o, &w, UINT64_MAX, out);
}

static void clear_dump(const struct part_dump *d)
{
	buf_clear(d->state);
	buf_clear(d->taken);
	buf_clear(d->rest);
}

/* Pieces go from the inside out, so that the receiver inserts near an end, without long seeks. */
static bool dump_part(struct object *o, struct slice part, const struct part_dump *out)
{
	struct window w;
	if (!read_window(part, &w))
		return false;
	(void)dump_window(o, &w, replica_piece_bytes(o->r), out);
	if (out->rest->len > 0 && w.low.len == 0 && w.high.len > 0) {
		clear_dump(out);
		dump_last_piece(o, w, out);
	}
	return true;
}

/* Takes the elements of a well-formed state up to the first that is outside the window. */
static struct wire take_within(struct wire *state, const struct window *w)
{
	struct element e;
	uint64_t len = 0;
	for (struct wire in = *state;
	     read_element(&in, &e) && !is_below(e.id, w) && !is_above(e.id, w);)
		len = state->left - in.left;
	return wire_of(wire_take(state, len));
}

static bool merge_part(struct object *o, struct slice part, struct slice state,
		       const struct sides *sides)
{
	struct wire checked = wire_of(state), theirs = checked;
	const struct part_dump ours = part_dump_make(o->r);
	struct buf *rest = replica_buffer(o->r);
	struct window w;
	if (!check_state(&checked, sides->theirs) || !read_window(part, &w))
		return false;
	do {
		clear_dump(&ours);
		struct merge m = { .sides = sides,
				   .index = dump_window(o, &w, replica_piece_bytes(o->r), &ours) };
		if (ours.rest->len > 0)
			(void)read_window(slice_of_buf(ours.taken), &w);
		m.ours = wire_of(slice_of_buf(ours.state));
		m.theirs = take_within(&theirs, &w);
		/* A rewrite would copy a large element. */
		m.is_in_place = w.high.len > 0 || spill_is_due(ours.state->len);
		merge_into(o, o->meta_db, m);
		merge_into(o, o->data_db, m);
		buf_clear(rest);
		buf_append(rest, ours.rest->data, ours.rest->len);
		(void)read_window(slice_of_buf(rest), &w);
	} while (rest->len > 0);
	return theirs.left == 0;
}

static void list_window(struct buf *names, struct window w)
{
	struct buf name = { 0 };
	put_window(&name, w);
	wire_put_bytes(names, slice_of_buf(&name));
	buf_free(&name);
}

static uint64_t list_parts(struct object *o, uint64_t cursor, struct buf *names)
{
	(void)o;
	(void)cursor;
	list_window(names, (struct window){ 0 });
	return 0;
}

static void list_written(struct wire payload, struct buf *names)
{
	const unsigned kind = wire_u8(&payload);
	struct element first, last;
	read_id(&payload, &first);
	last = first;
	if (kind > OP_LSET && payload.left > 0)
		read_id(&payload, &last);
	list_window(names, (struct window){ first.encoded_id, last.encoded_id, 0 });
}

static void omit_known(struct slice state, const struct vector *seen, struct buf *out)
{
	struct wire in = wire_of(state);
	for (struct element e; read_element(&in, &e);) {
		const bool is_known = vector_covers(seen, e.id.dot) &&
				      (e.id.set_stamp == 0 || vector_covers(seen, e.id.set_stamp));
		buf_append(out, e.encoded_id.ptr, e.encoded_id.len);
		wire_put_bytes(out, is_known ? (struct slice){ 0 } : e.value);
	}
}

static const struct part_type parts = {
	list_parts,        list_written, dump_part, merge_part, .omit_known = omit_known,
	.has_ranges = true
};

/* The cursor has the name of the rest. Both sides limit the piece. */
static bool merge_piece(struct object *o, struct object *from, const struct sides *sides,
			struct merge_cursor *c)
{
	if (c == NULL)
		return false;
	const struct part_dump ours = part_dump_make(o->r), theirs = part_dump_make(o->r);
	struct slice part = slice_of_buf(&c->id);
	struct window w;
	for (unsigned side = 0; side < 2; side++) {
		const struct part_dump *d = side == 0 ? &ours : &theirs;
		(void)read_window(part, &w);
		(void)dump_window(side == 0 ? o : from, &w, replica_piece_bytes(o->r), d);
		part = d->rest->len > 0 ? slice_of_buf(d->taken) : part;
	}
	(void)merge_part(o, part, slice_of_buf(theirs.state), sides);
	(void)read_window(part, &w);
	buf_clear(&c->id);
	put_window(&c->id, (struct window){ .low = w.high });
	return w.high.len == 0;
}

/* ---- operations ---- */

static bool apply_value(struct object *o, enum list_op kind, struct op *op)
{
	const struct entry *meta = object_meta(o);
	struct list_place place = { .index = length_of(meta) };
	struct element e;
	read_id(&op->payload, &e);
	e.value = wire_take(&op->payload, op->payload.left);
	if (op->payload.is_bad || e.id.set_stamp != (kind == OP_LSET ? op->dot : 0))
		return false;
	bool exists = meta != NULL &&
		      list_lower_bound(o->sh, meta, compare_element, &e.id, &place) &&
		      compare_element(&place, &e.id) == 0;
	if (kind != OP_LSET) {
		if (exists || e.id.dot != op->dot)
			return false;
		insert_at(o, o->meta_db, place.index, e.encoded_id);
		insert_at(o, o->data_db, place.index, e.value);
		set_event(o, kind);
		return true;
	}
	uint64_t old_stamp = exists ? id_of(&place).set_stamp : 0;
	if (!exists)
		conflict_note(o, CONFLICT_CHANGE_LOST, 0, op->dot);
	else if (old_stamp != 0 && !vector_covers(op->seen, old_stamp))
		conflict_note_writes(o, op->dot, old_stamp);
	if (exists && (op->dot >= old_stamp || FAULT_BREAKS("list.last_set_wins"))) {
		set_at(o, o->meta_db, place.index, e.encoded_id);
		set_at(o, o->data_db, place.index, e.value);
		set_event(o, kind);
	}
	return true;
}

/* Removes the first run of elements that the origin had seen, from the place up to `last`, and
 * returns its length. *ret_next: the index from which the range goes on, or UINT64_MAX. */
static uint64_t remove_run(struct object *o, struct list_place place, const struct list_id *last,
			   const struct op *op, uint64_t *ret_next)
{
	uint64_t end = 0, count = 0;
	bool has_more = false;
	do {
		const struct list_id id = id_of(&place);
		if (list_id_compare(&id, last) > 0)
			break;
		if (vector_covers(op->seen, id.dot) || FAULT_BREAKS("list.observed_remove")) {
			end = place.index + 1;
			count++;
		} else {
			has_more = count > 0;
		}
	} while (!has_more && list_next(&place));
	if (count > 0) {
		remove_at(o, o->meta_db, end - count, count);
		remove_at(o, o->data_db, end - count, count);
	}
	*ret_next = has_more ? end - count : UINT64_MAX;
	return count;
}

/* Returns how many elements of the range the origin had seen. */
static uint64_t remove_seen(struct object *o, const struct id_range *range, const struct op *op)
{
	const struct entry *meta = object_meta(o);
	struct list_place place;
	if (meta == NULL || !list_lower_bound(o->sh, meta, compare_element, &range->first, &place))
		return 0;
	uint64_t next, removed = remove_run(o, place, &range->last, op, &next);
	while (next != UINT64_MAX)
		removed +=
			remove_run(o, place_at(o, object_meta(o), next), &range->last, op, &next);
	return removed;
}

static bool apply_remove(struct object *o, enum list_op kind, struct op *op)
{
	struct wire *in = &op->payload;
	struct id_range range = { .first = wire_list_id(in) };
	range.last = in->left > 0 ? wire_list_id(in) : range.first;
	if (in->is_bad || in->left > 0 || list_id_compare(&range.first, &range.last) > 0)
		return false;
	if (remove_seen(o, &range, op) > 0)
		set_event(o, kind);
	else
		conflict_note(o, CONFLICT_BOTH_REMOVED, 0, op->dot);
	return true;
}

static bool apply(struct object *o, struct op *op)
{
	unsigned kind = wire_u8(&op->payload);
	if (kind >= OP__COUNT)
		return false;
	return kind <= OP_LSET ? apply_value(o, kind, op) : apply_remove(o, kind, op);
}

static void remove_list(struct object *o, const struct op *op)
{
	if (op->saw_everything) {
		object_drop(o, o->meta_db, o->key);
		object_drop(o, o->data_db, o->key);
		return;
	}
	merge_whole(o, (struct slice){ 0 }, &(struct sides){ op->ours, op->seen });
	if (!object_has_meta(o))
		o->event = NULL;
}

/* ---- the type ---- */

static bool convert(struct object *o, struct conversion *c)
{
	if (!c->has_begun)
		record_removal(o); /* the metadata of an earlier attempt */
	const uint64_t length = list_count(object_data(o));
	const unsigned mark = replica_mark(o->r);
	struct buf *encoded = replica_buffer(o->r);
	struct list_id id = { .dot = o->sh->tx.fixed_stamp };
	struct list_edit ed;
	open_list(&ed, o, o->meta_db);
	if (c->has_begun && id_at(o, ed.entry, 0).dot == id.dot)
		id.ordinal = c->cursor; /* all pieces have one dot */
	for (uint64_t count = conversion_elements(o->r); count > 0 && c->cursor < length; count--) {
		buf_clear(encoded);
		wire_put_list_id(encoded, &id);
		mut_list_push(&ed, false, encoded->data, encoded->len);
		id.ordinal++;
		c->cursor++;
	}
	(void)mut_list_close(&ed, LIST_FIT_NOT);
	replica_release(o->r, mark);
	return c->cursor == length;
}

static bool outlives_removal(const struct effect *e)
{
	return e->kind == EFFECT_LIST_INSERT;
}

static void name_event(struct object *o, const struct effect *e, unsigned hint)
{
	const struct entry *data = object_data(o);
	const uint64_t length =
		data != NULL && entry_type(data) == TYPE_LIST ? list_count(data) : 0;
	const bool inserts = e->kind == EFFECT_LIST_INSERT;
	enum list_op kind = inserts ? OP_LINSERT : OP_LREM;
	(void)hint;
	if (e->kind == EFFECT_LIST_SET)
		kind = OP_LSET;
	else if (e->offset == 0 && length > 0)
		kind = inserts ? OP_LPUSH : OP_LPOP;
	else if (e->offset + e->count == length)
		kind = inserts ? OP_RPUSH : OP_RPOP;
	set_event(o, kind);
}

const struct object_type list_object = {
	OBJECT_METHODS(record, record_removal, apply, dump, merge, list_digest, convert,
		       outlives_removal),
	.remove = remove_list,
	.merge_piece = merge_piece,
	.parts = &parts,
	.name_event = name_event,
};
