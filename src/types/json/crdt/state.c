/* The state of a document, and its merge. Two nodes that have the same item had the same originals,
 * so a merge compares only the *edits* since, and copies the items that this node lacks.
 *
 *   state:      the document as a byte string | edits of the top
 *   edits:      nothing if the value has none, and otherwise by its kind:
 *   number      its counter (updates.c)
 *   string      (dot u64 | bytes varint) for each append
 *   container   is_edited u8 | the visible children in order | the losers
 *   child:      item | count varint | a loser's text as a byte string | its edits as a section
 *
 * A container that is not edited itself lists only the children with edits.
 *
 * A document that fits in no message is sent as *outlines*. Each has all edits, but the text of
 * only those items and appends that the receiver lacks and whose dots are in one window.
 *
 *   window:     the bytes that its texts take, u64 | outline of the top
 *   outline:    is_edited u8 | a section with the steps varint between all its sorted dots
 *               | the ranges of its originals, as a byte string | entries
 *   entry:      item with its name | is_whole u8 | text | edits as a section
 *   piece:      dot u64, or 0 for a string's first bytes | offset varint | bytes as a byte string
 *
 * The text of a container or string that is not whole is empty, and its edits are an outline or
 * pieces. A whole entry with the dot 0 has consecutive originals, in a container of their own.
 *
 * A write that fits in no window is *opened*: it is sent empty, and its originals or bytes follow
 * in order, over several windows. So are its large or edited originals. The *path* tells where to
 * go on. It has ordinals and at last an offset, which no edit changes.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "bulkhead/store/notify.h"
#include "types/json/crdt/document-local.h"

static void dump_edits(const struct scope *s, struct buf *out);

static void dump_text(struct json_value v, struct buf *out)
{
	wire_put_varint(out, v.len);
	json_print(out, v);
}

static void dump_child(const struct scope *s, const struct json_item *item, struct buf *out)
{
	const struct scope inside = json_enter(s, item);
	json_item_encode(out, item);
	wire_put_varint(out, item->count);
	dump_text(item->is_loser ? json_scope_value(&inside) : json_text("", 0), out);
	const size_t begin = wire_begin_section(out);
	if (!s->d->is_bad)
		dump_edits(&inside, out);
	wire_end_section(out, begin);
}

/* Returns how many of these originals precede the first with edits. */
static uint32_t count_unedited(const struct scope *s, const struct json_item *item)
{
	const struct json_record *r =
		json_records_from(s->d->meta.entry, json_prefix_of(s, item, 0));
	if (!json_has_tag(s, r, TAG_OF_ORIGINAL))
		return item->count;
	const uint64_t count = json_key_number(s, r) - json_ordinal(item->position);
	return count < item->count ? (uint32_t)count : item->count;
}

static void dump_container(const struct scope *s, struct buf *out)
{
	const unsigned mark = replica_mark(s->d->o->r);
	const bool is_edited = json_is_edited(s);
	struct json_item item;
	wire_put_u8(out, is_edited);
	for (uint32_t index = 0; json_item_at(s, index, &item); index += item.count) {
		const uint32_t unedited = item.dot == 0 ? count_unedited(s, &item) : 0;
		item.count = unedited > 0 ? unedited : 1;
		if (is_edited || unedited == 0)
			dump_child(s, &item, out);
		replica_release(s->d->o->r, mark);
	}
	for (const struct json_record *r = json_record_from(s, TAG_LOSERS, NO_BYTES);
	     json_has_tag(s, r, TAG_LOSERS); r = rope_next(r)) {
		const struct buf *losers = json_losers_of(s, r);
		for (size_t at = 0; at < losers->len; at += sizeof(item))
			dump_child(s, (const void *)(losers->data + at), out);
		replica_release(s->d->o->r, mark);
	}
}

static void dump_edits(const struct scope *s, struct buf *out)
{
	const struct json_record *r = json_records_from(s->d->meta.entry, s->prefix);
	if (json_has_tag(s, r, TAG_COUNTER))
		buf_append(out, json_record_value(r).ptr, r->value_len);
	else if (json_has_tag(s, r, TAG_EDITED) || json_has_tag(s, r, TAG_OF_ORIGINAL))
		dump_container(s, out);
	for (; json_has_tag(s, r, TAG_APPEND); r = rope_next(r)) {
		wire_put_u64(out, json_key_number(s, r));
		wire_put_varint(out, r->link.weight);
	}
}

void json_dump(struct object *o, struct buf *out)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	if (d.data.entry == NULL)
		return;
	dump_text(json_root(d.data.entry), out);
	dump_container(&top, out);
}

/* ---- outlines ---- */

enum { ENTRY_BYTES = 32 };

struct outline {
	const struct vector *seen;
	struct value_window window;
	uint64_t bytes_max;
	struct buf *omitted; /* struct omission */
	struct buf *out;
	uint64_t opened;         /* the dot of that write, or 0 */
	int64_t room;            /* for its text */
	struct buf *path, *rest; /* u32s, the innermost first: to start at, and to go on at */
};

struct omission {
	uint64_t dot, bytes;
};

static void outline_container(const struct scope *s, struct outline *l, bool is_open);

static bool has_edits(const struct scope *s)
{
	const struct json_record *r = json_records_from(s->d->meta.entry, s->prefix);
	return json_has_tag(s, r, TAG_APPEND) || json_has_tag(s, r, TAG_COUNTER) ||
	       json_has_tag(s, r, TAG_EDITED) || json_has_tag(s, r, TAG_OF_ORIGINAL);
}

static uint32_t take_step(struct outline *l)
{
	uint32_t step = 0;
	if (l->path->len >= sizeof(step))
		memcpy(&step, l->path->data + (l->path->len -= sizeof(step)), sizeof(step));
	return step;
}

static bool is_wanted(const struct outline *l, uint64_t dot)
{
	return dot != 0 && !vector_covers(l->seen, dot) && dot >= l->window.from;
}

/* Returns true if the text of a wanted write is not for this outline. */
static bool omit(struct outline *l, uint64_t dot, uint64_t bytes)
{
	if (dot < l->window.to && l->omitted != NULL)
		buf_append(l->omitted, &(struct omission){ dot, ENTRY_BYTES + bytes },
			   sizeof(struct omission));
	return dot >= l->window.to || l->omitted != NULL;
}

static void put_pieces(const struct scope *s, uint64_t dot, struct json_range range,
		       struct outline *l)
{
	const struct json_value v = json_scope_value(s);
	const bool is_open = dot == 0 || dot == l->opened;
	struct buf *bytes = scope_buffer(s);
	for (uint32_t at = is_open ? take_step(l) : 0, len; at < range.count; at += len) {
		struct json_run run = { .text = v };
		uint32_t skipped = range.first + at;
		if (is_open && l->room <= 0) {
			buf_append(l->rest, &at, sizeof(at));
			return;
		}
		if (v.source != NULL)
			(void)v.source->seek(v.node, &skipped, &run);
		buf_clear(bytes);
		json_decode_string(bytes, run.text);
		if (skipped >= bytes->len)
			return;
		len = MIN((uint32_t)bytes->len - skipped, range.count - at);
		wire_put_u64(l->out, dot);
		wire_put_varint(l->out, at);
		wire_put_bytes(l->out,
			       (struct slice){ (const uint8_t *)bytes->data + skipped, len });
		l->room -= len;
	}
}

static void outline_string(const struct scope *s, struct outline *l, bool is_open)
{
	const struct json_record *first = json_record_from(s, TAG_APPEND, NO_BYTES);
	const unsigned mark = replica_mark(s->d->o->r);
	uint32_t at = json_count(json_scope_value(s));
	for (const struct json_record *r = first; json_has_tag(s, r, TAG_APPEND); r = rope_next(r))
		at -= r->link.weight;
	if (is_open)
		put_pieces(s, 0, (struct json_range){ 0, at }, l);
	for (const struct json_record *r = first; json_has_tag(s, r, TAG_APPEND);
	     r = rope_next(r)) {
		const uint64_t dot = json_key_number(s, r);
		if (is_wanted(l, dot) && !omit(l, dot, r->link.weight))
			put_pieces(s, dot, (struct json_range){ at, r->link.weight }, l);
		at += r->link.weight;
		replica_release(s->d->o->r, mark);
	}
}

/* Returns the section for its edits. */
static size_t begin_entry(const struct json_item *item, bool is_whole, struct json_value text,
			  struct buf *out)
{
	json_item_encode(out, item);
	wire_put_u8(out, is_whole);
	dump_text(text, out);
	return wire_begin_section(out);
}

static bool is_divisible(struct json_value v)
{
	return json_is_container(v) || json_kind(v) == JSON_KIND_STRING;
}

static void outline_child(const struct scope *s, struct json_item item, struct outline *l,
			  bool is_open)
{
	bool is_whole = is_wanted(l, item.dot);
	struct scope inside = json_enter(s, &item);
	struct json_child child;
	if (is_whole ? item.dot >= l->window.to : !is_open && !has_edits(&inside))
		return;
	if (!item.is_loser && json_child_at(json_scope_value(s), item.index, &child))
		item.name = child.name;
	inside = json_enter(s, &item);
	const struct json_value v = json_scope_value(&inside);
	if ((is_whole && omit(l, item.dot, item.name.len + v.len)) || l->out->len > l->bytes_max ||
	    s->d->is_bad)
		return;
	if (is_whole && item.dot == l->opened && is_divisible(v)) {
		wire_end_section(l->out, begin_entry(&item, true, json_empty(v.text[0]), l->out));
		is_whole = false;
		is_open = true;
	}
	const bool is_outlined = !is_whole && is_divisible(v);
	const size_t begin =
		begin_entry(&item, is_whole, is_outlined ? json_empty(v.text[0]) : v, l->out);
	if (!is_outlined)
		dump_edits(&inside, l->out);
	else if (json_is_container(v))
		outline_container(&inside, l, is_open);
	else
		outline_string(&inside, l, is_open);
	wire_end_section(l->out, begin);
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
static uint32_t put_originals(const struct scope *s, struct json_item item, uint32_t unedited,
			      struct outline *l)
{
	const struct json_value container = json_scope_value(s);
	struct buf *run = scope_buffer(s);
	struct json_iterator it;
	bool is_open = false;
	uint32_t count = 0;
	buf_append(run, container.text, 1);
	json_iterate(&it, container, item.index);
	while (!is_open && count < MAX(unedited, 1) && l->room > 0 && json_next(&it)) {
		struct json_child child = it.child;
		const bool opens =
			is_divisible(child.value) &&
			(unedited == 0 || l->path->len > 0 || child.value.len > (uint64_t)l->room);
		if (opens && count > 0)
			break;
		is_open = opens;
		child.value = opens ? json_empty(child.value.text[0]) : child.value;
		add_to_run(run, &child);
		l->room -= opens ? 0 : (int64_t)(ENTRY_BYTES + child.name.len + child.value.len);
		count++;
	}
	wire_end_section(l->out, begin_entry(&item, true, end_run(run), l->out));
	item.count = 1;
	outline_child(s, item, l, is_open);
	l->room -= is_open ? ENTRY_BYTES : 0;
	l->path->len = 0;
	return MAX(count, 1);
}

static void outline_items(const struct scope *s, struct outline *l)
{
	struct buf *dots = scope_buffer(s), *originals = scope_buffer(s);
	const unsigned mark = replica_mark(s->d->o->r);
	struct json_item item;
	for (uint32_t index = 0; json_item_at(s, index, &item); index += item.count) {
		const struct json_range range = { item.dot == 0 ? json_ordinal(item.position) : 0,
						  item.count };
		if (item.dot != 0)
			wire_put_u64(dots, item.dot);
		else
			buf_append(originals, &range, sizeof(range));
		replica_release(s->d->o->r, mark);
	}
	for (const struct json_record *r = json_record_from(s, TAG_LOSERS, NO_BYTES);
	     json_has_tag(s, r, TAG_LOSERS); r = rope_next(r)) {
		const struct buf *losers = json_losers_of(s, r);
		for (size_t at = 0; at < losers->len; at += sizeof(item))
			wire_put_u64(dots,
				     ((const struct json_item *)(void *)(losers->data + at))->dot);
		replica_release(s->d->o->r, mark);
	}
	qsort(dots->data, dots->len / sizeof(uint64_t), sizeof(uint64_t), compare_dots);
	const size_t begin = wire_begin_section(l->out);
	uint64_t last = 0;
	for (struct wire in = wire_of(slice_of_buf(dots)); in.left > 0;) {
		const uint64_t dot = wire_u64(&in);
		wire_put_varint(l->out, dot - last);
		last = dot;
	}
	wire_end_section(l->out, begin);
	wire_put_bytes(l->out, slice_of_buf(originals));
}

static void outline_container(const struct scope *s, struct outline *l, bool is_open)
{
	const unsigned mark = replica_mark(s->d->o->r);
	const uint32_t first = is_open ? take_step(l) : 0;
	struct json_item item;
	wire_put_u8(l->out, json_is_edited(s));
	outline_items(s, l);
	const uint32_t count = s->depth > 0 ? json_count(json_scope_value(s)) : 1;
	for (uint32_t index = 0; index < count && json_item_at(s, index, &item);
	     index += item.count) {
		const uint32_t unedited = item.dot == 0 ? count_unedited(s, &item) : 0;
		const uint32_t ordinal = is_open && item.dot == 0 ? json_ordinal(item.position) : 0;
		const bool is_due = is_open && item.dot == 0 && ordinal >= first;
		const bool has_room = l->room > 0;
		if (is_due && ordinal > first)
			l->path->len = 0;
		if (is_due && has_room) {
			item.count = put_originals(s, item, unedited, l);
		} else if (unedited > 0) {
			item.count = ordinal < first && is_open ? MIN(unedited, first - ordinal)
								: unedited;
		} else {
			item.count = 1;
			outline_child(s, item, l, false);
		}
		if (is_due && (!has_room || l->rest->len > 0)) {
			buf_append(l->rest, &ordinal, sizeof(ordinal));
			is_open = false;
		}
		replica_release(s->d->o->r, mark);
	}
	for (const struct json_record *r = json_record_from(s, TAG_LOSERS, NO_BYTES);
	     json_has_tag(s, r, TAG_LOSERS); r = rope_next(r)) {
		const struct buf *losers = json_losers_of(s, r);
		for (size_t at = 0; at < losers->len; at += sizeof(item))
			outline_child(s, *(const struct json_item *)(void *)(losers->data + at), l,
				      false);
		replica_release(s->d->o->r, mark);
	}
}

/* A first outline without any text shows how many fit. */
bool json_dump_window(struct object *o, const struct vector *seen, struct value_window *w,
		      struct buf *within, uint64_t bytes_max, struct buf *out)
{
	enum { TEXT_SHARE = 4 };
	struct document d;
	const struct scope top = json_open(&d, o);
	const uint64_t room = bytes_max / TEXT_SHARE + 1;
	struct outline l = { seen,
			     *w,
			     bytes_max,
			     replica_buffer(o->r),
			     out,
			     .room = (int64_t)room,
			     .path = within,
			     .rest = replica_buffer(o->r) };
	wire_put_u64(out, 0);
	if (d.data.entry != NULL)
		outline_container(&top, &l, false);
	struct omission *omitted = (void *)l.omitted->data;
	const size_t count = l.omitted->len / sizeof(*omitted);
	qsort(omitted, count, sizeof(*omitted), compare_dots);
	if (count == 0 || omitted->dot != w->from)
		buf_clear(within);
	if (count > 0 && (omitted->bytes > room || within->len > 0)) {
		l.opened = omitted->dot;
		l.window.to = l.opened + 1;
		w->to = UINT64_MAX; /* for the later writes inside it */
	}
	for (uint64_t i = 0, bytes = 0; i < count && l.window.to == w->to; i++) {
		bytes += omitted[i].bytes;
		if (bytes > room && omitted[i].dot > omitted[0].dot)
			l.window.to = omitted[i].dot;
	}
	l.omitted = NULL;
	if (count > 0) {
		const uint64_t without_text = out->len;
		out->len = sizeof(uint64_t);
		outline_container(&top, &l, false);
		const uint64_t text = out->len - MIN(without_text, out->len);
		memcpy(out->data, &text, sizeof(text));
	}
	w->from = l.rest->len > 0 ? l.opened : l.window.to;
	buf_clear(within);
	buf_append(within, l.rest->data, l.rest->len);
	return out->len <= bytes_max;
}

/* ---- reading a peer's container ---- */

/* One of the peer's values. */
struct theirs {
	const struct sides *sides;
	struct json_value text;
	struct wire edits;
	bool is_new; /* our data has just got this text, and has no records for it */
};

struct children {
	const struct scope *s;
	struct theirs container;
	bool is_edited;
	struct json_iterator texts;
	uint32_t passed;  /* children of the text */
	struct buf *last; /* position */
	/* set by next_child() */
	struct json_item item;
	struct theirs child;
};

static struct children children_of(const struct scope *s, const struct theirs *t)
{
	struct children c = { .s = s, .container = *t, .last = scope_buffer(s) };
	c.is_edited = wire_u8(&c.container.edits) != 0;
	json_iterate(&c.texts, t->text, 0);
	return c;
}

/* Finds the name and the text of a visible child. */
static bool pass_visible(struct children *c)
{
	struct json_item *item = &c->item;
	if (c->s->depth == 0) {
		c->child.text = c->container.text;
		return c->passed++ == 0 && item->name.len == 0;
	}
	const uint32_t ordinal = item->dot == 0 ? json_ordinal(item->position) : 0;
	const struct json_bytes last =
		item->count > 1 ? json_original_position(c->s, ordinal + item->count - 1)
				: item->position;
	if (json_bytes_compare(item->position, json_bytes_of(c->last)) <= 0 ||
	    item->count > ORIGINALS_MAX - ordinal)
		return false;
	buf_clear(c->last);
	buf_append(c->last, last.ptr, last.len);
	for (const uint32_t end = (c->is_edited ? c->passed : ordinal) + item->count;
	     c->passed < end; c->passed++) {
		if (!json_next(&c->texts))
			return false;
	}
	item->name = c->texts.child.name;
	c->child.text = c->texts.child.value;
	return true;
}

static bool next_child(struct children *c)
{
	struct wire *in = &c->container.edits;
	struct document *d = c->s->d;
	struct json_item *item = &c->item;
	if (in->left == 0)
		return false;
	*item = json_item_decode(c->s, in);
	item->count = (uint32_t)wire_varint(in);
	c->child = c->container;
	c->child.text = wire_text(in);
	c->child.edits = wire_of(wire_section(in));
	item->is_loser = c->child.text.len > 0;
	(void)require(d, item->count == 1 ||
				 (item->count > 1 && item->dot == 0 && c->child.edits.left == 0));
	(void)require(d, item->dot == 0 ? !item->is_loser
					: c->is_edited &&
						  vector_covers(c->child.sides->theirs, item->dot));
	if (!require(d, !in->is_bad))
		return false;
	if (!item->is_loser)
		return require(d, pass_visible(c));
	const bool is_member = c->s->depth > 0 && json_kind(c->container.text) == JSON_KIND_OBJECT;
	return require(d, is_member == (item->name.len > 0) &&
				  json_is_canonical(c->child.text, JSON_DEPTH_MAX - c->s->depth));
}

/* ---- merging ---- */

static void merge_value(const struct scope *s, const struct theirs *t);

/* Lists their dots, sorted, and the ranges of their originals. A new container gets their visible
 * items as its records. */
static void survey(const struct scope *s, const struct theirs *t, struct buf *dots,
		   struct buf *originals)
{
	struct children c = children_of(s, t);
	const unsigned mark = replica_mark(s->d->o->r);
	json_begin_edits(s, t->is_new ? 0 : json_count(json_scope_value(s)));
	for (; next_child(&c); replica_release(s->d->o->r, mark)) {
		if (c.item.dot != 0)
			wire_put_u64(dots, c.item.dot);
		else
			buf_append(originals,
				   &(struct json_range){ json_ordinal(c.item.position),
							 c.item.count },
				   sizeof(struct json_range));
		if (t->is_new && !c.item.is_loser)
			json_item_put(s, &c.item);
	}
	(void)require(s->d, s->depth == 0 || !json_next(&c.texts));
	qsort(dots->data, dots->len / sizeof(uint64_t), sizeof(uint64_t), compare_dots);
	for (size_t at = sizeof(uint64_t); at < dots->len; at += sizeof(uint64_t))
		(void)require(s->d, compare_dots(dots->data + at - sizeof(uint64_t),
						 dots->data + at) != 0);
}

static void merge_child(struct children *c, const struct removal *removal)
{
	const struct scope *s = c->s;
	struct json_item item = c->item;
	if (!json_item_find(s, &item)) {
		const bool was_removed =
			!c->child.is_new && vector_covers(c->child.sides->ours, item.dot);
		if (item.dot == 0 || (was_removed && !FAULT_BREAKS("json.removed_stays_removed")))
			return;
		json_slot_write(s, &item, &c->child.text, removal);
		c->child.is_new = require(s->d, json_item_find(s, &item));
	}
	const struct scope inside = json_enter(s, &item);
	merge_value(&inside, &c->child);
}

static void remove_other_originals(const struct scope *s, struct buf *kept)
{
	static const struct vector nothing;
	const struct removal removal = { .takes_originals = true, .seen = &nothing };
	const unsigned mark = replica_mark(s->d->o->r);
	struct json_range range = { ORIGINALS_MAX, 0 };
	uint32_t next = 0;
	buf_append(kept, &range, sizeof(range));
	for (size_t at = 0; at < kept->len; at += sizeof(range)) {
		memcpy(&range, kept->data + at, sizeof(range));
		if (next < range.first)
			json_slots_clear(s, json_original_position(s, next),
					 json_original_position(s, range.first - 1), &removal);
		next = range.first + range.count;
		replica_release(s->d->o->r, mark);
	}
}

static void remove_unlisted(const struct scope *s, struct buf *originals, struct removal removal)
{
	if (s->depth > 0)
		remove_other_originals(s, originals);
	removal.takes_originals = false;
	json_slots_clear(s, NO_BYTES, NO_BYTES, &removal);
}

/* Additions come first, so that a replaced value is not absent in between. */
static void merge_container(const struct scope *s, const struct theirs *t)
{
	struct buf *dots = scope_buffer(s), *originals = scope_buffer(s);
	struct removal removal = { true, t->sides->theirs, dots };
	struct children c = children_of(s, t);
	const unsigned mark = replica_mark(s->d->o->r);
	if (c.is_edited)
		survey(s, t, dots, originals);
	for (; next_child(&c); replica_release(s->d->o->r, mark))
		merge_child(&c, &removal);
	if (c.is_edited && !t->is_new)
		remove_unlisted(s, originals, removal);
}

static void merge_string(const struct scope *s, const struct theirs *t)
{
	struct buf *decoded = scope_buffer(s);
	const unsigned mark = replica_mark(s->d->o->r);
	json_decode_string(decoded, t->text);
	size_t at = decoded->len;
	for (struct wire in = t->edits; in.left > 0;) {
		const uint64_t dot = wire_u64(&in), bytes = wire_varint(&in);
		if (!require(s->d,
			     bytes > 0 && bytes <= at && vector_covers(t->sides->theirs, dot)))
			return;
		at -= bytes;
	}
	for (struct wire in = t->edits; in.left > 0; replica_release(s->d->o->r, mark)) {
		const uint64_t dot = wire_u64(&in), bytes = wire_varint(&in);
		struct buf *text = scope_buffer(s);
		json_encode_string(text, (struct json_bytes){ decoded->data + at, bytes });
		at += bytes;
		if (t->is_new)
			json_append_record(s, dot, (uint32_t)bytes);
		else
			json_append_merge(s, dot, json_text(text->data, text->len));
	}
}

static void merge_value(const struct scope *s, const struct theirs *t)
{
	if (t->edits.left == 0 || s->d->is_bad ||
	    json_kind(json_scope_value(s)) != json_kind(t->text))
		return;
	if (json_is_container(t->text))
		merge_container(s, t);
	else if (json_kind(t->text) == JSON_KIND_STRING)
		merge_string(s, t);
	else
		json_counter_merge(s, t->edits);
}

/* Returns false, and adds none, if the container has one of their places or names. */
static bool add_originals(const struct scope *s, uint32_t ordinal, struct json_value run)
{
	const struct json_value ours = json_scope_value(s);
	const struct json_item item = { json_original_position(s, ordinal),
					.count = json_count(run) };
	const uint32_t index = MIN(json_index_of(s, item.position), json_count(ours));
	struct json_item next;
	struct json_child child;
	struct json_iterator it;
	if (index < json_count(ours) && json_item_at(s, index, &next) &&
	    json_bytes_compare(next.position,
			       json_original_position(s, ordinal + item.count - 1)) <= 0)
		return false;
	for (json_iterate(&it, run, 0); run.text[0] == '{' && json_next(&it);) {
		if (json_find(ours, it.child.name, &child))
			return false;
	}
	if (ordinal > index) /* also in a trial, which lacks the earlier windows */
		json_begin_edits(s, index);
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
		const uint64_t dot = wire_u64(&in), offset = wire_varint(&in);
		const struct json_bytes bytes = bytes_of(wire_bytes(&in));
		if (!require(s->d, !in.is_bad && (dot == 0 || vector_covers(sides->theirs, dot))))
			return;
		if (dot == 0 ? is_unseen : !vector_covers(sides->ours, dot))
			json_append_merge_piece(s, dot, offset, bytes);
	}
}

static void merge_outline(const struct scope *s, struct wire in, const struct sides *sides,
			  bool is_unseen);

static void merge_entry(const struct scope *s, struct wire *in, const struct removal *removal,
			const struct sides *sides, bool is_unseen)
{
	struct children c = { .s = s,
			      .item = json_item_decode(s, in),
			      .child = { .sides = sides } };
	const bool is_whole = wire_u8(in) != 0;
	const bool is_member = s->depth > 0 && json_kind(json_scope_value(s)) == JSON_KIND_OBJECT;
	c.child.text = wire_text(in);
	c.child.edits = wire_of(wire_section(in));
	if (is_whole && c.item.dot == 0) {
		if (require(s->d,
			    !in->is_bad && s->depth > 0 &&
				    json_is_canonical(c.child.text,
						      JSON_DEPTH_MAX + 1 - s->depth) &&
				    json_kind(c.child.text) == json_kind(json_scope_value(s))) &&
		    is_unseen)
			merge_originals(s, json_ordinal(c.item.position), c.child.text);
		return;
	}
	if (!require(s->d, !in->is_bad && is_member == (c.item.name.len > 0) &&
				   json_is_canonical(c.child.text, JSON_DEPTH_MAX - s->depth) &&
				   (!is_whole || (json_is_edited(s) &&
						  vector_covers(sides->theirs, c.item.dot)))))
		return;
	if (is_whole) {
		merge_child(&c, removal);
	} else if (json_item_find(s, &c.item)) {
		const struct scope inside = json_enter(s, &c.item);
		is_unseen = c.item.dot != 0 ? !vector_covers(sides->ours, c.item.dot) : is_unseen;
		if (json_kind(json_scope_value(&inside)) != json_kind(c.child.text))
			return;
		if (json_is_container(c.child.text))
			merge_outline(&inside, c.child.edits, sides, is_unseen);
		else if (json_kind(c.child.text) == JSON_KIND_STRING)
			merge_pieces(&inside, c.child.edits, sides, is_unseen);
		else
			merge_value(&inside, &c.child);
	}
}

static void merge_outline(const struct scope *s, struct wire in, const struct sides *sides,
			  bool is_unseen)
{
	struct buf *dots = scope_buffer(s), *originals = scope_buffer(s);
	const struct removal removal = { true, sides->theirs, dots };
	const unsigned mark = replica_mark(s->d->o->r);
	const bool is_edited = wire_u8(&in) != 0;
	uint64_t dot = 0;
	for (struct wire steps = wire_of(wire_section(&in)); steps.left > 0;)
		wire_put_u64(dots, dot += wire_varint(&steps));
	uint64_t end = 0;
	for (struct wire ranges = wire_of(wire_bytes(&in)); ranges.left > 0;) {
		struct json_range range = { 0 };
		const struct slice bytes = wire_take(&ranges, sizeof(range));
		if (require(s->d, !ranges.is_bad))
			memcpy(&range, bytes.ptr, sizeof(range));
		(void)require(s->d, range.first >= end);
		end = (uint64_t)range.first + range.count;
		buf_append(originals, &range, sizeof(range));
	}
	if (!require(s->d, !in.is_bad && end <= ORIGINALS_MAX))
		return;
	if (is_edited)
		json_begin_edits(s, json_count(json_scope_value(s)));
	for (; in.left > 0 && !s->d->is_bad; replica_release(s->d->o->r, mark))
		merge_entry(s, &in, &removal, sides, is_unseen);
	if (is_edited && !s->d->is_bad)
		remove_unlisted(s, originals, removal);
}

bool json_merge_window(struct object *o, struct wire *state, const struct sides *sides)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	(void)wire_u64(state);
	if (state->left == 0)
		return !state->is_bad && json_merge(o, state, sides);
	merge_outline(&top, *state, sides, false);
	return !d.is_bad;
}

bool json_merge(struct object *o, struct wire *state, const struct sides *sides)
{
	struct document d;
	const struct scope top = json_open(&d, o);
	if (state->left == 0) {
		json_slots_clear(&top, NO_BYTES, NO_BYTES,
				 &(struct removal){ .seen = sides->theirs });
	} else {
		const struct json_value text = wire_text(state);
		if (require(&d, json_is_canonical(text, JSON_DEPTH_MAX)))
			merge_container(&top, &(struct theirs){ sides, text, *state, false });
	}
	o->event = d.has_changed && d.data.entry != NULL ? "json.set" : NULL;
	o->event_class = NOTIFY_MODULE;
	return !d.is_bad;
}
