/* Locates the dots of a sorted set's members. */
#include "bulkhead/store/dots.h"
#include "replication/dots-local.h"
#include "types/zset/store/zset-local.h"

static uint64_t count(enum value_encoding encoding, const void *block)
{
	(void)encoding;
	return ((const struct pack *)block)->count / 2;
}

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	if (entry_encoding(e) == ENCODING_LISTPACK)
		return dots_find_in_pack(e, 2, member, len);
	struct zset_member *m = zset_find_member(entry_value(e), member, len);
	return m != NULL ? dot_load(zset_member_slot(m)) : 0;
}

static void visit_scored(const struct zset_element *z, void *arg)
{
	struct element el = { .member = z->bytes, .member_len = z->len, .score = z->score };
	dots_visit(arg, &el);
}

static void each(const struct entry *e, struct element_walk *w)
{
	struct zset_iter it;
	struct zset_element z;
	zset_iter_init(&it, e, 0, false);
	while (zset_iter_next(&it, &z))
		visit_scored(&z, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return zset_scan(e, cursor, visit_scored, w);
}

static void *copy_table(struct shard *sh, const void *table, bool has_dots)
{
	return zset_tree_copy(sh, table, has_dots);
}

const struct element_ops zset_elements = {
	ELEMENT_METHODS(count, find_dot, each, scan, copy_table),
};
