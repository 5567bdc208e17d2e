/* The ITEM records of a container, which have one unit of weight for each child in the data.
 *
 * Invariant: consecutive originals share a record unless an item lies between them, so the records
 * do not depend on the order of the changes.
 */
#include "types/json/crdt/document-local.h"
#include "types/list/crdt/list_id.h"

/* ---- positions ---- */

bool json_position_is_valid(const struct scope *s, struct json_bytes position)
{
	struct list_id id;
	return s->depth == 0 ? position.len == 0 : list_id_read_ordered(slice_of(position), &id);
}

static struct json_bytes position_of(const struct scope *s, const struct list_id *id)
{
	struct buf *position = scope_buffer(s);
	list_id_put_ordered(position, id);
	return json_bytes_of(position);
}

struct json_bytes json_original_position(const struct scope *s, uint32_t ordinal)
{
	return position_of(s, &(struct list_id){ .ordinal = ordinal });
}

static bool is_original(const struct list_id *id)
{
	return id->dot == 0 && id->prefix.len == 0 && !id->is_descending &&
	       id->ordinal < ORIGINALS_MAX;
}

bool json_position_is_original(struct json_bytes position)
{
	struct list_id id;
	return list_id_read_ordered(slice_of(position), &id) && is_original(&id);
}

uint32_t json_ordinal(struct json_bytes position)
{
	struct list_id id;
	uint32_t low = 0, high = ORIGINALS_MAX;
	if (!list_id_read_ordered(slice_of(position), &id))
		return 0;
	if (is_original(&id))
		return (uint32_t)id.ordinal;
	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		if (list_id_compare(&(struct list_id){ .ordinal = middle }, &id) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct json_range json_ordinals(struct json_bytes first, struct json_bytes last)
{
	const uint32_t begin = json_ordinal(first);
	const uint32_t end =
		last.len > 0 ? json_ordinal(last) + json_position_is_original(last) : ORIGINALS_MAX;
	return (struct json_range){ begin, end > begin ? end - begin : 0 };
}

static const struct list_id *id_at(const struct scope *s, uint32_t index, struct list_id *id)
{
	struct json_item item;
	return json_item_at(s, index, &item) && list_id_read_ordered(slice_of(item.position), id)
		       ? id
		       : NULL;
}

struct json_bytes json_new_position(const struct scope *s, uint32_t index, uint64_t dot)
{
	struct list_id ids[2];
	const struct list_id *left = index > 0 ? id_at(s, index - 1, &ids[0]) : NULL;
	const struct list_id *right = id_at(s, index, &ids[1]);
	if (!require(s->d,
		     left == NULL ? index == 0 : right == NULL || list_id_compare(left, right) < 0))
		return NO_BYTES;
	const struct list_id id = list_id_between(left, right, dot, scope_buffer(s));
	return position_of(s, &id);
}

/* ---- lookups ---- */

static const struct rope *records_of(const struct scope *s)
{
	return json_records(s->d->meta.entry);
}

static uint32_t first_offset(const struct scope *s)
{
	return rope_offset(records_of(s), json_record_from(s, TAG_ITEM, NO_BYTES));
}

/* Returns the ordinals in a record, which may be NULL or of any kind. */
static struct json_range originals_in(const struct scope *s, const struct json_record *r)
{
	if (!json_has_tag(s, r, TAG_ITEM) || r->value_len > 0)
		return (struct json_range){ 0 };
	return (struct json_range){ json_ordinal(json_key_rest(s, r)), r->link.weight };
}

/* Returns how many of these originals do not precede the position. */
static uint32_t count_from(struct json_range originals, struct json_bytes position)
{
	const uint32_t end = originals.first + originals.count;
	const uint32_t ordinal = originals.count > 1 ? json_ordinal(position) : end;
	return ordinal < end ? end - ordinal : 0;
}

bool json_is_edited(const struct scope *s)
{
	return s->depth == 0 || json_record_get(s, json_key_of(s, TAG_EDITED, NO_BYTES)) != NULL;
}

uint32_t json_index_of(const struct scope *s, struct json_bytes position)
{
	if (position.len == 0 || !json_is_edited(s))
		return json_ordinal(position);
	const struct json_record *r = json_record_from(s, TAG_ITEM, position);
	return rope_offset(records_of(s), r) - first_offset(s) -
	       count_from(originals_in(s, rope_previous(records_of(s), r)), position);
}

bool json_item_at(const struct scope *s, uint32_t index, struct json_item *ret)
{
	struct json_item item = { .index = index, .count = 1 };
	struct json_range originals = { 0, ORIGINALS_MAX };
	uint32_t offset = index;
	if (index >= ORIGINALS_MAX)
		return false;
	if (json_is_edited(s)) {
		offset += first_offset(s);
		const struct json_record *r = rope_seek(records_of(s), &offset);
		if (!json_has_tag(s, r, TAG_ITEM))
			return false;
		struct wire value = wire_of(slice_of(json_record_value(r)));
		item.dot = wire_u64(&value);
		item.position = json_key_rest(s, r);
		originals = originals_in(s, r);
	}
	if (originals.count > 0) {
		item.position = json_original_position(s, originals.first + offset);
		item.count = originals.count - offset;
	}
	*ret = item;
	return true;
}

/* ---- changes ---- */

static void put_originals(const struct scope *s, uint32_t first, uint32_t count)
{
	mut_json_put(&s->d->meta, json_key_of(s, TAG_ITEM, json_original_position(s, first)), count,
		     NO_BYTES);
}

void json_begin_edits(const struct scope *s, uint32_t originals)
{
	if (json_is_edited(s))
		return;
	mut_json_put(&s->d->meta, json_key_of(s, TAG_EDITED, NO_BYTES), 0, NO_BYTES);
	if (originals > 0)
		put_originals(s, 0, originals);
}

static void split_at(const struct scope *s, struct json_bytes position)
{
	const struct json_record *r = json_record_from(s, TAG_ITEM, position);
	const struct json_range before = originals_in(s, rope_previous(records_of(s), r));
	const uint32_t moved = count_from(before, position);
	if (moved == 0 || !require(s->d, moved < before.count))
		return;
	put_originals(s, before.first, before.count - moved);
	put_originals(s, before.first + before.count - moved, moved);
}

static void join_at(const struct scope *s, struct json_bytes position)
{
	const struct json_record *r = json_record_from(s, TAG_ITEM, position);
	const struct json_range before = originals_in(s, rope_previous(records_of(s), r));
	const struct json_range after = originals_in(s, r);
	if (before.count == 0 || after.count == 0 || before.first + before.count != after.first)
		return;
	json_record_erase(s, json_record_key(r));
	put_originals(s, before.first, before.count + after.count);
}

void json_item_put(const struct scope *s, const struct json_item *item)
{
	if (item->dot == 0) {
		const uint32_t first = json_ordinal(item->position);
		put_originals(s, first, item->count);
		join_at(s, json_original_position(s, first + item->count));
		join_at(s, item->position);
		return;
	}
	split_at(s, item->position);
	mut_json_put(&s->d->meta, json_key_of(s, TAG_ITEM, item->position), 1,
		     (struct json_bytes){ (const char *)&item->dot, sizeof(item->dot) });
}

void json_item_erase(const struct scope *s, const struct json_item *item)
{
	const struct json_bytes key = json_key_of(s, TAG_ITEM, item->position);
	if (item->dot == 0) {
		split_at(s, item->position);
		split_at(s, json_original_position(s, json_ordinal(item->position) + item->count));
	}
	(void)require(s->d, json_record_get(s, key) != NULL);
	json_record_erase(s, key);
	join_at(s, item->position);
}
