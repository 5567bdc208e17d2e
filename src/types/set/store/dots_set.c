/* Locates the dots of a set's members. */
#include "bulkhead/store/dots.h"
#include "replication/dots-local.h"
#include "types/set/store/set-local.h"

static uint64_t find_dot(const struct entry *e, const void *member, uint64_t len)
{
	struct set_member m = set_member_of(member, len);
	uint32_t index;
	if (entry_encoding(e) == ENCODING_LISTPACK)
		return dots_find_in_pack(e, 1, member, len);
	if (entry_encoding(e) == ENCODING_INTSET) {
		if (!set_member_number(&m) || !intset_find(entry_value(e), m.number, &index))
			return 0;
		return dot_array_get(entry_dots(e), index);
	}
	const struct set_item *item = set_table_find(entry_value(e), &m);
	return item != NULL ? dot_load(set_item_slot(item)) : 0;
}

static bool visit_member(struct set_member *m, void *arg)
{
	struct element el = { .member = m->bytes, .member_len = m->len };
	dots_visit(arg, &el);
	return true;
}

static void each(const struct entry *e, struct element_walk *w)
{
	(void)set_each(e, visit_member, w);
}

static uint64_t scan(const struct entry *e, uint64_t cursor, struct element_walk *w)
{
	return set_scan(e, cursor, visit_member, w);
}

static void *copy_table(struct shard *sh, const void *table, bool has_dots)
{
	return set_table_copy(sh, table, has_dots);
}

const struct element_ops set_elements = {
	ELEMENT_METHODS(set_value_count, find_dot, each, scan, copy_table),
};
