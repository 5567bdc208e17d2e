/* Compresses and expands the fields of a hash's table. A field keeps its expiry and its dot. */
#include "bulkhead/store/tx.h"
#include "types/hash/store/hash-local.h"

enum { FIELDS_MAX = 64 }; /* of one bucket; more are left to the next pass */

struct chosen {
	struct revision *revision;
	struct hash_field *fields[FIELDS_MAX];
	unsigned count;
};

static void choose(void *field, void *arg)
{
	struct chosen *c = arg;
	if (c->count < FIELDS_MAX && compress_considers(c->revision, hash_field_stored(field)))
		c->fields[c->count++] = field;
}

static uint64_t revise(struct revision *r, void *table, uint64_t cursor)
{
	struct hash_table *t = table;
	struct chosen c;
	c.revision = r;
	c.count = 0;
	cursor = dict_scan(&t->fields, cursor, choose, &c);
	for (unsigned i = 0; i < c.count; i++) {
		struct stored_value value = hash_field_stored(c.fields[i]);
		if (!compress_revise(r, &value))
			continue;
		tx_lock_partition(r->sh, r->key.partition);
		hash_table_restore(r->sh, t, c.fields[i], value);
	}
	return cursor;
}

static bool has_compressed(const void *table)
{
	return ((const struct hash_table *)table)->compressed > 0;
}

static uint64_t saved_bytes(const void *table, uint64_t samples)
{
	const struct hash_table *t = table;
	void *some[HASH_SAMPLES_MAX];
	uint64_t saved = 0;
	const size_t n = t->compressed > 0 ? hash_table_sample(t, samples, some) : 0;
	for (size_t i = 0; i < n; i++) {
		struct hash_item item;
		hash_table_item(some[i], &item);
		if (item.compressed.bytes != NULL && item.value_len > item.compressed.len)
			saved += item.value_len - item.compressed.len;
	}
	return n > 0 ? saved * t->fields.count / n : 0;
}

const struct compress_ops hash_compression = { revise, has_compressed, saved_bytes };
