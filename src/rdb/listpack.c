/* Listpacks: short values one after the other in one string, the form of small collections since
 * Redis 7.0.
 *
 *   size in bytes (4) | number of elements (2) | the elements as a pack holds them | 0xff
 *
 * with numbers in little endian; 65,535 elements stand for "count them". */
#include "bulkhead/base/bytes.h"
#include "rdb-local.h"

enum {
	PACK_HEAD = 6,
	PACK_OVERHEAD = 7,
	END_BYTE = 0xff,
	COUNT_UNKNOWN = 0xffff,
	LONG_TEXT = 0xf0, /* the first byte of an element with a length of four bytes */
	LONG_TEXT_HEAD = 5,
	SHORT_FOOT = 0x7f,
};

void rdb_put_listpack(struct buf *out, const struct pack *pk)
{
	uint32_t bytes = pack_bytes(pk) + PACK_OVERHEAD;
	rdb_put_len(out, bytes);
	put_le(out, bytes, 4);
	put_le(out, pk->count, 2);
	if (pk->count > 0)
		buf_append(out, pack_first(pk), pack_bytes(pk));
	rdb_put_byte(out, END_BYTE);
}

/* An element ends in its size, the foot. For three sizes, some releases of Redis 8.8 and 8.10 write
 * a foot that is one byte shorter than in all others: 7f ff … instead of 00 ff ff …. Returns the
 * offset of such a foot in the element, of which `n` bytes may be read, or 0. */
static uint64_t find_short_foot(const uint8_t *at, uint64_t n)
{
	const uint64_t size = at[0] == LONG_TEXT ? LONG_TEXT_HEAD + get_le(at + 1, 4) : 0;
	const bool is_odd = size + 1 == 1 << 14 || size + 1 == 1 << 21 || size + 1 == 1 << 28;
	return is_odd && size < n && at[size] == SHORT_FOOT ? size : 0;
}

/* Gives those elements the usual foot, and checks nothing. Returns false if there are none. */
static bool widen_feet(struct rdb_string *s)
{
	struct buf wide = { 0 };
	uint64_t copied = 0;
	for (uint64_t at = PACK_HEAD; at + LONG_TEXT_HEAD < s->len;) {
		const uint64_t foot = find_short_foot(s->bytes + at, s->len - at);
		if (foot != 0) {
			buf_append(&wide, s->bytes + copied, at + foot - copied);
			buf_append(&wide, "\x00\xff", 2);
			copied = at + foot + 1;
		}
		at += pack_element_size(s->bytes + at) - (foot != 0);
	}
	if (copied == 0)
		return false;
	buf_append(&wide, s->bytes + copied, s->len - copied);
	rdb_string_fini(s);
	*s = (struct rdb_string){ (const uint8_t *)wide.data, wide.len, .owned = wide.data };
	return true;
}

static bool check_elements(const struct rdb_string *s, uint64_t *ret_count)
{
	return pack_check(s->bytes + PACK_HEAD, s->len - PACK_OVERHEAD, ret_count);
}

bool rdb_listpack_open(struct rdb_string *s, struct rdb_listpack *ret)
{
	uint64_t count;
	if (s->len < PACK_OVERHEAD || get_le(s->bytes, 4) != s->len ||
	    s->bytes[s->len - 1] != END_BYTE)
		return false;
	if (!check_elements(s, &count) && !(widen_feet(s) && check_elements(s, &count)))
		return false;
	const uint64_t said = get_le(s->bytes + 4, 2);
	if (said != count && said != COUNT_UNKNOWN)
		return false;
	*ret = (struct rdb_listpack){ s->bytes + PACK_HEAD, s->bytes + s->len - 1, count };
	return true;
}

const uint8_t *rdb_listpack_next(struct rdb_listpack *lp)
{
	const uint8_t *at = lp->at;
	if (at == lp->end)
		return NULL;
	lp->at += pack_element_size(at);
	return at;
}
