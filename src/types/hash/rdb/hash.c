/* Hashes in RDB files.
 *
 *   4    number of fields, then field and value of each, as strings
 *   9    a string with a zipmap
 *   13   a string with a ziplist: field, value, …
 *   16   a string with a listpack: field, value, …
 *   22   number of fields, then of each: field; value; its expiry, or -1 (8)
 *   24   earliest expiry (8), number of fields, then of each: its expiry less the earliest plus
 *        one, or 0 for none, as a length; field; value
 *   25   earliest expiry (8), a string with a listpack: field, value, expiry or 0, …
 *   29, 31  the compact hashes of Redis 8.10 (rdb/template.c)
 *
 * 22 to 25 are for hashes with fields that expire: 22 of Valkey 9, the others of Redis 7.4.
 */
#include "type.h"
#include "types/hash/store/mutate_hash.h"

/* ---- writing ---- */

struct writing {
	struct buf *out;
	uint64_t earliest;
	bool has_ttl;
};

static void write_field(const struct hash_item *item, void *arg)
{
	const struct writing *w = arg;
	if (w->has_ttl)
		rdb_put_len(w->out, item->expire_ms != 0 ? item->expire_ms - w->earliest + 1 : 0);
	rdb_put_string(w->out, item->field, item->field_len);
	rdb_put_string(w->out, hash_item_value(item, NULL), item->value_len);
}

/* A table, or triples of which none expires any more: what Redis 7.0 reads, if it can. */
static void write_valkey_field(const struct hash_item *item, void *arg)
{
	struct buf *out = arg;
	rdb_put_string(out, item->field, item->field_len);
	rdb_put_string(out, hash_item_value(item, NULL), item->value_len);
	rdb_put_word(out, item->expire_ms != 0 ? item->expire_ms : RDB_VALKEY_NO_EXPIRY);
}

static void write_head(struct buf *out, const struct rdb_sliced *whole, unsigned version)
{
	if (whole->field_expire_ms == 0) {
		rdb_put_byte(out, RDB_HASH);
	} else if (version == RDB_VERSION_VALKEY) {
		rdb_put_byte(out, RDB_HASH_VALKEY);
	} else {
		rdb_put_byte(out, RDB_HASH_METADATA);
		rdb_put_word(out, whole->field_expire_ms);
	}
	rdb_put_len(out, whole->elements);
}

static void write_slice(struct buf *out, const struct entry *e, const struct rdb_sliced *whole,
			unsigned version)
{
	struct writing w = { .out = out, .earliest = whole->field_expire_ms };
	w.has_ttl = w.earliest != 0;
	if (w.has_ttl && version == RDB_VERSION_VALKEY)
		hash_each(e, HASH_EVERY, write_valkey_field, out);
	else
		hash_each(e, HASH_EVERY, write_field, &w);
}

static void write_fields(struct buf *out, const struct entry *e, unsigned version)
{
	const struct rdb_sliced whole = { .elements = hash_count(e, HASH_EVERY),
					  .field_expire_ms = hash_first_expiry(e) };
	write_head(out, &whole, version);
	write_slice(out, e, &whole, version);
}

static void rdb_write_hash(struct buf *out, const struct entry *e)
{
	uint64_t earliest = hash_first_expiry(e);
	if (entry_encoding(e) == ENCODING_LISTPACK) {
		rdb_put_byte(out, RDB_HASH_LISTPACK);
		rdb_put_listpack(out, entry_value(e));
	} else if (entry_encoding(e) == ENCODING_LISTPACK_EX && earliest != 0) {
		rdb_put_byte(out, RDB_HASH_LISTPACK_EX);
		rdb_put_word(out, earliest);
		rdb_put_listpack(out, entry_value(e));
	} else {
		write_fields(out, e, RDB_VERSION_FIELD_TTL);
	}
}

/* ---- reading ---- */

/* A field that is there already is a damaged value. */
static bool add(struct rdb_target *t, uint64_t n, const struct rdb_string *field,
		const struct rdb_string *value, uint64_t expire_ms)
{
	bool is_new;
	if (expire_ms > HASH_EXPIRE_MAX || !rdb_may_add(t, n))
		return false;
	t->entry = mut_hash_set(t->sh, t->db, t->key, t->entry, field->bytes, field->len,
				value->bytes, value->len, expire_ms, &is_new);
	return is_new;
}

/* Valkey allows later times than Redis, whose limit is thousands of years away. */
bool rdb_get_valkey_expiry(struct rdb_reader *r, uint64_t *ret)
{
	uint64_t at;
	if (!rdb_get_word(r, &at) || (at > INT64_MAX && at != RDB_VALKEY_NO_EXPIRY))
		return false;
	if (at == RDB_VALKEY_NO_EXPIRY)
		*ret = 0;
	else if (at == 0)
		*ret = 1;
	else
		*ret = at < HASH_EXPIRE_MAX ? at : HASH_EXPIRE_MAX;
	return true;
}

static bool read_field(struct rdb_target *t, struct rdb_reader *r, uint64_t n, uint64_t earliest,
		       uint8_t kind)
{
	struct rdb_string field = { 0 }, value = { 0 };
	uint64_t ttl = 0;
	if (kind == RDB_HASH_METADATA && (!rdb_get_len(r, &ttl) || ttl > HASH_EXPIRE_MAX + 1))
		return false;
	uint64_t expire_ms = ttl != 0 ? earliest + ttl - 1 : 0;
	bool is_good = rdb_get_string(r, &field) && rdb_get_string(r, &value) &&
		       (kind != RDB_HASH_VALKEY || rdb_get_valkey_expiry(r, &expire_ms)) &&
		       add(t, n, &field, &value, expire_ms);
	rdb_string_fini(&field);
	rdb_string_fini(&value);
	return is_good;
}

static bool read_fields(struct rdb_target *t, struct rdb_reader *r, uint8_t kind)
{
	uint64_t earliest = 0, count;
	if (kind == RDB_HASH_METADATA &&
	    (!rdb_get_word(r, &earliest) || earliest > HASH_EXPIRE_MAX))
		return false;
	if (!rdb_get_len(r, &count))
		return false;
	for (uint64_t i = 0; i < count; i++)
		if (!read_field(t, r, i, earliest, kind))
			return false;
	return true;
}

static bool add_packed(struct rdb_target *t, uint8_t kind, struct rdb_string *s)
{
	const bool has_expiry = kind == RDB_HASH_LISTPACK_EX;
	struct rdb_packed z;
	struct rdb_string field, value;
	uint64_t expire_ms = 0;
	if (!rdb_packed_open(&z, kind, s) || z.count % (has_expiry ? 3 : 2) != 0)
		return false;
	for (uint64_t n = 0; rdb_packed_next(&z, &field); n++)
		if (!rdb_packed_next(&z, &value) ||
		    (has_expiry && !rdb_packed_expiry(&z, &expire_ms)) ||
		    !add(t, n, &field, &value, expire_ms))
			return false;
	return true;
}

static bool read_packed(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	struct rdb_string s;
	uint64_t earliest;
	if (kind == RDB_HASH_LISTPACK_EX && !rdb_get_word(r, &earliest))
		return false;
	bool is_good = rdb_get_string(r, &s) && add_packed(t, kind, &s);
	rdb_string_fini(&s);
	return is_good;
}

static bool add_field(void *target, uint64_t n, const struct rdb_string *field,
		      const struct rdb_string *value)
{
	return add(target, n, field, value, 0);
}

static bool rdb_read_hash(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	if (kind == RDB_HASH_TEMPLATE_LISTPACK || kind == RDB_HASH_TEMPLATE_ARRAY)
		return rdb_template_read(r, kind, add_field, t);
	if (kind == RDB_HASH || kind == RDB_HASH_METADATA || kind == RDB_HASH_VALKEY)
		return read_fields(t, r, kind);
	return read_packed(t, kind, r);
}

static bool read_compact(struct rdb_target *t, uint8_t kind, struct rdb_reader r)
{
	const struct rdb_shape shape = {
		.type = TYPE_HASH,
		.width = 2,
		.members_max = t->sh->limits.hash_listpack_entries,
		.text_max = t->sh->limits.hash_listpack_value,
	};
	return kind == RDB_HASH_LISTPACK && rdb_store_pack(t, r, shape);
}

static unsigned version_of(const struct entry *e)
{
	return (e->flags & ENTRY_FIELD_TTL) != 0 ? RDB_VERSION_FIELD_TTL : RDB_VERSION_WRITTEN;
}

static void write_in_file(struct buf *out, const struct entry *e, unsigned version)
{
	if (version == RDB_VERSION_VALKEY && hash_first_expiry(e) != 0)
		write_fields(out, e, version);
	else
		rdb_write_hash(out, e);
}

static const struct rdb_form forms[RDB_KIND__COUNT] = {
	[RDB_HASH] = { FORM_MANY(RDB_COLLECTION_HASH, 2) },
	[RDB_HASH_ZIPMAP] = { FORM_ONE_STRING },
	[RDB_HASH_ZIPLIST] = { FORM_ONE_STRING },
	[RDB_HASH_LISTPACK] = { FORM_PACKED(RDB_COLLECTION_HASH) },
	[RDB_HASH_VALKEY] = { FORM_MANY(RDB_COLLECTION_HASH, 2), .tail_bytes = RDB_TIME_BYTES },
	[RDB_HASH_METADATA] = { FORM_MANY(RDB_COLLECTION_HASH, 2), .numbers = 1,
				.head = RDB_TIME_BYTES },
	[RDB_HASH_LISTPACK_EX] = { FORM_PACKED(RDB_COLLECTION_HASH), .head = RDB_TIME_BYTES },
	[RDB_HASH_TEMPLATE_LISTPACK] = { .is_known = true, .take = rdb_file_template_fields },
	[RDB_HASH_TEMPLATE_ARRAY] = { .is_known = true, .take = rdb_file_template_fields },
};

const struct rdb_type hash_rdb = {
	RDB_METHODS(rdb_write_hash, rdb_read_hash, forms),
	.version = version_of,
	.write_in_file = write_in_file,
	.write_head = write_head,
	.write_slice = write_slice,
	.slice_removal = EFFECT_HASH_REMOVE,
	.read_compact = read_compact,
};
