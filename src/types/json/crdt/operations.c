/* Turns a client's changes into operations, and applies those of peers.
 *
 *   operation:  steps u8 | an item for each step from the top | kind u8 | one of:
 *   SET, ADD    item | text                   into the container that the steps lead to
 *   DELETE      item                          its slot
 *   CLEAR       first position | last position
 *   INCREMENT   counter (updates.c)           of the value that the steps lead to
 *   APPEND      text
 */
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "bulkhead/store/notify.h"
#include "cell/cell-local.h"
#include "types/json/crdt/document-local.h"

/* SET and ADD differ only in their keyspace event. */
enum kind { OP_SET, OP_ADD, OP_DELETE, OP_CLEAR, OP_INCREMENT, OP_APPEND, OP__COUNT };
static const char *const events[OP__COUNT] = { "json.set", "json.arrinsert", "json.del",
					       "json.del", "json.numincrby", "json.strappend" };

/* ---- recording ---- */

static const struct removal everything = { .takes_originals = true };

static uint64_t own_dot(const struct scope *s)
{
	return s->d->o->sh->tx.fixed_stamp;
}

static struct json_item visible_item(const struct scope *s, struct json_step step)
{
	struct json_item item = { .position = NO_BYTES };
	(void)require(s->d, json_item_at(s, step.index, &item));
	item.name = step.name;
	return item;
}

/* Appends the steps to a location, and returns the value there. */
static struct scope record_steps(struct scope s, struct json_bytes location, struct buf *op)
{
	struct json_step step = { 0 };
	wire_put_u8(op, 1 + json_location_depth(location));
	do {
		const struct json_item item = visible_item(&s, step);
		json_item_encode(op, &item);
		s = json_enter(&s, &item);
	} while (json_location_next(&location, &step));
	return s;
}

/* The data has `added` more children than before the change. */
static void begin_edits(const struct scope *s, int64_t added)
{
	if (!json_is_edited(s))
		json_begin_edits(s, (uint32_t)(json_count(json_scope_value(s)) - added));
}

/* Like the functions below, appends the operation up to its text, and returns that. */
static struct json_value record_set(const struct scope *top, struct json_change c, struct buf *op)
{
	const struct json_value text = json_text(c.value.ptr, c.value.len);
	struct json_step last = { 0 };
	(void)json_location_pop(&c.member, &last);
	const struct scope s = record_steps(*top, c.member, op);
	begin_edits(&s, 0);
	struct json_item item = visible_item(&s, last);
	item.dot = own_dot(&s);
	json_slot_write(&s, &item, &text, &everything);
	wire_put_u8(op, OP_SET);
	json_item_encode(op, &item);
	return text;
}

static struct json_value record_insert(const struct scope *s, const struct json_change *c,
				       struct buf *op)
{
	const struct json_value text = json_text(c->value.ptr, c->value.len);
	struct json_child child;
	if (!json_child_at(text, 0, &child)) {
		json_append_record(s, own_dot(s), c->range.count);
		wire_put_u8(op, OP_APPEND);
		return text;
	}
	(void)require(s->d, c->range.count == 1); /* each item needs a dot of its own */
	begin_edits(s, 1);
	const struct json_item item = { json_new_position(s, c->range.first, own_dot(s)),
					child.name, .dot = own_dot(s) };
	json_item_put(s, &item);
	wire_put_u8(op, child.name.len > 0 ? OP_SET : OP_ADD);
	json_item_encode(op, &item);
	return child.value;
}

static void record_remove(const struct scope *s, const struct json_change *c, struct buf *op)
{
	begin_edits(s, -(int64_t)c->range.count);
	struct json_item first = visible_item(s, (struct json_step){ c->range.first, c->value });
	if (c->range.count == 1) {
		wire_put_u8(op, OP_DELETE);
		json_item_encode(op, &first);
		json_slot_write(s, &first, NULL, &everything);
		return;
	}
	struct json_item last =
		visible_item(s, (struct json_step){ .index = c->range.first + c->range.count - 1 });
	/* A member's losers may lie anywhere, so commands remove one member or all. */
	if (first.name.len > 0 && require(s->d, json_count(json_scope_value(s)) == 0))
		first.position = last.position = NO_BYTES;
	wire_put_u8(op, OP_CLEAR);
	wire_put_bytes(op, slice_of(first.position));
	wire_put_bytes(op, slice_of(last.position));
	json_slots_clear(s, first.position, last.position, &everything);
}

static struct json_value record_inside(const struct scope *top, const struct json_change *c,
				       struct buf *op)
{
	if (c->operation == JSON_OP_SET)
		return record_set(top, *c, op);
	const struct scope s = record_steps(*top, c->member, op);
	if (c->operation == JSON_OP_INSERT)
		return record_insert(&s, c, op);
	if (c->operation == JSON_OP_REMOVE) {
		record_remove(&s, c, op);
	} else {
		wire_put_u8(op, OP_INCREMENT);
		json_counter_record(&s, c, op);
	}
	return json_text("", 0);
}

void json_record_root(const struct scope *top)
{
	if (top->d->is_bad || rope_sums(json_records(top->d->meta.entry)).blocks > 1)
		json_drop_metadata(top->d);
	json_item_put(top, &(struct json_item){ .dot = own_dot(top) });
}

void json_record_effect(struct object *o, const struct effect *e)
{
	const struct json_change change = json_change_of(e);
	const bool is_whole = change.operation == JSON_OP_SET && change.member.len == 0;
	struct buf *op = replica_buffer(o->r);
	struct document d;
	const struct scope top = json_open(&d, o);
	d.is_recording = true;
	struct json_value text = is_whole ? json_text(change.value.ptr, change.value.len)
					  : record_inside(&top, &change, op);
	/* The write cannot fail any more. If the records do not fit it, it becomes a write of the
	 * whole document, which replaces them on every node. */
	if (d.is_bad)
		text = json_root(d.data.entry);
	if (is_whole || d.is_bad) {
		json_record_root(&top);
		buf_clear(op);
		wire_put_u8(op, 0);
		wire_put_u8(op, OP_SET);
		json_item_encode(op, &(struct json_item){ .dot = own_dot(&top) });
	}
	struct buf *out = object_op_begin(o);
	buf_append(out, op->data, op->len);
	json_print(out, text);
	object_op_end(o);
}

/* ---- reading ---- */

static struct json_slots read_slot(struct wire *op)
{
	const struct json_bytes position = bytes_of(wire_bytes(op));
	(void)wire_varint(op);
	const struct json_bytes name = bytes_of(wire_bytes(op));
	return name.len > 0 ? (struct json_slots){ name, NO_BYTES, NO_BYTES }
			    : (struct json_slots){ NO_BYTES, position, position };
}

bool json_read_target(struct wire op, struct json_target *ret)
{
	const uint8_t *begin = op.at;
	const unsigned depth = wire_u8(&op);
	for (unsigned i = 0; i < depth; i++)
		(void)read_slot(&op);
	*ret = (struct json_target){ { begin, (size_t)(op.at - begin) },
				     .slots = { NO_BYTES, NO_BYTES, NO_BYTES } };
	const unsigned kind = wire_u8(&op);
	ret->is_append = kind == OP_APPEND;
	if (kind < OP_CLEAR) {
		ret->slots = read_slot(&op);
	} else if (kind == OP_CLEAR) {
		ret->slots.first = bytes_of(wire_bytes(&op));
		ret->slots.last = bytes_of(wire_bytes(&op));
	}
	return depth > 0 && !op.is_bad;
}

/* ---- applying ---- */

static struct json_value take_text(struct wire *in)
{
	const struct slice rest = wire_take(in, in->left);
	return json_text((const char *)rest.ptr, rest.len);
}

static void apply_to_container(const struct scope *s, enum kind kind, struct op *op)
{
	const struct removal removal = { .takes_originals = true, .seen = op->seen };
	const struct json_value container = json_scope_value(s);
	const bool is_object = json_kind(container) == JSON_KIND_OBJECT;
	struct wire *in = &op->payload;
	if (!json_is_container(container) || !require(s->d, s->depth <= JSON_DEPTH_MAX))
		return;
	begin_edits(s, 0);
	if (kind == OP_CLEAR) {
		const struct json_bytes first = bytes_of(wire_bytes(in)),
					last = bytes_of(wire_bytes(in));
		const bool is_range =
			json_position_is_valid(s, first) && json_position_is_valid(s, last);
		if (require(s->d, is_range || first.len + last.len == 0) && is_range != is_object)
			json_slots_clear(s, first, last, &removal);
		return;
	}
	const struct json_item item = json_item_decode(s, in);
	const struct json_value text = take_text(in);
	if (kind != OP_DELETE)
		(void)require(s->d, item.dot == op->dot &&
					    json_is_canonical(text, JSON_DEPTH_MAX - s->depth));
	if (!s->d->is_bad && is_object == (item.name.len > 0))
		json_slot_write(s, &item, kind != OP_DELETE ? &text : NULL, &removal);
}

bool json_apply(struct object *o, struct op *op)
{
	struct wire *in = &op->payload;
	struct document d;
	struct scope s = json_open(&d, o);
	for (unsigned steps = wire_u8(in); steps > 0; steps--) {
		struct json_item item = json_item_decode(&s, in);
		if (d.is_bad || !json_item_find(&s, &item)) {
			conflict_note(o, CONFLICT_CHANGE_LOST, 0, op->dot);
			return !d.is_bad;
		}
		s = json_enter(&s, &item);
	}
	const unsigned kind = wire_u8(in);
	if (kind >= (s.depth > 0 ? OP__COUNT : OP_ADD))
		return false;
	if (kind == OP_INCREMENT)
		json_counter_merge(&s, *in);
	else if (kind == OP_APPEND)
		json_append_merge(&s, op->dot, take_text(in));
	else
		apply_to_container(&s, kind, op);
	o->event = d.has_changed ? events[kind] : NULL;
	o->event_class = NOTIFY_MODULE;
	return !d.is_bad;
}
