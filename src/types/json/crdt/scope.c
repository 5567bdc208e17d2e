/* Finds the records and the data of one value, which is visible or lies in a loser. */
#include <inttypes.h>

#include "types/json/crdt/document-local.h"

static struct json_key open_key(struct shard *sh, unsigned db, const struct key *key)
{
	return (struct json_key){ sh, db, key, keyspace_find(sh, db, key) };
}

struct scope json_open(struct document *d, struct object *o)
{
	*d = (struct document){ o, open_key(o->sh, o->data_db, o->key),
				open_key(o->sh, o->meta_db, o->key),
				.losers_key = object_derive_key(o, 0, replica_buffer(o->r)) };
	d->losers = open_key(o->sh, hidden_db(o->db, HIDDEN_DERIVED), &d->losers_key);
	return (struct scope){ .d = d, .prefix = NO_BYTES, .location = JSON_ROOT };
}

static void drop_key(const struct document *d, struct json_key *k)
{
	object_drop(d->o, k->db, k->key);
	k->entry = NULL;
}

void json_drop_metadata(struct document *d)
{
	drop_key(d, &d->meta);
	drop_key(d, &d->losers);
}

struct scope json_enter(const struct scope *s, const struct json_item *item)
{
	struct buf *location = scope_buffer(s);
	if (s->depth > 0 && !item->is_loser) {
		buf_append(location, s->location.ptr, s->location.len);
		json_location_push(location, item->index, item->name);
	}
	(void)require(s->d, s->depth <= JSON_DEPTH_MAX);
	return (struct scope){ s->d, json_prefix_of(s, item, 0),
			       item->is_loser ? item->dot : s->loser, json_bytes_of(location),
			       s->depth + 1 };
}

/* ---- records ---- */

struct json_bytes json_key_of(const struct scope *s, enum record_tag tag, struct json_bytes rest)
{
	struct buf *key = scope_buffer(s);
	buf_append(key, s->prefix.ptr, s->prefix.len);
	wire_put_u8(key, tag);
	buf_append(key, rest.ptr, rest.len);
	return json_bytes_of(key);
}

static size_t number_bytes(char tag)
{
	return tag == TAG_OF_ORIGINAL ? sizeof(uint32_t) : sizeof(uint64_t);
}

struct json_bytes json_numbered_key(const struct scope *s, enum record_tag tag, uint64_t number)
{
	const size_t len = number_bytes((char)tag);
	char bytes[sizeof(number)];
	for (size_t i = len; i-- > 0; number >>= 8)
		bytes[i] = (char)number;
	return json_key_of(s, tag, (struct json_bytes){ bytes, len });
}

uint64_t json_key_number(const struct scope *s, const struct json_record *r)
{
	const struct json_bytes rest = json_key_rest(s, r);
	uint64_t number = 0;
	for (size_t i = 0; i < rest.len && i < number_bytes(rest.ptr[-1]); i++)
		number = number << 8 | (uint8_t)rest.ptr[i];
	return number;
}

struct json_bytes json_prefix_of(const struct scope *s, const struct json_item *item,
				 uint32_t skipped)
{
	if (item->dot != 0)
		return json_numbered_key(s, TAG_OF_WRITE, item->dot + skipped);
	return json_numbered_key(s, TAG_OF_ORIGINAL, json_ordinal(item->position) + skipped);
}

enum record_tag json_last_tag(const struct json_record *r)
{
	size_t at = 0;
	while ((r->bytes[at] == TAG_OF_ORIGINAL || r->bytes[at] == TAG_OF_WRITE) &&
	       at + 1 + number_bytes(r->bytes[at]) < r->key_len)
		at += 1 + number_bytes(r->bytes[at]);
	return (uint8_t)r->bytes[at];
}

bool json_has_tag(const struct scope *s, const struct json_record *r, enum record_tag tag)
{
	return r != NULL && r->key_len > s->prefix.len && r->bytes[s->prefix.len] == (char)tag &&
	       memcmp(r->bytes, s->prefix.ptr, s->prefix.len) == 0;
}

struct json_bytes json_key_rest(const struct scope *s, const struct json_record *r)
{
	return (struct json_bytes){ r->bytes + s->prefix.len + 1, r->key_len - s->prefix.len - 1 };
}

const struct json_record *json_record_from(const struct scope *s, enum record_tag tag,
					   struct json_bytes rest)
{
	return json_records_from(s->d->meta.entry, json_key_of(s, tag, rest));
}

const struct json_record *json_record_get(const struct scope *s, struct json_bytes key)
{
	const struct json_record *r = json_records_from(s->d->meta.entry, key);
	return r != NULL && json_bytes_equal(json_record_key(r), key) ? r : NULL;
}

void json_record_erase(const struct scope *s, struct json_bytes key)
{
	struct buf *end = scope_buffer(s);
	buf_append(end, key.ptr, key.len);
	wire_put_u8(end, 0);
	mut_json_erase(&s->d->meta, key, json_bytes_of(end));
}

/* ---- losers ---- */

/* Sets the name even if there is no such loser. */
static bool find_loser(const struct document *d, uint64_t dot, struct json_child *loser)
{
	struct buf *name = replica_buffer(d->o->r);
	buf_printf(name, "\"%" PRIx64 "\"", dot);
	*loser = (struct json_child){ .name = json_bytes_of(name) };
	return d->losers.entry != NULL && json_find(json_root(d->losers.entry), loser->name, loser);
}

void json_loser_store(struct document *d, uint64_t dot, struct json_value text)
{
	struct json_child loser;
	if (!require(d, !find_loser(d, dot, &loser)))
		return;
	if (d->losers.entry == NULL)
		(void)mut_json_set(&d->losers, JSON_ROOT, json_empty('{'));
	loser.value = text;
	(void)require(d, mut_json_add(&d->losers, JSON_ROOT, &loser));
}

void json_loser_drop(struct document *d, uint64_t dot)
{
	struct json_child loser;
	if (!require(d, find_loser(d, dot, &loser)))
		return;
	if (json_count(json_root(d->losers.entry)) == 1)
		drop_key(d, &d->losers);
	else
		(void)mut_json_remove(&d->losers, JSON_ROOT, (struct json_range){ loser.index, 1 });
}

/* ---- data ---- */

static struct json_key *key_of(const struct scope *s)
{
	return s->loser != 0 ? &s->d->losers : &s->d->data;
}

/* A loser's index changes as others come and go, so it is looked up each time. */
static struct json_bytes location_of(const struct scope *s)
{
	struct json_child loser;
	if (s->loser == 0)
		return s->location;
	struct buf *location = scope_buffer(s);
	(void)find_loser(s->d, s->loser, &loser);
	json_location_push(location, loser.index, loser.name);
	buf_append(location, s->location.ptr, s->location.len);
	return json_bytes_of(location);
}

struct json_value json_scope_value(const struct scope *s)
{
	const struct entry *e = key_of(s)->entry;
	struct json_value v = JSON_LITERAL("null");
	if (s->depth == 0)
		return json_empty('[');
	if (e != NULL)
		(void)json_locate(json_root(e), location_of(s), &v);
	return v;
}

static bool begin_change(const struct scope *s)
{
	s->d->has_changed |= s->loser == 0;
	return !s->d->is_recording && !s->d->is_bad;
}

void json_scope_set(const struct scope *s, struct json_value text)
{
	if (begin_change(s))
		(void)require(s->d, mut_json_set(key_of(s), location_of(s), text));
}

void json_scope_insert(const struct scope *s, uint32_t index, struct json_value text)
{
	if (begin_change(s))
		(void)mut_json_insert(key_of(s), location_of(s), index, text);
}

void json_scope_add(const struct scope *s, const struct json_item *item, struct json_value text)
{
	const struct json_child child = { text, item->name, item->index };
	if (s->depth == 0)
		json_scope_set(s, text);
	else if (begin_change(s))
		(void)require(s->d, mut_json_add(key_of(s), location_of(s), &child));
}

void json_scope_remove(const struct scope *s, struct json_range range)
{
	if (range.count == 0 || !begin_change(s))
		return;
	if (s->depth == 0)
		drop_key(s->d, &s->d->data);
	else
		(void)require(s->d, mut_json_remove(key_of(s), location_of(s), range));
}
