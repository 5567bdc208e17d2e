/* Strings, and the removal and TTL of keys of any type.
 *
 * SET replaces the values that it saw. APPEND, SETRANGE, SETBIT, BITFIELD and PFADD change those
 * values in place and are removed with them, so their traffic is as long as the change.
 *
 *   operation:  enum string_op u8 | a change, a patch, registers, or a value's dot u64 and a patch
 *   state:      the cell as a byte string | a section for each value with a floor (patch.h)
 *   window:     enum window_flag u8 | the cell without its values | the length varint of each
 *               | excerpts (patch.h)
 */
#include <sys/param.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/effect/effect.h"
#include "cell/cell.h"
#include "cell/cell-local.h"
#include "object/object-local.h"
#include "object/object.h"
#include "crdt-local.h"
#include "replica-local.h"
#include "types/string/crdt/hyperloglog.h"
#include "types/string/crdt/patch.h"
#include "types/string/crdt/string_cell.h"
#include "types/string/crdt/ranges.h"

/* ---- changes in place ---- */

static bool is_target(const struct item *item, const struct vector *seen, bool is_hll)
{
	return item->kind == ITEM_VALUE && (item->use == STRING_HLL) == is_hll &&
	       (seen == NULL || vector_covers(seen, item->dot));
}

/* Gives the values that are about to change a floor, which makes the cell explicit: the entry's
 * stamp will no longer be its dot. Returns false if there is no such value. */
static bool mark_targets(const struct object *o, struct string_cell *s, const struct vector *seen,
			 bool is_hll)
{
	bool has_target = false, is_marked = true;
	CELL_EACH (item, &s->cell) {
		if (!is_target(item, seen, is_hll))
			continue;
		has_target = true;
		is_marked &= item->floor != 0;
		item->floor = item->floor != 0 ? item->floor : 1;
	}
	if (!is_marked)
		string_store_meta(o, s);
	return has_target;
}

/* Brings the data of a cell with several values up to date, in the patched range only. */
static void show_patch(const struct object *o, const struct patch *p)
{
	const struct place data = { o->data_db, *o->key };
	struct string_cell s = string_load(o);
	if (cell_is_counter(&s.cell) || cell_winner(&s.cell)->use == STRING_HLL) {
		(void)string_store(o, &s, CHANGED_VALUE);
		return;
	}
	/* An empty patch only lengthens the string: its last byte shows that. */
	uint64_t end = (p->to + 7) / 8, begin = p->from / 8 - (p->from == p->to && end > 0);
	struct buf *bytes = replica_buffer(o->r);
	string_visible_range(&s.cell, begin, end - begin, bytes);
	if (bytes->len > 0)
		patch_write_bytes(o, &data, begin, slice_of_buf(bytes));
}

/* On the origin the data has the change already, and is left alone. */
static bool apply_patch(const struct object *o, struct string_cell *s, const struct vector *seen,
			const struct patch *p)
{
	if (!mark_targets(o, s, seen, false))
		return false;
	CELL_EACH (item, &s->cell) {
		if (is_target(item, seen, false))
			patch_apply(o, &s->cell, item, p, seen);
	}
	if (cell_sole_value(&s->cell) == NULL)
		show_patch(o, p);
	return true;
}

static bool apply_registers(const struct object *o, struct string_cell *s,
			    const struct vector *seen, struct slice registers)
{
	bool is_raised = false;
	if (!mark_targets(o, s, seen, true))
		return false;
	CELL_EACH (item, &s->cell) {
		if (!is_target(item, seen, true))
			continue;
		const struct place place = string_place(o, &s->cell, item);
		is_raised |= hyperloglog_raise(o, &place, registers);
	}
	if (!is_raised || cell_sole_value(&s->cell) != NULL)
		return is_raised;
	if (cell_is_counter(&s->cell)) {
		*s = string_load(o);
		(void)string_store(o, s, CHANGED_VALUE);
	} else if (cell_winner(&s->cell)->use == STRING_HLL) {
		(void)hyperloglog_raise(o, &(struct place){ o->data_db, *o->key }, registers);
	}
	return true;
}

/* ---- local writes ---- */

static void record_change(struct object *o, struct string_cell *s, const struct effect *e,
			  enum string_use use)
{
	struct item value = { .kind = ITEM_VALUE,
			      .dot = e->stamp,
			      .value = { e->value, e->value_len } };
	value.use = use == STRING_BITMAP ? use : hyperloglog_use_of(value.value);
	const struct change change = change_record(o, &s->cell, e, &value);
	bool is_overwrite = e->kind == EFFECT_STRING_SET || e->kind == EFFECT_KEY_REMOVE;
	string_store_meta(o, s);
	struct buf *out = is_overwrite ? object_op_begin_overwrite(o) : object_op_begin(o);
	wire_put_u8(out, STRING_OP_CHANGE);
	change_encode(&change, change_event_of(e), out);
	object_op_end(o);
}

static void record_patch(struct object *o, struct string_cell *s, const struct effect *e)
{
	const struct string_intent *intent = &o->sh->recording.intent;
	struct patch p = { e->offset * 8, (e->offset + e->value_len) * 8, e->stamp, e->value };
	if (intent->use == STRING_BITMAP) {
		p.from = intent->first_bit;
		p.to = p.from + intent->bits;
	}
	(void)apply_patch(o, s, NULL, &p);
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, STRING_OP_PATCH);
	wire_put_u8(out, intent->use);
	patch_encode(&p, out);
	object_op_end(o);
}

static bool record_registers(struct object *o, struct string_cell *s, const struct effect *e,
			     struct slice now)
{
	struct buf *registers = replica_buffer(o->r);
	if (!hyperloglog_diff(slice_of_buf(&o->r->prior.value), now, e, registers))
		return false;
	(void)apply_registers(o, s, NULL, slice_of_buf(registers));
	if (registers->len == 0)
		return true; /* the cached estimate and the encoding are each node's own */
	struct buf *out = object_op_begin(o);
	wire_put_u8(out, STRING_OP_HLL);
	buf_append(out, registers->data, registers->len);
	object_op_end(o);
	return true;
}

/* Without a value of the right kind to change, the result is sent whole, as by SET KEEPTTL. A new
 * string that is mostly padding is sent as an empty one and the patch. */
static void record_in_place(struct object *o, struct string_cell *s, const struct effect *e)
{
	enum { PADDING_BYTES_MAX = 256 };
	enum string_use use = o->sh->recording.intent.use;
	const struct item *winner = cell_winner(&s->cell);
	struct slice now = string_read(o, &(struct place){ o->db, *o->key });
	if (winner != NULL && !cell_is_counter(&s->cell) &&
	    is_target(winner, NULL, use == STRING_HLL)) {
		if (use != STRING_HLL)
			record_patch(o, s, e);
		if (use != STRING_HLL || record_registers(o, s, e, now))
			return;
	}
	const bool is_padded = !cell_exists(&s->cell) && e->offset > PADDING_BYTES_MAX;
	struct effect whole = *e;
	whole.kind = EFFECT_STRING_SET;
	whole.value = now.ptr;
	whole.value_len = is_padded ? 0 : now.len;
	whole.expire_ms = entry_expire(object_data(o));
	registry_remove_collections(o->r, &whole, o->key);
	record_change(o, s, &whole, use);
	if (is_padded)
		record_patch(o, s, e);
}

static void record(struct object *o, const struct effect *e)
{
	const struct prior *prior = op_prior(o->r);
	if (prior == NULL && effect_type(e->kind) == TYPE_STRING)
		return; /* it follows a whole value and only sets the encoding */
	if (e->kind == EFFECT_COUNTER_ADD && string_record_plain_increment(o, e, prior))
		return;
	struct string_cell s = string_load_prior(o, prior);
	if (e->kind == EFFECT_STRING_PATCH || o->sh->recording.intent.use == STRING_HLL)
		record_in_place(o, &s, e);
	else
		record_change(o, &s, e, STRING_PLAIN);
}

/* ---- merging ---- */

static bool apply_patch_op(struct object *o, struct string_cell *s, struct op *op)
{
	const struct item *winner = cell_winner(&s->cell);
	bool is_bitmap = wire_u8(&op->payload) == STRING_BITMAP;
	struct patch p;
	if (!patch_decode(&op->payload, op->dot, &p))
		return false;
	bool appends = winner != NULL && p.from == winner->value.len * 8;
	bool is_unchanged = is_bitmap && winner != NULL && patch_is_in(&p, winner->value);
	if (!apply_patch(o, s, op->seen, &p))
		conflict_note(o, CONFLICT_CHANGE_LOST, winner != NULL ? winner->dot : 0, op->dot);
	else if (!is_unchanged)
		o->event = is_bitmap ? "setbit" : appends ? "append" : "setrange";
	return true;
}

static bool apply_rewrite(const struct object *o, const struct string_cell *s, struct op *op)
{
	const struct item *value = cell_find(&s->cell, ITEM_VALUE, wire_u64(&op->payload));
	struct patch p;
	if (!patch_decode(&op->payload, op->dot, &p))
		return false;
	if (value == NULL)
		return true;
	if (value->floor == 0 || value->use == STRING_HLL)
		return false;
	patch_apply(o, &s->cell, value, &p, op->seen);
	if (cell_sole_value(&s->cell) == NULL)
		show_patch(o, &p);
	return true;
}

static bool apply(struct object *o, struct op *op)
{
	struct string_cell s = string_load(o);
	struct change change;
	struct slice registers;
	o->event_class = NOTIFY_STRING;
	switch (wire_u8(&op->payload)) {
	case STRING_OP_CHANGE:
		if (!change_decode(o, op, &change))
			return false;
		if (!string_store(o, &s, cell_apply(&s.cell, &change)))
			o->event = NULL;
		return true;
	case STRING_OP_PATCH:
		return apply_patch_op(o, &s, op);
	case STRING_OP_REWRITE:
		return apply_rewrite(o, &s, op);
	case STRING_OP_HLL:
		registers = wire_take(&op->payload, op->payload.left);
		if (!hyperloglog_registers_are_valid(registers))
			return false;
		o->event = apply_registers(o, &s, op->seen, registers) ? "pfadd" : NULL;
		return true;
	default:
		return false;
	}
}

static void dump(struct object *o, struct buf *out)
{
	const struct string_cell s = string_load(o);
	struct buf *cell = replica_buffer(o->r);
	cell_encode(&s.cell, 0, true, cell);
	wire_put_bytes(out, slice_of_buf(cell));
	CELL_EACH (item, &s.cell) {
		if (item->kind != ITEM_VALUE || item->floor == 0)
			continue;
		size_t begin = wire_begin_section(out);
		patch_dump(o, item, out);
		wire_end_section(out, begin);
	}
}

static void dump_history(struct object *o, struct buf *out)
{
	const struct string_cell s = string_load(o);
	CELL_EACH (item, &s.cell) {
		if (item->kind != ITEM_VALUE || item->floor == 0)
			continue;
		wire_put_u64(out, item->floor);
		patch_dump(o, item, out);
	}
}

/* Merges what a peer has changed in place into the same value here. */
static bool merge_in_place(struct object *o, const struct item *theirs, struct slice ranges,
			   const struct sides *sides)
{
	struct string_cell s = string_load(o);
	const struct item *own = cell_find(&s.cell, ITEM_VALUE, theirs->dot);
	if (own == NULL)
		return true;
	const struct patch bits = { .to = theirs->value.len * 8, .bytes = theirs->value.ptr };
	if (own->use == STRING_HLL) {
		const struct place place = string_place(o, &s.cell, own);
		struct buf *registers = replica_buffer(o->r);
		patch_note_dropped(o, own->dot, theirs->floor, (struct slice){ 0 });
		hyperloglog_registers(theirs->value, registers);
		(void)hyperloglog_raise(o, &place, slice_of_buf(registers));
	} else if (!patch_merge(o, theirs, &bits, ranges, sides, EXCERPT_WHOLE)) {
		return false;
	}
	s = string_load(o);
	(void)string_store(o, &s, CHANGED_VALUE);
	return true;
}

static bool merge(struct object *o, struct wire *state, const struct sides *sides)
{
	struct string_cell s = string_load(o);
	struct cell theirs = cell_make(o->r);
	if (state->left > 0 && !cell_decode(&theirs, 0, wire_bytes(state)))
		return false;
	if (string_store(o, &s, cell_merge(&s.cell, &theirs, sides)))
		change_set_event(o, EVENT_WRITE);
	unsigned mark = replica_mark(o->r);
	CELL_EACH (item, &theirs) {
		if (item->kind == ITEM_VALUE && item->floor != 0 &&
		    !merge_in_place(o, item, wire_section(state), sides))
			return false;
		replica_release(o->r, mark);
	}
	return !state->is_bad;
}

/* ---- windows, in bytes ---- */

/* Only the first window of a walk creates values. A client may replace the string during the walk,
 * and the later windows would give the new value an end without its start. */
enum window_flag {
	WINDOW_CREATES = 1, /* later windows have the rest of each value */
	WINDOW_IS_LAST = 2, /* of those */
};

static bool dump_window(struct object *o, const struct vector *seen, struct value_window *w,
			struct buf *within, uint64_t bytes_max, struct buf *out)
{
	const struct string_cell s = string_load(o);
	const uint64_t step = MIN(o->r->config.piece_bytes, bytes_max);
	struct buf *cell = replica_buffer(o->r);
	uint64_t end = 0;
	(void)within;
	cell_encode(&s.cell, 0, false, cell);
	wire_put_u8(out, w->from == 0 && w->to == UINT64_MAX ? WINDOW_CREATES : 0);
	wire_put_bytes(out, slice_of_buf(cell));
	CELL_EACH (item, &s.cell) {
		if (item->kind == ITEM_PART || item->use == STRING_HLL)
			return false;
		if (item->kind == ITEM_VALUE)
			wire_put_varint(out, item->value.len);
		end = MAX(end, MIN(item->value.len, w->to));
	}
	const unsigned mark = replica_mark(o->r);
	for (const size_t full = out->len + step; w->from < end && out->len < full;) {
		const struct value_window bytes = { w->from, MIN(w->from + step, end) };
		CELL_EACH (item, &s.cell) {
			if (item->kind == ITEM_VALUE)
				patch_dump_unseen(o, item, seen, bytes, out);
		}
		w->from = bytes.to;
		replica_release(o->r, mark);
	}
	if (w->from >= end) {
		out->data[0] |= w->to == UINT64_MAX ? WINDOW_IS_LAST : 0;
		w->from = w->to;
	}
	return true;
}

/* The values get their lengths, but no bytes. */
static unsigned decode_window(struct wire *state, struct cell *ret)
{
	const unsigned flags = wire_u8(state);
	(void)wire_require(state, cell_decode(ret, 0, wire_bytes(state)));
	CELL_EACH (item, ret) {
		item->value.len = item->kind == ITEM_VALUE ? wire_varint(state) : 0;
		(void)wire_require(state, item->kind != ITEM_PART && item->use != STRING_HLL &&
						  item->value.len <= EFFECT_BYTES_MAX);
	}
	return flags;
}

/* A new value begins empty. Its floor keeps the cell explicit while it is written. */
static void merge_items(const struct object *o, const struct cell *theirs, bool creates,
			const struct sides *sides)
{
	struct string_cell s = string_load(o);
	struct cell empty = cell_make(o->r);
	CELL_EACH (item, theirs) {
		if (item->kind != ITEM_VALUE)
			cell_put(&empty, item);
		else if (creates || cell_find(&s.cell, ITEM_VALUE, item->dot) != NULL)
			cell_put(&empty, &(struct item){ .use = item->use,
							 .dot = item->dot,
							 .value = { (const uint8_t *)"", 0 },
							 .floor = 1 });
	}
	(void)string_store(o, &s, cell_merge(&s.cell, &empty, sides));
}

/* Returns false if the excerpt, which may be empty, is malformed. A value that this node had never
 * seen has only the bytes of earlier windows. */
static bool merge_excerpt(const struct object *o, const struct item *theirs, const struct patch *p,
			  struct slice ranges, const struct sides *sides)
{
	struct string_cell s = string_load(o);
	struct item *own = cell_find(&s.cell, ITEM_VALUE, theirs->dot);
	if (own == NULL || (p->from == p->to && p->to <= own->value.len * 8))
		return true;
	if (own->use == STRING_HLL || p->to > theirs->value.len * 8)
		return false;
	if (own->floor == 0) {
		own->floor = 1;
		string_store_meta(o, &s);
	}
	if (p->from == p->to)
		patch_apply(o, &s.cell, own, p, NULL);
	else if (!patch_merge(o, theirs, p, ranges, sides,
			      vector_covers(sides->ours, own->dot) ? EXCERPT_PART
								   : EXCERPT_OF_NEW_VALUE))
		return false;
	if (cell_sole_value(&s.cell) == NULL)
		show_patch(o, p);
	return true;
}

static bool merge_window(struct object *o, struct wire *state, const struct sides *sides)
{
	struct cell theirs = cell_make(o->r);
	const unsigned flags = decode_window(state, &theirs), mark = replica_mark(o->r);
	if (!state->is_bad)
		merge_items(o, &theirs, flags & WINDOW_CREATES, sides);
	if (state->is_bad || sides->ours == sides->theirs)
		return !state->is_bad;
	CELL_EACH (item, &theirs) {
		const struct patch end = { item->value.len * 8, item->value.len * 8, item->dot,
					   NULL };
		if (item->kind == ITEM_VALUE &&
		    !merge_excerpt(o, item, &end, (struct slice){ 0 }, sides))
			return false;
	}
	for (struct patch p; state->left > 0; replica_release(o->r, mark)) {
		const struct item *item = cell_find(&theirs, ITEM_VALUE, wire_u64(state));
		if (item == NULL || !patch_decode(state, 0, &p) ||
		    !merge_excerpt(o, item, &p, wire_section(state), sides))
			return false;
	}
	const struct string_cell s = string_load(o);
	CELL_EACH (item, &theirs) {
		if ((flags & WINDOW_IS_LAST) && item->kind == ITEM_VALUE && item->floor != 0 &&
		    cell_find(&s.cell, ITEM_VALUE, item->dot) != NULL)
			patch_note_dropped(o, item->dot, item->floor, item->witnesses);
	}
	return !state->is_bad;
}

static struct value_window window_written(struct wire payload)
{
	const unsigned op = wire_u8(&payload);
	struct patch p;
	if (op == STRING_OP_CHANGE) {
		const unsigned event = wire_u8(&payload);
		return event == EVENT_EXPIRE || event == EVENT_PERSIST ? (struct value_window){ 0 }
								       : WINDOW_ALL;
	}
	(void)wire_take(&payload, op == STRING_OP_REWRITE ? sizeof(uint64_t) : 1);
	return op != STRING_OP_HLL && patch_get_bits(&payload, EFFECT_BYTES_MAX, &p)
		       ? (struct value_window){ p.from / 8, (p.to + 7) / 8 }
		       : WINDOW_ALL;
}

/* WINDOW_ALL is left to the task for the whole object, which can be postponed. */
static void list_written(struct wire payload, uint64_t dot, struct buf *windows, struct buf *within)
{
	const struct value_window w = window_written(payload);
	(void)dot;
	(void)within;
	if (w.to != UINT64_MAX)
		buf_append(windows, &w, sizeof(w));
}

/* Several values are stored beside the one that clients read. */
static int64_t stored_bytes(const struct cell *c)
{
	uint64_t sum = 0, longest = 0;
	CELL_EACH (item, c) {
		sum += item->value.len;
		longest = MAX(longest, item->value.len);
	}
	return (int64_t)(cell_sole_value(c) != NULL ? sum : sum + longest);
}

static int64_t window_growth(struct object *o, struct wire *state, const struct sides *sides)
{
	struct string_cell s = string_load(o);
	struct cell theirs = cell_make(o->r);
	(void)decode_window(state, &theirs);
	(void)cell_merge(&s.cell, &theirs, sides);
	CELL_EACH (item, &theirs) {
		struct item *own = cell_find(&s.cell, item->kind, item->dot);
		if (own != NULL)
			own->value.len = MAX(own->value.len, item->value.len);
	}
	return stored_bytes(&s.cell) - stored_bytes(&s.stored);
}

static const struct window_type windows = { dump_window, merge_window, list_written,
					    .growth = window_growth };

/* Unlike a collection, the string sends its own removal, because the key's TTL has to stay. */
static void record_removal(struct object *o)
{
	string_clear(o, CLEAR_VALUES | CLEAR_OWN_PARTS);
}

static bool convert(struct object *o, struct conversion *c)
{
	struct entry *e = object_data(o);
	(void)c;
	(void)mut_ttl_set(o->sh, o->db, o->key, e, entry_expire(e)); /* for its stamp */
	return true;
}

/* The TTL is in the string's own cell, which record() has updated. */
static bool outlives_removal(const struct effect *e)
{
	(void)e;
	return false;
}

static void read_prior(const struct replica *r, const struct entry *e, struct slice member,
		       struct prior *p)
{
	(void)member;
	char digits[NUM_I64_MAX];
	struct slice value;
	value.ptr = entry_string(e, digits, &value.len);
	p->exists = true;
	p->dot = e->stamp;
	p->expire_ms = entry_expire(e);
	p->use = hyperloglog_use_of(value);
	if (value.len <= NUM_LD_MAX || hyperloglog_needs_before(value, &r->sh->recording.intent))
		buf_append(&p->value, value.ptr, value.len);
}

static void drop_derived(struct object *o)
{
	struct string_cell s = string_load(o);
	s.cell.count = 0;
	string_store_meta(o, &s);
}

static const char *const events[EVENT__COUNT] = {
	[EVENT_WRITE] = "set",
	[EVENT_INCREMENT] = "incrby",
	[EVENT_INCREMENT_FLOAT] = "incrbyfloat",
	[EVENT_EXPIRE] = "expire",
	[EVENT_PERSIST] = "persist",
};

/* ---- the digest of a string and its cell (object/digest.c) ---- */

enum { BLOCK_BYTES = DIGEST_PIECE * DIGEST_BYTES_PER_WORK };

/* Adds one block of a value. Returns true after the last. */
static bool digest_block(const struct object *o, struct digest *d, uint64_t dot, struct slice value)
{
	uint64_t offset = d->cursor.at < value.len ? d->cursor.at : value.len;
	if (hyperloglog_use_of(value) == STRING_HLL) {
		struct buf *registers = replica_buffer(o->r);
		hyperloglog_registers(value, registers);
		digest_add(d, o, digest_bytes(d, dot, slice_of_buf(registers)));
		d->work += DIGEST_PIECE / 2;
		return true;
	}
	struct slice block = { value.ptr + offset, value.len - offset };
	block.len = block.len < BLOCK_BYTES ? block.len : BLOCK_BYTES;
	digest_add(d, o, digest_bytes(d, digest_mix(dot, offset), block));
	d->cursor.at = offset + block.len;
	return d->cursor.at == value.len;
}

/* Nodes may differ in unordered ranges until those are written again. */
static void skip_if_unordered(const struct object *o, const struct cell *c)
{
	CELL_EACH (item, c) {
		if (item->kind != ITEM_VALUE || item->floor <= 1)
			continue;
		const struct place ranges = ranges_of(o, item->dot);
		if (ranges_have_unordered(o, &ranges))
			audit_note_write(o->r, o->db, o->key);
	}
}

/* The parts are the items of the cell, then the data. A sole value is the data. */
static bool string_digest(struct object *o, struct digest *d)
{
	const struct place data = { o->data_db, *o->key };
	if (d->is_plain)
		return digest_block(o, d, 0, string_read(o, &data));
	const struct string_cell s = string_load(o);
	if (d->cursor.part == 0 && d->cursor.at == 0)
		skip_if_unordered(o, &s.cell);
	if (cell_sole_value(&s.cell) != NULL)
		d->cursor.part = s.cell.count;
	for (; d->cursor.part < s.cell.count; d->cursor.part++, d->cursor.at = 0) {
		const struct item *item = &s.cell.items[d->cursor.part];
		if (item->kind == ITEM_VALUE && !digest_block(o, d, item->dot, item->value))
			return false;
	}
	if (!digest_block(o, d, 0, string_read(o, &data)))
		return false;
	digest_add(d, o, digest_items(0, &s.cell));
	return true;
}

/* ---- plain partitions ---- */

static struct slice bytes_of(const struct entry *e, char digits[NUM_I64_MAX])
{
	struct slice value = { 0 };
	if (e != NULL && entry_type(e) == TYPE_STRING)
		value.ptr = entry_string(e, digits, &value.len);
	return value;
}

/* Each node encodes the registers of a HyperLogLog in its own way. */
static bool may_differ(const struct entry *e)
{
	char digits[NUM_I64_MAX];
	return hyperloglog_use_of(bytes_of(e, digits)) == STRING_HLL;
}

static void name_event(struct object *o, const struct effect *e, unsigned use)
{
	char digits[NUM_I64_MAX];
	change_set_event(o, change_event_of(e));
	/* Only the first effect of a command has the hint. */
	if (e->kind == EFFECT_STRING_PATCH || e->kind == EFFECT_STRING_EDIT
		    ? use == STRING_HLL || (use == STRING_PLAIN && may_differ(object_data(o)))
		    : use == STRING_HLL && e->kind == EFFECT_STRING_SET)
		o->event = "pfadd";
	else if (e->kind == EFFECT_STRING_PATCH && use == STRING_BITMAP)
		o->event = "setbit";
	else if (e->kind == EFFECT_STRING_PATCH)
		o->event =
			e->offset == bytes_of(object_data(o), digits).len ? "append" : "setrange";
}

static void restate(struct object *o)
{
	char digits[NUM_I64_MAX];
	struct entry *e = object_data(o);
	struct buf *copy = replica_buffer(o->r);
	const struct slice value = bytes_of(e, digits);
	buf_append(copy, value.ptr, value.len);
	(void)mut_string_set(o->sh, o->db, o->key, e, copy->data, copy->len, entry_expire(e));
}

const struct object_type string_object = {
	OBJECT_METHODS(record, record_removal, apply, dump, merge, string_digest, convert,
		       outlives_removal),
	.read_prior = read_prior,
	.windows = &windows,
	.dump_history = dump_history,
	.sweep = string_sweep,
	.drop_derived = drop_derived,
	.name_event = name_event,
	.may_differ = may_differ,
	.restate = restate,
	.events = events,
};
