/* Direct reads of hashes, sets, sorted sets and lists, by the rules in reader.c. Proxy.
 *
 * A pack is copied first, so that it cannot change between a bounds check and its use. The copy may
 * still be torn, so every element is checked against its end. */
#include "keyspace/reader-local.h"

#include "container/pack-local.h"
#include "types/hash/store/hash-local.h"
#include "types/list/store/list-local.h"
#include "types/set/store/set-local.h"
#include "types/zset/store/zset-local.h"

#include "bulkhead/base/hash.h"

_Static_assert((int)READ_PACK_PADDING >= (int)ELEMENT_HEAD_MAX, "a head may cross the end");

/* The element that is searched for in a table, and where the answer goes. */
struct search {
	const struct arena_view *view;
	const uint8_t *name;
	uint32_t len;
	struct read_text *value;
	double score;
};

/* Returns the table of a hash, set or sorted set, or NULL if it may not be loaded. */
static const struct dict *table_of(const struct read_entry *e)
{
	size_t offset = e->type == TYPE_HASH  ? offsetof(struct hash_table, fields)
			: e->type == TYPE_SET ? offsetof(struct set_table, dict)
					      : offsetof(struct zset, members);
	if (!reader_may_load(e->view, e->block, offset + sizeof(struct dict)))
		return NULL;
	return (const void *)((const uint8_t *)e->block + offset);
}

static enum read_result find_in_table(const struct read_entry *e, reader_match_fn match,
				      struct search *s)
{
	const struct dict *d = table_of(e);
	return d ? reader_find(e->view, d, hash_bytes(s->name, s->len), match, s) : READ_ASK;
}

/* --- packs ---------------------------------------------------------------------------------- */

bool arena_read_open(const struct read_entry *e, struct read_collection *ret)
{
	const struct pack *pk = e->block;
	ret->entry = e;
	ret->pack_bytes = 0;
	if (e->encoding != ENCODING_LISTPACK)
		return e->encoding != ENCODING_LISTPACK_EX;
	if (!reader_may_load(e->view, pk, sizeof(*pk)))
		return false;
	uint32_t begin = LOAD(pk->begin), end = LOAD(pk->end);
	if (begin > end || end - begin > READ_PACK_MAX || !reader_may_load(e->view, pk, end))
		return false;
	ret->pack_bytes = end - begin;
	reader_copy(ret->pack, (const uint8_t *)pk + begin, ret->pack_bytes);
	memset(ret->pack + ret->pack_bytes, 0, READ_PACK_PADDING);
	return true;
}

/* Returns the element at *offset and advances that, or NULL unless a whole element is there. */
static const uint8_t *take_element(const struct read_collection *c, uint32_t *offset)
{
	const uint8_t *at = c->pack + *offset;
	uint64_t size = pack_element_size(at);
	if (size > c->pack_bytes - *offset)
		return NULL;
	*offset += (uint32_t)size;
	return at;
}

/* `ret_value` is NULL for a pack of single elements instead of pairs. */
static enum read_result find_in_pack(const struct read_collection *c, const uint8_t *name,
				     uint32_t len, const uint8_t **ret_value)
{
	int64_t number = 0;
	bool is_number = len < PACK_DIGITS_MAX && num_parse_i64((const char *)name, len, &number);
	for (uint32_t offset = 0; offset < c->pack_bytes;) {
		const uint8_t *at = take_element(c, &offset);
		if (!at || (ret_value && !(*ret_value = take_element(c, &offset))))
			return READ_ASK;
		struct pack_value v = pack_get(at);
		if (v.bytes ? v.len == len && memcmp(v.bytes, name, len) == 0
			    : is_number && v.number == number)
			return READ_FOUND;
	}
	return READ_ABSENT;
}

enum read_result arena_read_next(const struct read_collection *c, uint32_t *cursor,
				 struct read_text *ret)
{
	if (c->entry->encoding != ENCODING_LISTPACK)
		return READ_ASK;
	if (*cursor == c->pack_bytes)
		return READ_ABSENT;
	const uint8_t *at = take_element(c, cursor);
	if (!at)
		return READ_ASK;
	ret->bytes = pack_text(at, ret->digits, &ret->len);
	return READ_FOUND;
}

/* --- hashes --------------------------------------------------------------------------------- */

static enum read_result match_field(const void *item, void *arg)
{
	const struct hash_field *f = item;
	struct search *s = arg;
	if (!reader_may_load(s->view, f, sizeof(*f)))
		return READ_ASK;
	if (LOAD(f->field_len) != s->len)
		return READ_ABSENT;
	uint32_t word = LOAD(f->value_len), value_len = word & ~FIELD_TTL;
	uint64_t bytes = hash_field_bytes(s->len, value_len, (word & FIELD_TTL) != 0);
	if (!reader_may_load(s->view, f, bytes))
		return READ_ASK;
	s->value->bytes = (const uint8_t *)f + bytes - value_len;
	s->value->len = value_len;
	return reader_equal(s->value->bytes - s->len, s->name, s->len) ? READ_FOUND : READ_ABSENT;
}

enum read_result arena_read_field(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, struct read_text *ret)
{
	if (c->entry->encoding != ENCODING_LISTPACK) {
		struct search s = { c->entry->view, name, len, .value = ret };
		return find_in_table(c->entry, match_field, &s);
	}
	const uint8_t *value = NULL;
	enum read_result result = find_in_pack(c, name, len, &value);
	if (result == READ_FOUND)
		ret->bytes = pack_text(value, ret->digits, &ret->len);
	return result;
}

/* --- sets ----------------------------------------------------------------------------------- */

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
	if ((width != 2 && width != 4 && width != 8) ||
	    !reader_may_load(e->view, set, sizeof(*set) + high * width))
		return READ_ASK;
	while (low < high) {
		uint64_t middle = (low + high) / 2, bits = 0, unused = 64 - 8 * width;
		reader_copy(&bits, set->data + middle * width, width);
		int64_t number = (int64_t)(bits << unused) >> unused;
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
	const struct search *s = arg;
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
	struct search s = { .view = c->entry->view, .name = name, .len = len };
	if (c->entry->encoding == ENCODING_LISTPACK)
		return find_in_pack(c, name, len, NULL);
	if (c->entry->encoding == ENCODING_INTSET)
		return find_in_intset(c->entry, name, len);
	return len < SET_ITEM_LEN_LONG ? find_in_table(c->entry, match_member, &s) : READ_ASK;
}

/* --- sorted sets ---------------------------------------------------------------------------- */

static enum read_result match_scored(const void *item, void *arg)
{
	const struct zset_member *m = item;
	struct search *s = arg;
	if (!reader_may_load(s->view, m, ZSET_MEMBER_HEAD))
		return READ_ASK;
	if (LOAD(m->len) != s->len)
		return READ_ABSENT;
	if (!reader_may_load(s->view, m, ZSET_MEMBER_HEAD + (uint64_t)s->len))
		return READ_ASK;
	reader_copy(&s->score, &m->score, sizeof(s->score));
	return reader_equal(m->bytes, s->name, s->len) ? READ_FOUND : READ_ABSENT;
}

enum read_result arena_read_score(const struct read_collection *c, const uint8_t *name,
				  uint32_t len, double *ret)
{
	struct search s = { .view = c->entry->view, .name = name, .len = len };
	const uint8_t *score = NULL;
	enum read_result result = c->entry->encoding == ENCODING_LISTPACK
					  ? find_in_pack(c, name, len, &score)
					  : find_in_table(c->entry, match_scored, &s);
	if (result == READ_FOUND)
		*ret = score ? zset_pack_score(score) : s.score;
	return result;
}

/* --- sizes ---------------------------------------------------------------------------------- */

bool arena_read_count(const struct read_entry *e, uint64_t *ret)
{
	const struct pack *pk = e->block;
	const struct intset *set = e->block;
	const struct list *list = e->block;
	const struct dict *d = NULL;
	switch (e->encoding) {
	case ENCODING_LISTPACK:
		if (!reader_may_load(e->view, pk, sizeof(*pk)))
			return false;
		*ret = LOAD(pk->count) / (e->type == TYPE_HASH || e->type == TYPE_ZSET ? 2 : 1);
		return true;
	case ENCODING_INTSET:
		if (!reader_may_load(e->view, set, sizeof(*set)))
			return false;
		*ret = LOAD(set->count);
		return true;
	case ENCODING_QUICKLIST:
		if (!reader_may_load(e->view, list, sizeof(*list)))
			return false;
		*ret = LOAD(list->count);
		return true;
	case ENCODING_HASHTABLE:
	case ENCODING_SKIPLIST:
		d = table_of(e);
		if (d)
			*ret = LOAD(d->count);
		return d != NULL;
	default:
		return false;
	}
}
