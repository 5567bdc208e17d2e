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
 */
#include <stdlib.h>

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

uint32_t json_count_unedited(const struct scope *s, const struct json_item *item)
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
		const uint32_t unedited = item.dot == 0 ? json_count_unedited(s, &item) : 0;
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
	qsort(dots->data, dots->len / sizeof(uint64_t), sizeof(uint64_t), num_compare_u64);
	for (size_t at = sizeof(uint64_t); at < dots->len; at += sizeof(uint64_t))
		(void)require(s->d, num_compare_u64(dots->data + at - sizeof(uint64_t),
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
	struct json_range range = { ORIGINALS_MAX, 0 };
	uint32_t next = 0;
	buf_append(kept, &range, sizeof(range));
	for (size_t at = 0; at < kept->len; at += sizeof(range)) {
		memcpy(&range, kept->data + at, sizeof(range));
		json_originals_remove(s, next, range.first);
		next = range.first + range.count;
	}
}

/* Additions come first, so that a replaced value is not absent in between. */
static void merge_container(const struct scope *s, const struct theirs *t)
{
	struct buf *dots = scope_buffer(s), *originals = scope_buffer(s);
	struct removal removal = { true, t->sides->theirs, dots, NULL };
	struct children c = children_of(s, t);
	const unsigned mark = replica_mark(s->d->o->r);
	if (c.is_edited)
		survey(s, t, dots, originals);
	for (; next_child(&c); replica_release(s->d->o->r, mark))
		merge_child(&c, &removal);
	if (!c.is_edited || t->is_new)
		return;
	if (s->depth > 0)
		remove_other_originals(s, originals);
	removal.takes_originals = false;
	json_slots_clear(s, NO_BYTES, NO_BYTES, &removal);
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
