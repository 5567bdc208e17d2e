/* What the direct reads of collections share, by the rules in reader.c. Proxy.
 *
 * A pack is copied first, so that it cannot change between a bounds check and its use. The copy may
 * still be torn, so every element is checked against its end. */
#include "keyspace/reader-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/num.h"
#include "container/pack-local.h"
#include "keyspace/value-local.h"

_Static_assert((int)READ_PACK_PADDING >= (int)ELEMENT_HEAD_MAX, "a head may cross the end");

/* Returns NULL if the table may not be loaded. */
static const struct dict *table_of(const struct read_entry *e, size_t offset)
{
	if (!reader_may_load(e->view, e->block, offset + sizeof(struct dict)))
		return NULL;
	return (const void *)((const uint8_t *)e->block + offset);
}

enum read_result reader_find_in_table(const struct read_entry *e, size_t dict,
				      reader_match_fn match, struct reader_search *s)
{
	const struct dict *d = table_of(e, dict);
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

enum read_result reader_find_in_pack(const struct read_collection *c, const uint8_t *name,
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

/* --- sizes and ranges ----------------------------------------------------------------------- */

bool reader_count_table(const struct read_entry *e, size_t dict, uint64_t *ret)
{
	const struct dict *d = table_of(e, dict);
	if (d)
		*ret = LOAD(d->count);
	return d != NULL;
}

bool reader_count_pack(const struct read_entry *e, unsigned width, uint64_t *ret)
{
	const struct pack *pk = e->block;
	if (!reader_may_load(e->view, pk, sizeof(*pk)))
		return false;
	*ret = LOAD(pk->count) / width;
	return true;
}

bool arena_read_count(const struct read_entry *e, uint64_t *ret)
{
	const struct type_ops *ops = value_types[e->type];
	return ops->read_count != NULL && ops->read_count(e, ret);
}

bool arena_read_range(const struct read_entry *e, const struct read_range *range,
		      struct read_element *ret)
{
	const struct type_ops *ops = value_types[e->type];
	return range->count <= READ_RANGE_MAX && ops->read_range != NULL &&
	       ops->read_range(e, range, ret);
}
