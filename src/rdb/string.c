/* The string encoding of RDB files.
 *
 *   00LLLLLL                     length in 6 bits, then the bytes
 *   01LLLLLL LLLLLLLL            length in 14 bits
 *   10000000 + 4 bytes           length in 32 bits, big endian
 *   10000001 + 8 bytes           length in 64 bits, big endian
 *   11000000 / 01 / 10           integer of 8, 16, 32 bits, little endian, for its decimal text
 *   11000011                     two lengths, compressed and plain, then bytes compressed by LZF
 *
 * Reading judges everything: payloads come from clients, and a checksum proves nothing about
 * intentions.
 */
#include "rdb-local.h"

#include <liblzf/lzf.h>
#include <limits.h>
#include <string.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/base/mem.h"

enum {
	LEN_6 = 0x00,
	LEN_14 = 0x40,
	LEN_32 = 0x80,
	LEN_64 = 0x81,
	INT_8 = 0xc0,
	INT_16 = 0xc1,
	INT_32 = 0xc2,
	LZF = 0xc3,
	KIND_MASK = 0xc0,
	INT_TEXT_MAX = 11, /* longer texts cannot fit 32 bits */
	COPIES = 2,        /* of what is expanded: here, and where it is stored */
};

/* ---- writing ---- */

static void put_be(struct buf *out, uint64_t v, unsigned bytes)
{
	uint8_t b[8];
	for (unsigned i = 0; i < bytes; i++)
		b[i] = (uint8_t)(v >> 8 * (bytes - 1 - i));
	buf_append(out, b, bytes);
}

void rdb_put_byte(struct buf *out, unsigned v)
{
	uint8_t b = (uint8_t)v;
	buf_append(out, &b, 1);
}

void rdb_put_len(struct buf *out, uint64_t len)
{
	if (len < 1 << 6) {
		rdb_put_byte(out, LEN_6 | (unsigned)len);
	} else if (len < 1 << 14) {
		put_be(out, (uint64_t)LEN_14 << 8 | len, 2);
	} else if (len <= UINT32_MAX) {
		rdb_put_byte(out, LEN_32);
		put_be(out, len, 4);
	} else {
		rdb_put_byte(out, LEN_64);
		put_be(out, len, 8);
	}
}

static bool put_int(struct buf *out, int64_t v)
{
	if (v >= INT8_MIN && v <= INT8_MAX)
		put_le(out, (uint64_t)v << 8 | INT_8, 2);
	else if (v >= INT16_MIN && v <= INT16_MAX)
		put_le(out, (uint64_t)v << 8 | INT_16, 3);
	else if (v >= INT32_MIN && v <= INT32_MAX)
		put_le(out, (uint64_t)v << 8 | INT_32, 5);
	else
		return false;
	return true;
}

void rdb_put_string(struct buf *out, const void *bytes, uint64_t len)
{
	int64_t number;
	if (len <= INT_TEXT_MAX && num_parse_i64(bytes, len, &number) && put_int(out, number))
		return;
	rdb_put_len(out, len);
	buf_append(out, bytes, len);
}

void rdb_put_word(struct buf *out, uint64_t word)
{
	put_le(out, word, sizeof(word));
}

void rdb_put_double(struct buf *out, double v)
{
	uint64_t bits;
	memcpy(&bits, &v, sizeof(bits));
	rdb_put_word(out, bits);
}

/* ---- reading ---- */

static bool get_be(struct rdb_reader *r, unsigned bytes, uint64_t *ret)
{
	uint64_t v = 0;
	if (rdb_rest(r) < bytes)
		return false;
	for (unsigned i = 0; i < bytes; i++)
		v = v << 8 | *r->p++;
	*ret = v;
	return true;
}

/* The length whose first byte is `head`, already consumed. */
static bool get_len_after(struct rdb_reader *r, unsigned head, uint64_t *ret)
{
	uint64_t low;
	if ((head & KIND_MASK) == LEN_6) {
		*ret = head;
		return true;
	}
	if ((head & KIND_MASK) == LEN_14) {
		if (!get_be(r, 1, &low))
			return false;
		*ret = (uint64_t)(head & ~(unsigned)KIND_MASK) << 8 | low;
		return true;
	}
	if (head == LEN_32)
		return get_be(r, 4, ret);
	return head == LEN_64 && get_be(r, 8, ret);
}

bool rdb_get_len(struct rdb_reader *r, uint64_t *ret)
{
	return r->p < r->end && get_len_after(r, *r->p++, ret);
}

static bool get_int(struct rdb_reader *r, unsigned bytes, struct rdb_string *s)
{
	uint32_t bits = 0;
	if (rdb_rest(r) < bytes)
		return false;
	for (unsigned i = 0; i < bytes; i++)
		bits |= (uint32_t)*r->p++ << 8 * i;
	int64_t v = bytes == 1 ? (int8_t)bits : bytes == 2 ? (int16_t)bits : (int32_t)bits;
	s->len = num_format_i64(s->digits, v);
	s->bytes = (const uint8_t *)s->digits;
	return true;
}

/* An upper bound on the bytes that one byte of LZF input decompresses to. */
enum { LZF_EXPANSION_MAX = 264 };

static bool get_lzf(struct rdb_reader *r, uint64_t len_max, struct rdb_string *s)
{
	uint64_t packed, plain;
	if (!rdb_get_len(r, &packed) || !rdb_get_len(r, &plain) || packed > rdb_rest(r) ||
	    plain > len_max)
		return false;
	/* Memory only for what the input can really give. */
	if (plain == 0 || plain > packed * LZF_EXPANSION_MAX)
		return false;
	/* liblzf checks every length and distance, but needs input of 1 to UINT_MAX bytes. */
	if (packed > UINT_MAX || plain > UINT_MAX)
		return false;
	if (r->may_take != NULL && !r->may_take(r->target, COPIES * plain, 1))
		return false;
	s->owned = mem_alloc(plain);
	if (lzf_decompress(r->p, (unsigned)packed, s->owned, (unsigned)plain) != plain)
		return false;
	r->p += packed;
	s->bytes = s->owned;
	s->len = plain;
	return true;
}

static bool get_plain(struct rdb_reader *r, unsigned head, uint64_t len_max, struct rdb_string *s)
{
	uint64_t len;
	if (!get_len_after(r, head, &len) || len > rdb_rest(r) || len > len_max)
		return false;
	s->bytes = r->p;
	s->len = len;
	r->p += len;
	return true;
}

static bool get_string(struct rdb_reader *r, uint64_t len_max, struct rdb_string *s)
{
	if (r->p == r->end)
		return false;
	unsigned head = *r->p++;
	switch (head) {
	case INT_8:
		return get_int(r, 1, s);
	case INT_16:
		return get_int(r, 2, s);
	case INT_32:
		return get_int(r, 4, s);
	case LZF:
		return get_lzf(r, len_max, s);
	default:
		return get_plain(r, head, len_max, s);
	}
}

bool rdb_get_string(struct rdb_reader *r, struct rdb_string *ret)
{
	*ret = (struct rdb_string){ 0 };
	return get_string(r, r->string_max != 0 ? r->string_max : RDB_STRING_MAX, ret);
}

bool rdb_get_byte(struct rdb_reader *r, uint8_t *ret)
{
	if (r->p == r->end)
		return false;
	*ret = *r->p++;
	return true;
}

bool rdb_get_word(struct rdb_reader *r, uint64_t *ret)
{
	if (rdb_rest(r) < sizeof(*ret))
		return false;
	*ret = get_le(r->p, sizeof(*ret));
	r->p += sizeof(*ret);
	return true;
}

bool rdb_get_double(struct rdb_reader *r, double *ret)
{
	uint64_t bits;
	if (!rdb_get_word(r, &bits))
		return false;
	memcpy(ret, &bits, sizeof(*ret));
	return true;
}

void rdb_string_fini(struct rdb_string *s)
{
	mem_free(s->owned);
	s->owned = NULL;
}

/* ---- for payloads that are no values ---- */

void rdb_text_write(struct buf *out, const void *bytes, uint64_t len)
{
	rdb_put_string(out, bytes, len);
}

bool rdb_text_read(const uint8_t **at, const uint8_t *end, uint64_t len_max, struct buf *out)
{
	struct rdb_reader r = { .p = *at, .end = end, .string_max = len_max };
	struct rdb_string s;
	bool is_read = rdb_get_string(&r, &s) && s.len <= len_max;
	if (is_read)
		buf_append(out, s.bytes, s.len);
	*at = r.p;
	rdb_string_fini(&s);
	return is_read;
}
