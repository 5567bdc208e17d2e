/* Writes and removals, whether they come from a client, an operation or a state.
 *
 * Invariant: a slot with losers has a visible item, whose dot is above theirs.
 */
#include <stdlib.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"
#include "cell/cell-local.h"
#include "types/json/crdt/document-local.h"

void json_item_encode(struct buf *out, const struct json_item *item)
{
	wire_put_bytes(out, slice_of(item->position));
	wire_put_varint(out, item->dot);
	wire_put_bytes(out, slice_of(item->name));
}

struct json_item json_item_decode(const struct scope *s, struct wire *in)
{
	struct json_item item = { .position = bytes_of(wire_bytes(in)), .count = 1 };
	item.dot = wire_varint(in);
	const struct json_value name = wire_text(in);
	item.name = json_text_bytes(name);
	(void)require(s->d, !in->is_bad && json_position_is_valid(s, item.position));
	(void)require(s->d, item.dot != 0 || json_position_is_original(item.position));
	(void)require(s->d, name.len == 0 || (name.text[0] == '"' && json_is_canonical(name, 0)));
	return item;
}

/* ---- finding items ---- */

static struct json_item *items_in(const struct buf *items)
{
	return (void *)items->data;
}

static size_t count_of(const struct buf *items)
{
	return items->len / sizeof(struct json_item);
}

static struct json_bytes losers_key(const struct scope *s, const struct json_item *item)
{
	return json_key_of(s, TAG_LOSERS, item->name.len > 0 ? item->name : item->position);
}

struct buf *json_losers_of(const struct scope *s, const struct json_record *r)
{
	struct buf *items = scope_buffer(s), *copy = scope_buffer(s);
	if (r != NULL)
		buf_append(copy, json_record_value(r).ptr, r->value_len);
	for (struct wire in = wire_of(slice_of_buf(copy)); in.left > 0;) {
		struct json_item item = json_item_decode(s, &in);
		item.is_loser = true;
		buf_append(items, &item, sizeof(item));
	}
	return items;
}

static bool find_at(const struct scope *s, struct json_bytes position, struct json_item *ret)
{
	return json_item_at(s, json_index_of(s, position), ret) &&
	       json_bytes_equal(ret->position, position);
}

bool json_item_find(const struct scope *s, struct json_item *item)
{
	struct json_item visible;
	item->is_loser = !find_at(s, item->position, &visible) || visible.dot != item->dot;
	if (!item->is_loser) {
		item->index = visible.index;
		return true;
	}
	const struct buf *losers = json_losers_of(s, json_record_get(s, losers_key(s, item)));
	for (size_t i = 0; i < count_of(losers); i++) {
		if (items_in(losers)[i].dot == item->dot)
			return true;
	}
	return false;
}

/* A member that two nodes have added has two positions, so the data must find it by name. A local
 * change has altered the data already, but it knows the position. */
static bool find_visible(const struct scope *s, const struct json_item *slot, struct json_item *ret)
{
	struct json_child member;
	const bool exists = slot->name.len == 0 || s->d->is_recording
				    ? find_at(s, slot->position, ret)
				    : json_find(json_scope_value(s), slot->name, &member) &&
					      require(s->d, json_item_at(s, member.index, ret));
	ret->name = slot->name;
	ret->count = 1;
	return exists;
}

struct buf *json_slot_dots(const struct scope *s, const struct json_item *item)
{
	const struct buf *losers = json_losers_of(s, json_record_get(s, losers_key(s, item)));
	struct buf *dots = scope_buffer(s);
	struct json_item visible;
	for (size_t i = 0; i < count_of(losers); i++)
		wire_put_u64(dots, items_in(losers)[i].dot);
	if (dots->len > 0 && find_visible(s, item, &visible))
		wire_put_u64(dots, visible.dot);
	return dots;
}

/* ---- removing items ---- */

static bool takes(const struct removal *removal, uint64_t dot)
{
	const struct buf *kept = removal->kept;
	if (dot == 0)
		return removal->takes_originals;
	if (removal->dots != NULL && (dot < removal->dots->from || dot >= removal->dots->to))
		return false;
	if (kept != NULL &&
	    bsearch(&dot, kept->data, kept->len / sizeof(dot), sizeof(dot), num_compare_u64))
		return false;
	return removal->seen == NULL || vector_covers(removal->seen, dot) ||
	       FAULT_BREAKS("json.observed_remove");
}

static void drop_losers(const struct scope *s, const struct json_record *r)
{
	const unsigned mark = replica_mark(s->d->o->r);
	const struct buf *losers = json_losers_of(&(struct scope){ .d = s->d, .depth = 1 }, r);
	for (size_t i = 0; i < count_of(losers); i++)
		json_loser_drop(s->d, items_in(losers)[i].dot);
	replica_release(s->d->o->r, mark);
}

/* Removes the records and the losers inside an item. */
static void forget_inside(const struct scope *s, const struct json_item *item)
{
	struct document *d = s->d;
	const struct json_bytes first = json_prefix_of(s, item, 0),
				end = json_prefix_of(s, item, item->count);
	for (const struct json_record *r = json_records_from(d->meta.entry, first);
	     d->losers.entry != NULL && r != NULL &&
	     json_bytes_compare(json_record_key(r), end) < 0;
	     r = rope_next(r)) {
		if (json_last_tag(r) == TAG_LOSERS)
			drop_losers(s, r);
	}
	mut_json_erase(&d->meta, first, end);
}

/* Without losers, all records belong to the root, and can be freed in the background. */
static void forget_visible(const struct scope *s, const struct json_item *item)
{
	struct document *d = s->d;
	if (s->depth > 0 || d->losers.entry != NULL) {
		forget_inside(s, item);
	} else if (rope_sums(json_records(d->meta.entry)).blocks > 1) {
		json_drop_metadata(d);
		json_item_put(s, item);
	}
}

/* ---- one slot ---- */

/* Returns the losers that stay. */
static struct buf *remove_losers(const struct scope *s, const struct json_record *r,
				 const struct removal *removal)
{
	struct buf *losers = json_losers_of(s, r), *survivors = scope_buffer(s);
	for (size_t i = 0; i < count_of(losers); i++) {
		const struct json_item *loser = &items_in(losers)[i];
		if (takes(removal, loser->dot) || FAULT_BREAKS("json.losers_stay")) {
			forget_inside(s, loser);
			json_loser_drop(s->d, loser->dot);
		} else {
			buf_append(survivors, loser, sizeof(*loser));
		}
	}
	return survivors;
}

static struct json_value copy_value(const struct scope *s, const struct json_item *item)
{
	const struct scope inside = json_enter(s, item);
	struct buf *text = scope_buffer(s);
	json_print(text, json_scope_value(&inside));
	return json_text(text->data, text->len);
}

/* Puts `winner` in the place of `old`. Either may be NULL. */
static void replace_visible(const struct scope *s, const struct json_item *old,
			    struct json_item *winner, struct json_value text)
{
	const bool is_in_place = old && winner && json_bytes_equal(old->position, winner->position);
	struct json_item occupant;
	if (old != NULL && (!is_in_place || old->dot == 0))
		json_item_erase(s, old);
	if (is_in_place) {
		const struct scope inside = json_enter(s, old);
		json_item_put(s, winner);
		json_scope_set(&inside, text);
		return;
	}
	if (old != NULL)
		json_scope_remove(s, (struct json_range){ old->index, 1 });
	if (winner == NULL)
		return;
	/* Only a node that has diverged has this position under another name. */
	if (winner->name.len > 0 && find_at(s, winner->position, &occupant)) {
		occupant.count = 1;
		forget_inside(s, &occupant);
		json_item_erase(s, &occupant);
		json_scope_remove(s, (struct json_range){ occupant.index, 1 });
	}
	winner->index = json_index_of(s, winner->position);
	json_item_put(s, winner);
	json_scope_add(s, winner, text);
}

static int compare_items(const void *a, const void *b)
{
	return num_compare_u64(&((const struct json_item *)a)->dot,
			       &((const struct json_item *)b)->dot);
}

/* Moves the values of a slot's items, which are sorted, so that the last is visible. An item that
 * is neither a loser nor `old` is new, and has `text`. Returns the new LOSERS record. */
static struct json_bytes arrange(const struct scope *s, const struct buf *items,
				 const struct json_item *old, struct json_value text)
{
	struct json_item *winner = items->len > 0 ? &items_in(items)[count_of(items) - 1] : NULL;
	struct buf *record = scope_buffer(s);
	for (const struct json_item *item = items_in(items); winner != NULL && item < winner;
	     item++) {
		(void)require(s->d, item->dot != 0 && item->dot != item[1].dot);
		json_item_encode(record, item);
		if (item->is_loser)
			continue;
		json_loser_store(s->d, item->dot,
				 old && item->dot == old->dot ? copy_value(s, old) : text);
		conflict_note_writes(s->d->o, winner->dot, item->dot);
	}
	if (winner != NULL && winner->is_loser) {
		text = copy_value(s, winner);
		json_loser_drop(s->d, winner->dot);
	}
	if (winner == NULL || old == NULL || winner->dot != old->dot)
		replace_visible(s, old, winner, text);
	return json_bytes_of(record);
}

void json_slot_write(const struct scope *s, const struct json_item *item,
		     const struct json_value *text, const struct removal *removal)
{
	const struct json_bytes key = losers_key(s, item);
	const struct json_record *had_losers = json_record_get(s, key);
	struct buf *items = remove_losers(s, had_losers, removal);
	struct json_item visible, added = *item;
	const bool has_visible = find_visible(s, item, &visible);
	if (has_visible && takes(removal, visible.dot))
		forget_visible(s, &visible);
	else if (has_visible)
		buf_append(items, &visible, sizeof(visible));
	added.is_loser = false;
	if (text != NULL)
		buf_append(items, &added, sizeof(added));
	qsort(items->data, count_of(items), sizeof(added), compare_items);
	const struct json_bytes losers = arrange(s, items, has_visible ? &visible : NULL,
						 text != NULL ? *text : JSON_LITERAL("null"));
	if (losers.len > 0)
		mut_json_put(&s->d->meta, key, 0, losers);
	else if (had_losers != NULL)
		json_record_erase(s, key);
}

/* ---- many slots ---- */

static void clear_slots_with_losers(const struct scope *s, struct json_bytes first,
				    struct json_bytes last, const struct removal *removal)
{
	struct buf *from = scope_buffer(s);
	const unsigned mark = replica_mark(s->d->o->r);
	for (const struct json_record *r = json_record_from(s, TAG_LOSERS, first);
	     json_has_tag(s, r, TAG_LOSERS) && json_is_up_to(json_key_rest(s, r), last);
	     r = json_records_from(s->d->meta.entry, json_bytes_of(from))) {
		const struct buf *losers = json_losers_of(s, r);
		buf_clear(from);
		buf_append(from, r->bytes, r->key_len);
		wire_put_u8(from, 0);
		if (require(s->d, losers->len > 0))
			json_slot_write(s, items_in(losers), NULL, removal);
		replica_release(s->d->o->r, mark);
	}
}

void json_slots_clear(const struct scope *s, struct json_bytes first, struct json_bytes last,
		      const struct removal *removal)
{
	if (removal->seen == NULL || removal->seen->count > 0)
		clear_slots_with_losers(s, first, last, removal);
	const uint32_t end = json_ordinals(NO_BYTES, last).count;
	/* These have left the records but not yet the data, which loses them in one step. */
	struct json_range erased = { json_index_of(s, first), 0 };
	const unsigned mark = replica_mark(s->d->o->r);
	for (struct json_item item; !s->d->is_bad && json_item_at(s, erased.first, &item) &&
				    json_is_up_to(item.position, last);) {
		if (item.dot == 0 && item.count > end - json_ordinal(item.position))
			item.count = end - json_ordinal(item.position);
		if (require(s->d, item.count > 0) && takes(removal, item.dot)) {
			forget_visible(s, &item);
			json_item_erase(s, &item);
			erased.count += item.count;
		} else {
			json_scope_remove(s, erased);
			erased = (struct json_range){ erased.first + item.count, 0 };
		}
		replica_release(s->d->o->r, mark);
	}
	json_scope_remove(s, erased);
}

void json_originals_remove(const struct scope *s, uint32_t first, uint32_t end)
{
	static const struct vector nothing;
	const unsigned mark = replica_mark(s->d->o->r);
	if (first < end)
		json_slots_clear(s, json_original_position(s, first),
				 json_original_position(s, end - 1),
				 &(struct removal){ .takes_originals = true, .seen = &nothing });
	replica_release(s->d->o->r, mark);
}
