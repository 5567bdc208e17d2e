/* Direct reads of sets, by the rules in keyspace/reader.c. Proxy. */
#include "keyspace/reader-local.h"
#include "types/set/store/set-local.h"

enum { TABLE = offsetof(struct set_table, dict) };

bool set_direct_count(const struct read_entry *e, uint64_t *ret)
{
	const struct intset *set = e->block;
	if (e->encoding == ENCODING_LISTPACK)
		return reader_count_pack(e, 1, ret);
	if (e->encoding == ENCODING_HASHTABLE)
		return reader_count_table(e, TABLE, ret);
	if (!reader_may_load(e->view, set, sizeof(*set)))
		return false;
	*ret = LOAD(set->count);
	return true;
}

uint64_t intset_direct_bytes(const struct read_entry *e)
{
	const struct intset *set = e->block;
	if (!reader_may_load(e->view, set, sizeof(*set)))
		return 0;
	return sizeof(*set) + LOAD(set->base_bytes) + (uint64_t)LOAD(set->count) * LOAD(set->width);
}

static enum read_result find_in_intset(const struct read_entry *e, const uint8_t *name,
				       uint32_t len)
{
	const struct intset *set = e->block;
	int64_t wanted;
	if (!num_parse_i64((const char *)name, len, &wanted))
		return READ_ABSENT;
	if (!reader_may_load(e->view, set, sizeof(*set)))
		return READ_ASK;
	uint64_t low = 0, high = LOAD(set->count), width = LOAD(set->width);
	uint64_t base = 0, base_bytes = LOAD(set->base_bytes);
	if (width < 1 || width > sizeof(base) || base_bytes > sizeof(base) ||
	    !reader_may_load(e->view, set, sizeof(*set) + base_bytes + high * width))
		return READ_ASK;
	if (base_bytes > 0)
		reader_copy(&base, set->data, base_bytes);
	while (low < high) {
		uint64_t middle = (low + high) / 2, bits = 0, unused = 64 - 8 * width;
		reader_copy(&bits, set->data + base_bytes + middle * width, width);
		int64_t number = (int64_t)(base + (uint64_t)((int64_t)(bits << unused) >> unused));
		if (number == wanted)
			return READ_FOUND;
		if (number < wanted)
			low = middle + 1;
		else
			high = middle;
	}
	return READ_ABSENT;
}

static enum read_result match_member(const void *item, void *arg)
{
	const struct set_item *m = item;
	const struct reader_search *s = arg;
	if (!reader_may_load(s->view, m, sizeof(*m)))
		return READ_ASK;
	if (LOAD(m->len) != s->len)
		return READ_ABSENT;
	if (!reader_may_load(s->view, m, sizeof(*m) + s->len))
		return READ_ASK;
	return reader_equal(m->rest, s->name, s->len) ? READ_FOUND : READ_ABSENT;
}

enum read_result arena_read_member(const struct read_collection *c, const uint8_t *name,
				   uint32_t len)
{
	struct reader_search s = { .view = c->entry->view, .name = name, .len = len };
	if (c->entry->encoding == ENCODING_LISTPACK)
		return reader_find_in_pack(c, name, len, NULL);
	if (c->entry->encoding == ENCODING_INTSET)
		return find_in_intset(c->entry, name, len);
	return len < SET_ITEM_LEN_LONG ? reader_find_in_table(c->entry, TABLE, match_member, &s)
				       : READ_ASK;
}
