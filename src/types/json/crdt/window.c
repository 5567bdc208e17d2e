/* Sends and merges a document that fits in no message, window by window (ADR 207).
 *
 * All nodes number the parts of a value alike, by *steps*. A container's are the ordinals of its
 * originals, and after them the dots of its items. A string's are 0 for its first bytes, and the
 * dots of its appends. The document is walked depth first in that order, and a window is a stretch
 * of the walk. It lists the children that exist there, and has the text that the receiver lacks.
 *
 *   window:   the memory that its text and records take, u64 | outline of the top
 *   outline:  is_edited u8 | entries as a section | slots | first step varint | end varint
 *             | as a byte string, (gap varint | count varint) for the steps that exist
 *   entry:    item with its name | text | is_new u8 | if so, the slot's dots as a byte string
 *             | as a section, its outline, pieces or counter
 *   piece:    step varint | offset varint | bytes as a byte string
 *   slots:    name | first position | last position; all are empty for every slot
 *
 * A new value that is large or has edits is *opened*: it is sent empty, and filled by the walk.
 * A new entry with the dot 0 has consecutive originals, in a container of their own.
 *
 * A write during the comparison gets a walk of its own, over the slots or the value that it has
 * changed. A window's name says where its walk is:
 *
 *   within:   depth u8 | the items that lead to that value | slots | a varint for each inner step
 *
 * Invariant: the walk that opens a value also completes it. Another one leaves no gap in it.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "types/json/crdt/document-local.h"

enum {
	ROOM_SHARE = 4,    /* of the largest state; a member's name may exceed that */
	RECORD_BYTES = 64, /* in memory, without its prefix and a counter */
};

static void put_slots(struct buf *out, const struct json_slots *slots)
{
	wire_put_bytes(out, slice_of(slots->name));
	wire_put_bytes(out, slice_of(slots->first));
	wire_put_bytes(out, slice_of(slots->last));
}

static struct json_slots read_slots(const struct scope *s, struct wire *in)
{
	const struct json_value name = wire_text(in);
	struct json_slots slots = { json_text_bytes(name), bytes_of(wire_bytes(in)), NO_BYTES };
	slots.last = bytes_of(wire_bytes(in));
	const bool is_object = json_kind(json_scope_value(s)) == JSON_KIND_OBJECT;
	if (name.len > 0)
		(void)require(s->d, is_object && name.text[0] == '"' && json_is_canonical(name, 0));
	if (slots.first.len + slots.last.len > 0)
		(void)require(s->d, !is_object && json_position_is_valid(s, slots.first) &&
					    json_position_is_valid(s, slots.last));
	(void)require(s->d, !in->is_bad);
	return slots;
}

/* ---- the walk ---- */

struct walk {
	const struct vector *seen;
	struct buf *out;
	int64_t room; /* for `out` */
	bool has_advanced;
	uint64_t added_bytes;
	struct wire start; /* the inner steps at which the last window has stopped */
	struct buf *stop;  /* those at which this one does: u64s, the innermost first */
};

/* The walk's place in one container. */
struct level {
	const struct scope *s;
	struct json_slots slots;
	bool is_unseen;      /* the receiver lacks its originals */
	uint64_t from, next; /* the steps that are listed */
	struct buf *listed;
};

static const struct json_slots all_slots = { { "", 0 }, { "", 0 }, { "", 0 } };

static void outline_value(const struct scope *s, struct walk *w, struct json_slots slots,
			  struct value_window steps, bool is_unseen);

static int64_t room_left(const struct walk *w)
{
	return w->room - (int64_t)w->out->len;
}

static bool is_full(const struct walk *w)
{
	return w->stop->len > 0 || (w->has_advanced && room_left(w) <= 0);
}

/* Counts what the receiver gains. */
static void note_added(struct walk *w, const struct scope *s, unsigned records, uint64_t bytes)
{
	w->added_bytes += records * (RECORD_BYTES + s->prefix.len) + bytes;
}

/* Returns true if the last window has stopped inside that step. */
static bool is_resumed(struct walk *w, uint64_t step, uint64_t from)
{
	if (step != from)
		w->start.left = 0;
	return w->start.left > 0;
}

static void advance(struct walk *w)
{
	w->start.left = 0;
	w->has_advanced = true;
}

static void list_steps(struct level *l, struct walk *w, uint64_t step, uint32_t count)
{
	const size_t before = l->listed->len;
	wire_put_varint(l->listed, step - l->next);
	wire_put_varint(l->listed, count);
	l->next = step + count;
	w->room -= (int64_t)(l->listed->len - before);
	advance(w);
}

/* Returns false if it has stopped. */
static bool put_pieces(const struct scope *s, struct walk *w, uint64_t step,
		       struct json_range range, uint64_t at)
{
	const struct json_value v = json_scope_value(s);
	struct buf *bytes = scope_buffer(s);
	for (uint64_t len; at < range.count; at += len, advance(w)) {
		struct json_run run = { .text = v };
		uint32_t skipped = range.first + (uint32_t)at;
		if (is_full(w)) {
			wire_put_u64(w->stop, at);
			wire_put_u64(w->stop, step);
			return false;
		}
		if (v.source != NULL)
			(void)v.source->seek(v.node, &skipped, &run);
		buf_clear(bytes);
		json_decode_string(bytes, run.text);
		if (skipped >= bytes->len)
			break;
		len = MIN(bytes->len - skipped, range.count - at);
		wire_put_varint(w->out, step);
		wire_put_varint(w->out, at);
		wire_put_bytes(w->out,
			       (struct slice){ (const uint8_t *)bytes->data + skipped, len });
		note_added(w, s, step != 0 && at == 0, len);
	}
	return true;
}

static void outline_string(const struct scope *s, struct walk *w, struct value_window steps,
			   bool is_unseen)
{
	const unsigned mark = replica_mark(s->d->o->r);
	const uint64_t offset = w->start.left > 0 ? wire_varint(&w->start) : 0;
	uint32_t at = json_count(json_scope_value(s)) - json_appended_from(s, steps.from);
	if (is_unseen && steps.from == 0 &&
	    !put_pieces(s, w, 0, (struct json_range){ 0, at }, offset))
		return;
	for (const struct json_record *r =
		     json_records_from(s->d->meta.entry,
				       json_numbered_key(s, TAG_APPEND, steps.from));
	     json_has_tag(s, r, TAG_APPEND); at += r->link.weight, r = rope_next(r)) {
		const uint64_t dot = json_key_number(s, r);
		if (dot >= steps.to ||
		    (!vector_covers(w->seen, dot) &&
		     !put_pieces(s, w, dot, (struct json_range){ at, r->link.weight },
				 dot == steps.from ? offset : 0)))
			return;
		replica_release(s->d->o->r, mark);
	}
}

static bool has_edits(const struct scope *s)
{
	const struct json_record *r = json_records_from(s->d->meta.entry, s->prefix);
	return json_has_tag(s, r, TAG_APPEND) || json_has_tag(s, r, TAG_COUNTER) ||
	       json_has_tag(s, r, TAG_EDITED) || json_has_tag(s, r, TAG_OF_ORIGINAL);
}

static bool is_divisible(struct json_value v)
{
	return json_is_container(v) || json_kind(v) == JSON_KIND_STRING;
}

static struct json_value emptied(struct json_value v)
{
	return is_divisible(v) ? json_empty(v.text[0]) : v;
}

/* `slot` is NULL unless the entry is new. Returns the section for what it contains. */
static size_t begin_entry(const struct json_item *item, struct json_value text,
			  const struct buf *slot, struct buf *out)
{
	json_item_encode(out, item);
	wire_put_varint(out, text.len);
	json_print(out, text);
	wire_put_u8(out, slot != NULL);
	if (slot != NULL)
		wire_put_bytes(out, slice_of_buf(slot));
	return wire_begin_section(out);
}

/* `is_open`: it is an original that has been sent empty. */
static void outline_child(const struct level *l, struct walk *w, struct json_item item,
			  bool is_open)
{
	const struct scope *s = l->s;
	const bool is_unseen = item.dot != 0 ? !vector_covers(w->seen, item.dot) : l->is_unseen;
	const bool is_new = is_unseen && item.dot != 0 && w->start.left == 0;
	struct scope inside = json_enter(s, &item);
	struct json_child child;
	is_open |= has_edits(&inside) || w->start.left > 0;
	if (!is_open && !is_new)
		return;
	if (!item.is_loser && json_child_at(json_scope_value(s), item.index, &child))
		item.name = child.name;
	inside = json_enter(s, &item);
	const struct json_value v = json_scope_value(&inside);
	if (w->start.left > 0) /* or a long name would leave each window a single step */
		w->room += (int64_t)item.name.len;
	is_open |= (int64_t)v.len > room_left(w);
	const struct json_value text = is_open ? emptied(v) : v;
	const size_t begin =
		begin_entry(&item, text, is_new ? json_slot_dots(s, &item) : NULL, w->out);
	if (is_new)
		note_added(w, s, 1, item.name.len + text.len);
	const uint64_t from = w->start.left > 0 ? wire_varint(&w->start) : 0;
	if (is_open && !s->d->is_bad)
		outline_value(&inside, w, all_slots, (struct value_window){ from, UINT64_MAX },
			      is_unseen);
	wire_end_section(w->out, begin);
}

/* Appends a child to a text that lacks its closing bracket. */
static void add_to_run(struct buf *run, const struct json_child *child)
{
	buf_append_str(run, run->len > 1 ? "," : "");
	buf_append(run, child->name.ptr, child->name.len);
	buf_append_str(run, child->name.len > 0 ? ":" : "");
	json_print(run, child->value);
}

static struct json_value end_run(struct buf *run)
{
	buf_append_str(run, run->data[0] == '[' ? "]" : "}");
	return json_text(run->data, run->len);
}

/* Sends the first originals of the item, which has `unedited` ones, and returns how many. */
static uint32_t put_originals(const struct level *l, struct walk *w, struct json_item item,
			      uint32_t unedited)
{
	const struct json_value container = json_scope_value(l->s);
	struct buf *run = scope_buffer(l->s);
	struct json_iterator it;
	bool is_open = false;
	uint32_t count = 0;
	buf_append(run, container.text, 1);
	for (json_iterate(&it, container, item.index); !is_open && json_next(&it); count++) {
		struct json_child child = it.child;
		const bool ends = count == unedited || (int64_t)(run->len + child.name.len +
								 child.value.len) > room_left(w);
		if (ends && count > 0)
			break;
		is_open = ends;
		child.value = ends ? emptied(child.value) : child.value;
		add_to_run(run, &child);
	}
	note_added(w, l->s, json_ordinal(item.position) > l->next, run->len);
	wire_end_section(w->out, begin_entry(&item, end_run(run), scope_buffer(l->s), w->out));
	if (is_open)
		outline_child(l, w, item, true);
	return MAX(count, 1);
}

/* Like the next one, returns false if it has stopped. */
static bool outline_originals(struct level *l, struct walk *w)
{
	const struct scope *s = l->s;
	const struct json_range ordinals = json_ordinals(l->slots.first, l->slots.last);
	const uint32_t count = json_count(json_scope_value(s));
	const unsigned mark = replica_mark(s->d->o->r);
	struct json_item item;
	if (l->from >= ORIGINALS_MAX)
		return true;
	for (uint32_t index = json_index_of(s, json_original_position(s, MAX((uint32_t)l->from,
									     ordinals.first)));
	     index < count && json_item_at(s, index, &item) &&
	     json_is_up_to(item.position, l->slots.last);
	     index += item.count, replica_release(s->d->o->r, mark)) {
		if (item.dot != 0)
			continue;
		if (is_full(w))
			return false;
		const uint32_t ordinal = json_ordinal(item.position);
		item.count = MIN(item.count, ordinals.first + ordinals.count - ordinal);
		item.count = MIN(item.count, count - index);
		const bool resumes = is_resumed(w, ordinal, l->from);
		const uint32_t unedited = resumes ? 0 : json_count_unedited(s, &item);
		item.count = MAX(unedited, 1);
		if (l->is_unseen && !resumes)
			item.count = put_originals(l, w, item, unedited);
		else if (unedited == 0)
			outline_child(l, w, item, false);
		list_steps(l, w, ordinal, item.count);
	}
	return w->stop->len == 0;
}

/* An item, by its ITEM or LOSERS record. */
struct written {
	uint64_t dot;
	const struct json_record *record;
};

/* The items with the lowest dots in a range. */
struct lowest {
	struct buf *items;
	size_t count_max;
	struct value_window dots;
};

static void keep_lowest(struct lowest *low)
{
	struct written *items = (void *)low->items->data;
	qsort(items, low->items->len / sizeof(*items), sizeof(*items), num_compare_u64);
	if (low->items->len > low->count_max * sizeof(*items)) {
		low->items->len = low->count_max * sizeof(*items);
		low->dots.to = items[low->count_max].dot;
	}
}

static void consider(struct lowest *low, struct written item)
{
	if (item.dot != 0 && item.dot >= low->dots.from && item.dot < low->dots.to)
		buf_append(low->items, &item, sizeof(item));
	if (low->items->len >= 2 * low->count_max * sizeof(item))
		keep_lowest(low);
}

/* Records are in the order of positions, so each window has to read them all. */
static void find_lowest(const struct level *l, struct lowest *low)
{
	const struct scope *s = l->s;
	const struct json_slots *slots = &l->slots;
	const unsigned mark = replica_mark(s->d->o->r);
	const bool is_member = slots->name.len > 0;
	const struct json_record *r = json_record_from(s, TAG_ITEM, slots->first);
	for (; json_has_tag(s, r, TAG_ITEM) && json_is_up_to(json_key_rest(s, r), slots->last);
	     r = rope_next(r)) {
		struct wire value = wire_of(slice_of(json_record_value(r)));
		consider(low, (struct written){ wire_u64(&value), r });
	}
	for (r = json_record_from(s, TAG_LOSERS, is_member ? slots->name : slots->first);
	     json_has_tag(s, r, TAG_LOSERS) &&
	     json_is_up_to(json_key_rest(s, r), is_member ? slots->name : slots->last);
	     r = rope_next(r)) {
		for (struct wire in = wire_of(slice_of(json_record_value(r))); in.left > 0;)
			consider(low, (struct written){ json_item_decode(s, &in).dot, r });
		replica_release(s->d->o->r, mark);
	}
	keep_lowest(low);
}

static struct json_item item_of(const struct scope *s, struct written written)
{
	struct json_item item = { json_key_rest(s, written.record), NO_BYTES, .count = 1 };
	if (json_has_tag(s, written.record, TAG_ITEM)) {
		item.dot = written.dot;
		item.index = json_index_of(s, item.position);
		return item;
	}
	struct wire in = wire_of(slice_of(json_record_value(written.record)));
	while (item.dot != written.dot && in.left > 0)
		item = json_item_decode(s, &in);
	item.is_loser = true;
	return item;
}

static bool outline_written(struct level *l, struct walk *w)
{
	struct lowest low = { scope_buffer(l->s),
			      (size_t)MAX(room_left(w), 0) / sizeof(struct written) + 1,
			      { MAX(l->from, ORIGINALS_MAX) - ORIGINALS_MAX, UINT64_MAX } };
	const unsigned mark = replica_mark(l->s->d->o->r);
	find_lowest(l, &low);
	const struct written *items = (const void *)low.items->data;
	for (size_t i = 0; i < low.items->len / sizeof(*items); i++) {
		const uint64_t step = ORIGINALS_MAX + items[i].dot;
		if (is_full(w))
			return false;
		(void)is_resumed(w, step, l->from);
		outline_child(l, w, item_of(l->s, items[i]), false);
		list_steps(l, w, step, 1);
		replica_release(l->s->d->o->r, mark);
	}
	return w->stop->len == 0 && low.dots.to == UINT64_MAX;
}

/* Gives a member's slot its position. Returns false if the slot is empty. */
static bool locate_member(struct level *l)
{
	struct json_child member;
	struct json_item item;
	if (l->slots.name.len == 0)
		return true;
	if (!json_find(json_scope_value(l->s), l->slots.name, &member) ||
	    !json_item_at(l->s, member.index, &item))
		return false;
	l->slots.first = l->slots.last = item.position;
	return true;
}

static size_t begin_outline(const struct scope *s, struct buf *out)
{
	wire_put_u8(out, json_is_edited(s));
	return wire_begin_section(out);
}

static void end_outline(struct buf *out, size_t begin, const struct json_slots *slots,
			struct value_window steps, struct slice listed)
{
	wire_end_section(out, begin);
	put_slots(out, slots);
	wire_put_varint(out, steps.from);
	wire_put_varint(out, steps.to);
	wire_put_bytes(out, listed);
}

static void outline_value(const struct scope *s, struct walk *w, struct json_slots slots,
			  struct value_window steps, bool is_unseen)
{
	const struct json_value v = json_scope_value(s);
	if (json_kind(v) == JSON_KIND_STRING) {
		outline_string(s, w, steps, is_unseen);
	} else if (json_is_container(v)) {
		struct level l = { s, slots, is_unseen, steps.from, steps.from, scope_buffer(s) };
		const size_t begin = begin_outline(s, w->out);
		if (is_unseen && json_is_edited(s))
			note_added(w, s, 2, 0); /* EDITED, and the first originals */
		steps.to = UINT64_MAX;
		if (locate_member(&l) && !(outline_originals(&l, w) && outline_written(&l, w))) {
			steps.to = l.next;
			wire_put_u64(w->stop, l.next - (w->stop->len > 0));
		}
		end_outline(w->out, begin, &slots, steps, slice_of_buf(l.listed));
	} else {
		const struct json_record *r =
			json_record_get(s, json_key_of(s, TAG_COUNTER, NO_BYTES));
		if (r != NULL)
			buf_append(w->out, json_record_value(r).ptr, r->value_len);
		if (r != NULL && is_unseen)
			note_added(w, s, 1, r->value_len);
	}
}

/* Follows the name to the walk's value. Returns the name's length without its inner steps. */
static size_t outline_path(const struct scope *s, struct walk *w, unsigned depth,
			   struct value_window steps, const struct buf *name)
{
	if (depth == 0) {
		const struct json_slots slots = read_slots(s, &w->start);
		const size_t len = name->len - w->start.left;
		/* The originals of an unseen value are left to the walk that opens it. */
		if (!s->d->is_bad)
			outline_value(s, w, slots, steps, false);
		return len;
	}
	const size_t outline = begin_outline(s, w->out);
	struct json_item item = json_item_decode(s, &w->start);
	size_t len = 0;
	if (!s->d->is_bad && json_item_find(s, &item)) {
		const struct scope inside = json_enter(s, &item);
		w->room += (int64_t)item.name.len;
		const size_t entry =
			begin_entry(&item, emptied(json_scope_value(&inside)), NULL, w->out);
		len = outline_path(&inside, w, depth - 1, steps, name);
		wire_end_section(w->out, entry);
	}
	end_outline(w->out, outline, &all_slots, (struct value_window){ 0 }, slice_of(NO_BYTES));
	return len;
}

static uint64_t pop_step(struct buf *steps)
{
	uint64_t step;
	memcpy(&step, steps->data + (steps->len -= sizeof(step)), sizeof(step));
	return step;
}

static bool dump_window(struct object *o, const struct vector *seen, struct value_window *steps,
			struct buf *within, uint64_t bytes_max, struct buf *out)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	if (within->len == 0) {
		wire_put_u8(within, 0);
		put_slots(within, &all_slots);
	}
	struct walk w = { seen, out, (int64_t)(bytes_max / ROOM_SHARE),
			  .start = wire_of(slice_of_buf(within)), .stop = replica_buffer(o->r) };
	wire_put_u64(out, 0);
	if (d.data.entry != NULL)
		within->len = outline_path(&top, &w, wire_u8(&w.start), *steps, within);
	memcpy(out->data, &w.added_bytes, sizeof(w.added_bytes));
	steps->from = w.stop->len > 0 ? pop_step(w.stop) : steps->to;
	while (w.stop->len > 0)
		wire_put_varint(within, pop_step(w.stop));
	return !d.is_bad;
}

static void list_written(struct wire op, uint64_t dot, struct buf *windows, struct buf *within)
{
	struct json_target target;
	if (!json_read_target(op, &target))
		return;
	const struct value_window steps =
		target.is_append ? (struct value_window){ dot, dot + 1 } : WINDOW_ALL;
	buf_append(windows, &steps, sizeof(steps));
	buf_append(within, target.steps.ptr, target.steps.len);
	put_slots(within, &target.slots);
}

/* ---- merging ---- */

/* Returns false, and adds none, if the container has one of their places or names. */
static bool add_originals(const struct scope *s, uint32_t ordinal, struct json_value run)
{
	const struct json_value ours = json_scope_value(s);
	const struct json_item item = { json_original_position(s, ordinal),
					.count = json_count(run) };
	const uint32_t index = json_index_of(s, item.position);
	struct json_item next;
	struct json_child child;
	struct json_iterator it;
	if (index > json_count(ours)) /* it has no records that could describe a gap */
		return true;
	if (index < json_count(ours) && json_item_at(s, index, &next) &&
	    json_bytes_compare(next.position,
			       json_original_position(s, ordinal + item.count - 1)) <= 0)
		return false;
	for (json_iterate(&it, run, 0); run.text[0] == '{' && json_next(&it);) {
		if (json_find(ours, it.child.name, &child))
			return false;
	}
	if (json_is_edited(s))
		json_item_put(s, &item);
	json_scope_insert(s, index, run);
	return true;
}

/* A merge that starts over finds some of them in place. */
static void merge_originals(const struct scope *s, uint32_t ordinal, struct json_value run)
{
	struct buf *one = scope_buffer(s);
	const unsigned mark = replica_mark(s->d->o->r);
	struct json_iterator it;
	if (json_count(run) == 0 || !require(s->d, json_count(run) <= ORIGINALS_MAX - ordinal) ||
	    add_originals(s, ordinal, run))
		return;
	for (json_iterate(&it, run, 0); json_next(&it); replica_release(s->d->o->r, mark)) {
		buf_clear(one);
		buf_append(one, run.text, 1);
		add_to_run(one, &it.child);
		(void)add_originals(s, ordinal++, end_run(one));
	}
}

/* From here on, `is_unseen` is true if the write that made the value is new to this node. */
static void merge_pieces(const struct scope *s, struct wire in, const struct sides *sides,
			 bool is_unseen)
{
	const unsigned mark = replica_mark(s->d->o->r);
	for (; in.left > 0; replica_release(s->d->o->r, mark)) {
		const uint64_t dot = wire_varint(&in), offset = wire_varint(&in);
		const struct json_bytes bytes = bytes_of(wire_bytes(&in));
		if (!require(s->d, !in.is_bad && (dot == 0 || vector_covers(sides->theirs, dot))))
			return;
		if (dot == 0 ? is_unseen : !vector_covers(sides->ours, dot))
			json_append_merge_piece(s, dot, offset, bytes);
	}
}

static void merge_outline(const struct scope *s, struct wire in, const struct sides *sides,
			  bool is_unseen);

static void merge_entry(const struct scope *s, struct wire *in, const struct sides *sides,
			bool is_unseen)
{
	const enum json_kind kind = json_kind(json_scope_value(s));
	struct json_item item = json_item_decode(s, in);
	const struct json_value text = wire_text(in);
	const bool is_new = wire_u8(in) != 0;
	struct buf *slot = scope_buffer(s);
	const struct slice dots = is_new ? wire_bytes(in) : slice_of(NO_BYTES);
	const struct wire contents = wire_of(wire_section(in));
	buf_append(slot, dots.ptr, dots.len);
	if (is_new && item.dot == 0) {
		if (require(s->d, !in->is_bad && s->depth > 0 &&
					  json_is_canonical(text, JSON_DEPTH_MAX + 1 - s->depth) &&
					  json_kind(text) == kind) &&
		    is_unseen)
			merge_originals(s, json_ordinal(item.position), text);
		return;
	}
	if (!require(s->d, !in->is_bad && (kind == JSON_KIND_OBJECT) == (item.name.len > 0) &&
				   json_is_canonical(text, JSON_DEPTH_MAX - s->depth) &&
				   (!is_new ||
				    (json_is_edited(s) && vector_covers(sides->theirs, item.dot)))))
		return;
	is_unseen = item.dot != 0 ? !vector_covers(sides->ours, item.dot) : is_unseen;
	if (is_new && is_unseen && !json_item_find(s, &item))
		json_slot_write(s, &item, &text,
				&(struct removal){ true, sides->theirs, slot, NULL });
	if (contents.left == 0 || s->d->is_bad || !json_item_find(s, &item))
		return;
	const struct scope inside = json_enter(s, &item);
	if (json_kind(json_scope_value(&inside)) != json_kind(text))
		return;
	if (json_is_container(text))
		merge_outline(&inside, contents, sides, is_unseen);
	else if (json_kind(text) == JSON_KIND_STRING)
		merge_pieces(&inside, contents, sides, is_unseen);
	else
		json_counter_merge(&inside, contents);
}

static void remove_originals(const struct scope *s, const struct json_slots *slots, uint64_t from,
			     uint64_t to)
{
	if (from >= MIN(to, ORIGINALS_MAX) || s->depth == 0 || slots->name.len > 0)
		return;
	const struct json_range ordinals = json_ordinals(slots->first, slots->last);
	json_originals_remove(s, MAX((uint32_t)from, ordinals.first),
			      (uint32_t)MIN(to, ordinals.first + ordinals.count));
}

static void remove_unlisted(const struct scope *s, struct wire in, const struct vector *theirs)
{
	const struct json_slots slots = read_slots(s, &in);
	const uint64_t from = wire_varint(&in), to = wire_varint(&in);
	const struct value_window dots = { MAX(from, ORIGINALS_MAX) - ORIGINALS_MAX,
					   MAX(to, ORIGINALS_MAX) - ORIGINALS_MAX };
	struct buf *kept = scope_buffer(s);
	struct removal removal = { from == 0 && slots.name.len > 0, theirs, kept, &dots };
	struct wire listed = wire_of(wire_bytes(&in));
	uint64_t next = from;
	while (require(s->d, !in.is_bad) && listed.left > 0) {
		const uint64_t step = next + wire_varint(&listed), count = wire_varint(&listed);
		if (!require(s->d,
			     !listed.is_bad && step >= next && step < to && count <= to - step))
			return;
		remove_originals(s, &slots, next, step);
		next = step + count;
		if (step >= ORIGINALS_MAX)
			wire_put_u64(kept, step - ORIGINALS_MAX);
		else
			removal.takes_originals = false;
	}
	if (s->d->is_bad)
		return;
	remove_originals(s, &slots, next, to);
	if (slots.name.len > 0)
		json_slot_write(s, &(struct json_item){ NO_BYTES, .name = slots.name }, NULL,
				&removal);
	else if (dots.from < dots.to)
		json_slots_clear(s, slots.first, slots.last, &removal);
}

/* Additions come first, so that a replaced value is not absent in between. */
static void merge_outline(const struct scope *s, struct wire in, const struct sides *sides,
			  bool is_unseen)
{
	const unsigned mark = replica_mark(s->d->o->r);
	const bool is_edited = wire_u8(&in) != 0;
	struct wire entries = wire_of(wire_section(&in));
	if (require(s->d, !in.is_bad) && is_edited)
		json_begin_edits(s, json_count(json_scope_value(s)));
	for (; entries.left > 0 && !s->d->is_bad; replica_release(s->d->o->r, mark))
		merge_entry(s, &entries, sides, is_unseen);
	if (is_edited && !s->d->is_bad)
		remove_unlisted(s, in, sides->theirs);
}

static bool merge_window(struct object *o, struct wire *state, const struct sides *sides)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	(void)wire_u64(state);
	if (state->left == 0)
		return !state->is_bad && json_merge(o, state, sides);
	merge_outline(&top, *state, sides, false);
	return !d.is_bad;
}

static uint64_t added_bytes(struct wire state)
{
	return wire_u64(&state) % JSON_BYTES_MAX;
}

const struct window_type json_windows = { dump_window, merge_window, list_written,
					  .added_bytes = added_bytes };
