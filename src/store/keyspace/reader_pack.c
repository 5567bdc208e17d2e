/* Direct reads of packs by position, by the rules in reader.c. Proxy.
 *
 * A short range is a small part of its pack, so packs are read in place. Their bounds are loaded
 * once, and each element's head is copied before it is decoded and checked against them. */
#include "keyspace/reader-local.h"

#include "bulkhead/base/num.h"
#include "container/pack-local.h"

enum {
	SKIPPED_ELEMENTS_MAX = 512,
	FOOT_BITS_MAX = 35,
};

bool pack_cursor_open(const struct arena_view *view, const struct pack *pk, struct pack_cursor *c)
{
	if (!reader_may_load(view, pk, sizeof(*pk)))
		return false;
	c->base = (const uint8_t *)pk;
	c->at = c->begin = LOAD(pk->begin);
	c->end = LOAD(pk->end);
	c->count = LOAD(pk->count);
	return c->begin <= c->end && reader_may_load(view, pk, c->end);
}

bool pack_cursor_next(struct pack_cursor *c, struct read_text *ret)
{
	uint8_t head[ELEMENT_HEAD_MAX] = { 0 };
	const uint8_t *at = c->base + c->at;
	const uint32_t left = c->end - c->at;
	if (left < 2)
		return false;
	head[0] = LOAD(at[0]);
	head[1] = LOAD(at[1]);
	for (unsigned i = 2; head[0] >= ELEMENT_TEXT32 && i < sizeof(head) && i < left; i++)
		head[i] = LOAD(at[i]);
	const uint64_t size = pack_element_size(head);
	if (size > left)
		return false;
	c->at += (uint32_t)size;
	if (ret == NULL)
		return true;
	const struct pack_value v = pack_get(head);
	ret->bytes = v.bytes ? at + (v.bytes - head) : (const uint8_t *)ret->digits;
	ret->len = v.bytes ? v.len : num_format_i64(ret->digits, v.number);
	return true;
}

static bool step_back(struct pack_cursor *c)
{
	uint64_t body = 0;
	uint8_t byte = 0x80;
	for (unsigned shift = 0; byte & 0x80; shift += 7) {
		if (c->at == c->begin || shift == FOOT_BITS_MAX)
			return false;
		c->at--;
		byte = LOAD(c->base[c->at]);
		body |= (uint64_t)(byte & 0x7f) << shift;
	}
	if (body > c->at - c->begin)
		return false;
	c->at -= (uint32_t)body;
	return true;
}

bool pack_cursor_skip(struct pack_cursor *c, uint64_t count, bool is_backward)
{
	bool is_good = count <= SKIPPED_ELEMENTS_MAX;
	for (; is_good && count > 0; count--)
		is_good = is_backward ? step_back(c) : pack_cursor_next(c, NULL);
	return is_good;
}

bool pack_cursor_seek(struct pack_cursor *c, uint64_t index)
{
	const bool is_backward = index > c->count / 2;
	c->at = is_backward ? c->end : c->begin;
	return index < c->count &&
	       pack_cursor_skip(c, is_backward ? c->count - index : index, is_backward);
}
