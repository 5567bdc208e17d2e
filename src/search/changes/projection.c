#include <ctype.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/json/path.h"
#include "bulkhead/json/print.h"
#include "bulkhead/search/schema/arguments.h"
#include "projection-local.h"
#include "types/hash/store/hash.h"
#include "types/json/store/document.h"
#include "types/json/store/reader_json.h"

enum {
	ITEM_HEAD_BYTES = 24, /* at most */
	DIRECT_BYTES_MAX = 1 << 20,
};

struct projected_path {
	struct json_path path;
	struct buf nodes, literals;
	bool is_valid;
	struct arg member; /* the only member of the root that it reads; empty: unknown */
};

/* Recognizes $.name, $.name.… and $.name[…, unless a filter may refer to the root again. */
static struct arg member_of(struct arg path)
{
	uint32_t end = 2;
	if (path.len < 3 || memcmp(path.ptr, "$.", 2) != 0 ||
	    memchr(path.ptr + 1, '$', path.len - 1) != NULL)
		return (struct arg){ 0 };
	while (end < path.len && (isalnum(path.ptr[end]) || path.ptr[end] == '_'))
		end++;
	const bool is_whole = end == path.len || path.ptr[end] == '.' || path.ptr[end] == '[';
	return (struct arg){ path.ptr + 2, is_whole ? end - 2 : 0 };
}

struct projection *projection_create(const struct document_selection *selection, bool is_json)
{
	struct projection *p = mem_alloc(sizeof(*p));
	*p = (struct projection){ .selection = *selection, .is_json = is_json };
	if (!is_json)
		return p;
	p->paths = mem_calloc(selection->count, sizeof(*p->paths));
	for (uint32_t i = 0; i < selection->count; i++) {
		const struct arg name = selection->names[i];
		struct projected_path *at = &p->paths[i];
		at->path = (struct json_path){ .nodes = &at->nodes, .literals = &at->literals };
		at->is_valid = json_path_compile_for_search(
			&at->path, (struct json_bytes){ (const char *)name.ptr, name.len });
		at->member = member_of(name);
	}
	return p;
}

void projection_destroy(struct projection *p)
{
	if (p == NULL)
		return;
	for (uint32_t i = 0; p->is_json && i < p->selection.count; i++) {
		buf_free(&p->paths[i].nodes);
		buf_free(&p->paths[i].literals);
	}
	mem_free(p->paths);
	mem_free(p);
}

static bool selects_field(const struct projection *p, struct arg name)
{
	for (uint32_t i = 0; i < p->selection.count; i++) {
		if (word_equals(p->selection.names[i], name))
			return true;
	}
	return p->selection.has_all_fields;
}

/* ---- writing ---- */

/* Beyond bytes_max it only counts. */
struct writer {
	struct json_selection selection; /* first, for write_match() */
	struct arg path;
	struct buf *out;
	uint64_t bytes, bytes_max;
};

static bool begin_item(struct writer *w, struct arg name, uint64_t len, uint64_t deadline_ms)
{
	w->bytes += ITEM_HEAD_BYTES + name.len + len;
	if (w->bytes > w->bytes_max)
		return false;
	document_append_head(w->out, name, (uint32_t)len, deadline_ms);
	return true;
}

static void write_field(const struct hash_item *item, void *writer)
{
	struct writer *w = writer;
	const struct arg name = { item->field, (uint32_t)item->field_len };
	if (begin_item(w, name, item->value_len, item->expire_ms))
		buf_append(w->out, hash_item_value(item, NULL), item->value_len);
}

static void write_hash(const struct projection *p, const struct projected_value *v,
		       struct writer *w)
{
	struct hash_item item;
	if (p->selection.has_all_fields) {
		hash_each(v->entry, v->now_ms, write_field, w);
		return;
	}
	for (uint32_t i = 0; i + v->omitted_names < p->selection.count; i++) {
		const struct arg name = p->selection.names[i];
		if (hash_find(v->entry, v->now_ms, name.ptr, name.len, &item))
			write_field(&item, w);
	}
}

static void write_hash_image(const struct projection *p, const struct projected_value *v,
			     struct writer *w)
{
	struct document_item item;
	for (struct arg rest = v->image; document_next(&rest, &item);) {
		const bool is_alive = item.deadline_ms == 0 || item.deadline_ms > v->now_ms;
		if (is_alive && selects_field(p, item.name) &&
		    begin_item(w, item.name, item.value.len, item.deadline_ms))
			buf_append(w->out, item.value.ptr, item.value.len);
	}
}

static bool write_match(struct json_selection *selection, struct json_value match)
{
	struct writer *w = (struct writer *)(void *)selection;
	if (begin_item(w, w->path, match.len, 0))
		json_print(w->out, match);
	return true;
}

static void write_json(const struct projection *p, const struct projected_value *v,
		       struct writer *w)
{
	const struct json_value root =
		v->entry != NULL ? json_root(v->entry)
				 : json_text((const char *)v->image.ptr, v->image.len);
	const int64_t allowed = JSON_WORK_BASE + json_work_for(root);
	w->selection = (struct json_selection){ .visit = write_match, .work = allowed };
	for (uint32_t i = 0; i + v->omitted_names < p->selection.count; i++) {
		w->path = p->selection.names[i];
		if (p->paths[i].is_valid &&
		    !json_path_select(&p->paths[i].path, root, &w->selection)) {
			w->bytes = UINT64_MAX;
			break;
		}
	}
	if (v->work != NULL)
		*v->work -= allowed - w->selection.work;
}

uint64_t projection_write(const struct projection *p, const struct projected_value *v,
			  uint64_t bytes_max, struct buf *out)
{
	struct writer w = { .out = out, .bytes_max = bytes_max };
	const size_t begin = out->len;
	if (p->is_json)
		write_json(p, v, &w);
	else if (v->entry != NULL)
		write_hash(p, v, &w);
	else
		write_hash_image(p, v, &w);
	if (w.bytes > bytes_max)
		out->len = begin;
	return w.bytes;
}

uint64_t projection_copy(const struct entry *e, uint64_t bytes_max, struct buf *out)
{
	static const struct projection whole = { .selection.has_all_fields = true };
	if (entry_type(e) == TYPE_JSON) {
		const struct json_value root = json_root(e);
		if (root.len <= bytes_max)
			json_print(out, root);
		return root.len;
	}
	const uint64_t at_least = hash_count(e, HASH_EVERY) * ITEM_HEAD_BYTES;
	if (at_least > bytes_max)
		return at_least;
	return projection_write(&whole, &(struct projected_value){ .entry = e }, bytes_max, out);
}

/* ---- direct reads: the copied bytes decide nothing until they have been validated ---- */

static bool read_field(const struct read_text *name, const struct read_text *value, void *writer)
{
	struct writer *w = writer;
	if (!begin_item(w, (struct arg){ name->bytes, (uint32_t)name->len }, value->len, 0))
		return false;
	buf_append(w->out, value->bytes, value->len);
	return true;
}

static bool read_hash(const struct projection *p, const struct read_entry *e, struct buf *out)
{
	struct writer w = { .out = out, .bytes_max = DIRECT_BYTES_MAX };
	struct read_collection hash;
	if (e->type != TYPE_HASH || !arena_read_open(e, &hash))
		return false;
	if (p->selection.has_all_fields)
		return arena_read_fields(&hash, read_field, &w);
	for (uint32_t i = 0; i < p->selection.count; i++) {
		const struct arg field = p->selection.names[i];
		const struct read_text name = { .bytes = field.ptr, .len = field.len };
		struct read_text value;
		const enum read_result result =
			arena_read_field(&hash, field.ptr, field.len, &value);
		if (result == READ_ASK || (result == READ_FOUND && !read_field(&name, &value, &w)))
			return false;
	}
	return true;
}

bool projection_read(const struct projection *p, const struct read_entry *e, unsigned partition,
		     uint64_t seq, struct buf *out)
{
	uint8_t copy[READ_VALUE_MAX];
	struct read_text text;
	if (!p->is_json)
		return read_hash(p, e, out) && arena_read_is_valid(e->view, partition, seq);
	if (!json_direct_text(e, &text) || text.len > sizeof(copy))
		return false;
	memcpy(copy, text.bytes, text.len);
	const struct projected_value value = { .image = { copy, (uint32_t)text.len } };
	return arena_read_is_valid(e->view, partition, seq) &&
	       projection_write(p, &value, DIRECT_BYTES_MAX, out) <= DIRECT_BYTES_MAX;
}

/* ---- properties ---- */

int projection_type(bool is_json)
{
	return is_json ? TYPE_JSON : TYPE_HASH;
}

bool projection_fits(const struct projection *p, const struct entry *e)
{
	return e != NULL && (int)entry_type(e) == projection_type(p->is_json);
}

bool definition_admits(const struct catalog_entry *definition, const struct projection *p,
		       struct projected_value *value)
{
	if (!projection_fits(p, value->entry))
		return false;
	for (uint64_t i = 0, stamp; i < definition->head.stamp_count; i++) {
		memcpy(&stamp, definition->stamps + i * sizeof(stamp), sizeof(stamp));
		value->omitted_names += value->entry->stamp < stamp;
	}
	return value->entry->stamp >= definition->head.first_stamp;
}

static bool selects_member(const struct projection *p, struct arg name)
{
	for (uint32_t i = 0; i < p->selection.count; i++) {
		if (p->paths[i].member.len == 0 || word_equals(p->paths[i].member, name))
			return true;
	}
	return false;
}

static bool selects_location(const struct projection *p, struct json_bytes location)
{
	struct json_step step;
	if (!json_location_next(&location, &step) || step.name.len < 2)
		return true;
	return selects_member(p, (struct arg){ (const uint8_t *)step.name.ptr + 1,
					       (uint32_t)step.name.len - 2 });
}

bool projection_sees(const struct projection *p, const struct effect *e)
{
	const bool writes_field = e->kind == EFFECT_HASH_SET || e->kind == EFFECT_HASH_ADD ||
				  e->kind == EFFECT_HASH_ADD_FLOAT;
	if (p->is_json && effect_value_type(e) == TYPE_JSON)
		return selects_location(p, json_change_of(e).member);
	/* The TTL of any field may become the deadline of the key. */
	if (!p->is_json && writes_field && e->expire_ms == 0)
		return selects_field(p, (struct arg){ e->member, (uint32_t)e->member_len });
	return true;
}

/* A JSON command has its path after the key. A hash command names each field that it changes, so
 * a selected field that it does not name keeps the key alive. */
bool projection_is_spared(const struct projection *p, const struct projected_value *v,
			  const struct arg *words, uint32_t count)
{
	struct hash_item item;
	if (p->is_json) {
		const struct arg member = count > 0 ? member_of(words[0]) : (struct arg){ 0 };
		return member.len > 0 && !selects_member(p, member);
	}
	for (uint32_t i = 0; i < count; i++) {
		if (selects_field(p, words[i]))
			return false;
	}
	for (uint32_t i = 0; i < p->selection.count; i++) {
		const struct arg name = p->selection.names[i];
		if (hash_find(v->entry, v->now_ms, name.ptr, name.len, &item))
			return true;
	}
	return false;
}

bool projection_is_alive(const struct projected_value *v)
{
	return entry_type(v->entry) != TYPE_HASH || hash_count(v->entry, v->now_ms) > 0;
}

static void raise_deadline(const struct hash_item *item, void *deadline)
{
	uint64_t *last_ms = deadline;
	*last_ms = item->expire_ms > *last_ms ? item->expire_ms : *last_ms;
}

uint64_t projection_deadline(const struct entry *e, int64_t *work)
{
	const uint64_t key_ms = entry_expire(e);
	uint64_t last_ms = 0;
	if (!(e->flags & ENTRY_FIELD_TTL) || hash_count(e, HASH_EXPIRE_MAX) > 0)
		return key_ms;
	hash_each(e, HASH_EVERY, raise_deadline, &last_ms);
	*work -= (int64_t)hash_count(e, HASH_EVERY) * ITEM_HEAD_BYTES;
	return key_ms != 0 && key_ms < last_ms ? key_ms : last_ms;
}
