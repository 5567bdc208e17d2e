/* Locates the dots of a hash's fields. */
#include "bulkhead/store/dots.h"
#include "replication/dots-local.h"
#include "types/hash/store/hash-local.h"

static uint64_t count(enum value_encoding encoding, const void *block)
{
	return ((const struct pack *)block)->count / hash_pack_width(encoding);
}

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (entry_encoding(e) != ENCODING_HASHTABLE)
		return dots_find_in_pack(e, hash_pack_width(entry_encoding(e)), member, len);
	const struct hash_field *f = hash_table_find(entry_value(e), member, len);
	return f != NULL ? dot_load(hash_field_slot(f)) : 0;
}

static void visit_field(const struct hash_item *item, void *arg)
{
	struct element el = {
		.member = item->field,
		.member_len = item->field_len,
		.value = item->value,
		.value_len = item->value_len,
		.expire_ms = item->expire_ms,
		.compressed = item->compressed,
	};
	dots_visit(arg, &el);
}

static void each(const struct entry *e, struct element_walk *w)
{
	hash_each(e, HASH_EVERY, visit_field, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return hash_scan(e, HASH_EVERY, cursor, visit_field, w);
}

static void *copy_table(struct shard *sh, const void *table, bool has_dots)
{
	return hash_table_copy(sh, table, has_dots);
}

const struct element_ops hash_elements = {
	ELEMENT_METHODS(count, find_dot, each, scan, copy_table),
};
