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
};

void rdb_put_listpack(struct buf *out, const struct pack *pk)
{
	uint8_t head[PACK_HEAD], end = END_BYTE;
	uint32_t bytes = pack_bytes(pk) + PACK_OVERHEAD;
	for (unsigned i = 0; i < 4; i++)
		head[i] = (uint8_t)(bytes >> 8 * i);
	head[4] = (uint8_t)pk->count;
	head[5] = (uint8_t)(pk->count >> 8);
	rdb_put_len(out, bytes);
	buf_append(out, head, sizeof(head));
	if (pk->count > 0)
		buf_append(out, pack_first(pk), pack_bytes(pk));
	buf_append(out, &end, 1);
}

bool rdb_listpack_open(const struct rdb_string *s, struct rdb_listpack *ret)
{
	uint64_t count;
	if (s->len < PACK_OVERHEAD || get_le(s->bytes, 4) != s->len ||
	    s->bytes[s->len - 1] != END_BYTE)
		return false;
	const uint8_t *p = s->bytes + PACK_HEAD;
	uint64_t n = s->len - PACK_OVERHEAD, said = get_le(s->bytes + 4, 2);
	if (!pack_check(p, n, &count) || (said != count && said != COUNT_UNKNOWN))
		return false;
	*ret = (struct rdb_listpack){ .at = p, .end = p + n, .count = count };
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
