/* Hashes as tables: a block per field, a dict that finds it, an ordered tree of those that expire.
 * Worker only.
 *
 * A short value is overwritten where it is, because saving a few old bytes for the undo is cheaper
 * than a new block, a changed table and a free. The bytes behind a value, up to the end of its
 * block, are dead, as in entries. */
#include "types/hash/store/hash-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "container/dict-local.h"

/* Longest value that is overwritten; the block that may be kept though it is far too big; and from
 * which size on a field has a place for an expiry from the beginning, so that a long text is never
 * copied for it. */
enum { OVERWRITE_MAX = 1024, KEEP_SMALL = 64, BIG_FIELD = 1024 };

static uint64_t hash_of_field(const void *item)
{
	const struct hash_field *f = item;
	return hash_bytes(hash_field_name(f), f->field_len);
}

static bool equal_field(const void *item, const void *key, size_t len)
{
	const struct hash_field *f = item;
	return f->field_len == len && memcmp(hash_field_name(f), key, len) == 0;
}

const struct dict_type hash_field_type = { .hash = hash_of_field, .equal = equal_field };

static int compare_due(const void *item, const void *key)
{
	const struct hash_due *a = item, *b = key;
	if (a->expire_ms != b->expire_ms)
		return a->expire_ms < b->expire_ms ? -1 : 1;
	if (a->field == b->field)
		return 0;
	return (uintptr_t)a->field < (uintptr_t)b->field ? -1 : 1;
}

const struct otree_type hash_due_type = {
	.item_bytes = sizeof(struct hash_due),
	.compare = compare_due,
};

struct hash_table *hash_table_create(struct shard *sh, bool has_dots)
{
	struct hash_table *t = arena_alloc(sh, sizeof(*t));
	memset(t, 0, sizeof(*t));
	t->head.has_dots = has_dots;
	dict_init_new(sh, &t->fields);
	otree_init(&t->expiring);
	return t;
}

static struct hash_field *find(const struct hash_table *t, uint64_t hash, const void *field,
			       uint64_t len)
{
	return dict_find_inline(&t->fields, &hash_field_type, hash, field, len);
}

struct hash_field *hash_table_find(const struct hash_table *t, const void *field, uint64_t len)
{
	return find(t, hash_bytes(field, len), field, len);
}

void hash_table_item(const struct hash_field *f, struct hash_item *ret)
{
	ret->field = hash_field_name(f);
	ret->field_len = f->field_len;
	ret->value = hash_field_value(f);
	ret->value_len = hash_field_value_len(f);
	ret->expire_ms = hash_field_expire(f);
	ret->compressed = (struct compressed){ 0 };
	if (__builtin_expect(f->is_compressed, 0)) {
		ret->compressed = stored_as_compressed(hash_field_stored(f));
		ret->value = NULL;
		ret->value_len = compressed_length(ret->compressed);
	}
}

size_t hash_table_sample(const struct hash_table *t, uint64_t samples, void **out)
{
	return dict_sample(&t->fields, 0, out,
			   samples == 0 || samples > HASH_SAMPLES_MAX ? HASH_SAMPLES_MAX : samples);
}

static void count_compressed(struct shard *sh, struct hash_table *t, const struct hash_field *f,
			     int by)
{
	if (__builtin_expect(!f->is_compressed, 1))
		return;
	dictionaries_count(sh, stored_as_compressed(hash_field_stored(f)), by);
	tx_touch(sh, &t->compressed, sizeof(t->compressed));
	t->compressed += (uint32_t)by;
}

void hash_table_free_field(struct shard *sh, struct hash_table *t, struct hash_field *f)
{
	count_compressed(sh, t, f, -1);
	arena_free(sh, f);
}

static struct hash_field *field_create(struct shard *sh, struct hash_table *t, const void *field,
				       uint64_t field_len, struct stored_value value,
				       uint64_t expire_ms)
{
	const uint64_t value_len = value.len;
	BH_ASSERT(field_len < FIELD_TTL && value_len < FIELD_TTL);
	bool has_ttl = expire_ms != 0 || field_len + value_len > BIG_FIELD;
	struct hash_field *f = arena_alloc(sh, hash_field_bytes(field_len, value_len, has_ttl) +
						       dot_bytes(&t->head));
	f->field_len = (uint32_t)field_len & ~FIELD_TTL;
	f->is_compressed = value.is_compressed;
	f->value_len = (uint32_t)value_len | (has_ttl ? FIELD_TTL : 0);
	if (has_ttl)
		memcpy(f->rest, &expire_ms, sizeof(expire_ms));
	if (field_len > 0)
		memcpy(hash_field_name(f), field, field_len);
	if (value_len > 0)
		memcpy(hash_field_value(f), value.bytes, value_len);
	if (t->head.has_dots)
		dot_init(hash_field_slot(f), 0);
	count_compressed(sh, t, f, 1);
	return f;
}

static void index_add(struct shard *sh, struct hash_table *t, struct hash_field *f)
{
	struct hash_due due = { .expire_ms = hash_field_expire(f), .field = f };
	if (due.expire_ms != 0)
		otree_insert(sh, &t->expiring, &hash_due_type, &due, &due);
}

static void index_drop(struct shard *sh, struct hash_table *t, struct hash_field *f)
{
	struct hash_due due = { .expire_ms = hash_field_expire(f), .field = f };
	if (due.expire_ms != 0 && !otree_remove(sh, &t->expiring, &hash_due_type, &due))
		panic("hash: a field that expires is not in the index");
}

void hash_table_reindex(struct shard *sh, struct hash_table *t, struct hash_field *old,
			struct hash_field *f)
{
	index_drop(sh, t, old);
	index_add(sh, t, f);
}

/* Puts the value where the old one is. */
static bool overwrite(struct shard *sh, const struct hash_table *t, struct hash_field *f,
		      const void *value, uint64_t value_len)
{
	uint64_t old_len = hash_field_value_len(f) + dot_bytes(&t->head);
	uint64_t new_len = value_len + dot_bytes(&t->head);
	uint32_t ttl = f->value_len & FIELD_TTL;
	uint64_t need = hash_field_bytes(f->field_len, new_len, ttl != 0);
	size_t usable = arena_usable(sh, f);
	if (old_len > OVERWRITE_MAX || need > usable ||
	    (usable > KEEP_SMALL && arena_rounded(need) * 2 < usable))
		return false;
	uint8_t *to = hash_field_value(f);
	tx_touch(sh, f, sizeof(*f));
	if (old_len > 0)
		tx_touch(sh, to, old_len);
	if (new_len > old_len)
		tx_fresh(sh, to + old_len, new_len - old_len);
	if (value_len > 0)
		memcpy(to, value, value_len);
	f->value_len = (uint32_t)value_len | ttl;
	if (t->head.has_dots)
		dot_init(hash_field_slot(f), 0); /* it has moved, and a plain shard sets none */
	return true;
}

/* A new block takes the place of the old one. */
static struct hash_field *renew(struct shard *sh, struct hash_table *t, uint64_t hash,
				struct hash_field *old, struct stored_value value,
				uint64_t expire_ms)
{
	struct hash_field *f =
		field_create(sh, t, hash_field_name(old), old->field_len, value, expire_ms);
	dict_replace(sh, &t->fields, hash, old, f);
	hash_table_reindex(sh, t, old, f);
	hash_table_free_field(sh, t, old);
	return f;
}

void hash_table_restore(struct shard *sh, struct hash_table *t, struct hash_field *f,
			struct stored_value value)
{
	const struct hash_field *renewed =
		renew(sh, t, hash_of_field(f), f, value, hash_field_expire(f));
	if (t->head.has_dots)
		dot_init(hash_field_slot(renewed), dot_load(hash_field_slot(f)));
}

struct hash_field *hash_table_put(struct shard *sh, struct hash_table *t, const void *field,
				  uint64_t field_len, struct stored_value value, uint64_t expire_ms)
{
	uint64_t hash = hash_bytes(field, field_len);
	struct hash_field *f = find(t, hash, field, field_len);
	if (expire_ms == HASH_TTL_KEEP)
		expire_ms = f != NULL ? hash_field_expire(f) : 0;
	if (f == NULL) {
		f = field_create(sh, t, field, field_len, value, expire_ms);
		dict_insert(sh, &t->fields, &hash_field_type, hash, f);
		index_add(sh, t, f);
		return f;
	}
	if (expire_ms != hash_field_expire(f) || f->is_compressed || value.is_compressed ||
	    !overwrite(sh, t, f, value.bytes, value.len))
		return renew(sh, t, hash, f, value, expire_ms);
	return f;
}

void hash_table_take(struct shard *sh, struct hash_table *t, const void *field, uint64_t len)
{
	uint64_t hash = hash_bytes(field, len);
	struct hash_field *f = find(t, hash, field, len);
	BH_ASSERT(f != NULL);
	index_drop(sh, t, f);
	dict_remove(sh, &t->fields, hash, f);
	hash_table_free_field(sh, t, f);
}

struct hash_field *hash_table_retime(struct shard *sh, struct hash_table *t, const void *field,
				     uint64_t len, uint64_t expire_ms)
{
	uint64_t hash = hash_bytes(field, len);
	struct hash_field *f = find(t, hash, field, len);
	BH_ASSERT(f != NULL);
	if ((f->value_len & FIELD_TTL) == 0)
		return renew(sh, t, hash, f, hash_field_stored(f), expire_ms);
	index_drop(sh, t, f);
	tx_touch(sh, f->rest, sizeof(expire_ms));
	memcpy(f->rest, &expire_ms, sizeof(expire_ms));
	index_add(sh, t, f);
	return f;
}

struct copying {
	struct shard *sh;
	struct hash_table *to;
};

static void *copy_field(const void *field, void *arg)
{
	const struct copying *c = arg;
	struct hash_item item;
	hash_table_item(field, &item);
	struct stored_value value = hash_field_stored(field);
	if (value.is_compressed && arena_shard_of(field) != arena_shard_of(c->to))
		value = compress_for_write(c->sh, hash_item_value(&item, NULL), item.value_len);
	else if (!value.is_compressed)
		compress_note_plain(c->sh, value.len, value.len);
	struct hash_field *f =
		field_create(c->sh, c->to, item.field, item.field_len, value, item.expire_ms);
	index_add(c->sh, c->to, f);
	return f;
}

void *hash_table_copy(struct shard *sh, const void *table, bool has_dots)
{
	const struct hash_table *t = table;
	struct copying c = { sh, hash_table_create(sh, has_dots) };
	dict_copy(sh, &c.to->fields, &t->fields, copy_field, &c);
	return c.to;
}
