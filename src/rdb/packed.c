/* The elements of small collections, whatever their container. Listpacks are in listpack.c. Redis
 * before 7.0 kept lists, hashes and sorted sets in ziplists, and before 2.6 hashes in zipmaps.
 * Those two are read, never written.
 *
 *   intset    width (4) | number of integers (4) | integers of that width, ascending
 *
 *   ziplist   bytes (4) | offset of the last element (4) | elements (2) | element … | 0xff
 *   element   size of the element before it | encoding | data
 *   size      0 … 253, or 0xfe and 4 bytes
 *
 *   encoding  00LLLLLL                string of L bytes
 *             01LLLLLL LLLLLLLL       string, length in 14 bits, big endian
 *             10000000 + 4 bytes      string, length in 32 bits, big endian
 *             11000000, 11010000, 11100000, 11110000, 11111110
 *                                     integer of 2, 4, 8, 3 or 1 bytes
 *             1111NNNN                integer N - 1, 1 <= N <= 13
 *
 *   zipmap    pairs (1) | pair … | 0xff
 *   pair      length | field | length | spare bytes (1) | value | spare bytes
 *   length    0 … 253, or 0xfe and 4 bytes
 *
 * Numbers are little endian where nothing else is said. A count that does not fit its field is the
 * field's largest value.
 */
#include "bulkhead/base/bytes.h"
#include "rdb-local.h"

enum {
	ZIPLIST_HEAD_BYTES = 10,
	ZIPLIST_COUNT_UNKNOWN = 0xffff,
	ZIPMAP_COUNT_UNKNOWN = 0xfe,
	LONG = 0xfe, /* four bytes follow */
	END = 0xff,
};

static bool take(struct rdb_reader *r, uint64_t n, const uint8_t **ret)
{
	if (n > rdb_rest(r))
		return false;
	*ret = r->p;
	r->p += n;
	return true;
}

/* One byte, or four behind the mark. */
static bool take_size(struct rdb_reader *r, uint64_t *ret)
{
	const uint8_t *p;
	if (!take(r, 1, &p) || *p == END)
		return false;
	*ret = *p;
	if (*p != LONG)
		return true;
	if (!take(r, 4, &p))
		return false;
	*ret = get_le(p, 4);
	return true;
}

/* The sign is in the top bit of the bytes. */
static int64_t get_signed(const uint8_t *p, unsigned bytes)
{
	unsigned above = 64 - 8 * bytes;
	return (int64_t)(get_le(p, bytes) << above) >> above;
}

/* ---- ziplists ---- */

static bool take_text(struct rdb_reader *r, uint64_t len, struct rdb_string *ret)
{
	ret->len = len;
	return take(r, len, &ret->bytes);
}

static bool take_long_text(struct rdb_reader *r, unsigned head, struct rdb_string *ret)
{
	const uint8_t *p;
	if (head < 0x80)
		return take(r, 1, &p) && take_text(r, (uint64_t)(head & 63) << 8 | *p, ret);
	return head == 0x80 && take(r, 4, &p) &&
	       take_text(r,
			 (uint64_t)p[0] << 24 | (uint64_t)p[1] << 16 | (uint64_t)p[2] << 8 | p[3],
			 ret);
}

static void set_number(struct rdb_string *ret, int64_t number)
{
	ret->len = num_format_i64(ret->digits, number);
	ret->bytes = (const uint8_t *)ret->digits;
}

static bool take_number(struct rdb_reader *r, unsigned head, struct rdb_string *ret)
{
	unsigned bytes;
	const uint8_t *p;
	switch (head) {
	case 0xc0:
		bytes = 2;
		break;
	case 0xd0:
		bytes = 4;
		break;
	case 0xe0:
		bytes = 8;
		break;
	case 0xf0:
		bytes = 3;
		break;
	case 0xfe:
		bytes = 1;
		break;
	default:
		if (head < 0xf1 || head > 0xfd)
			return false;
		set_number(ret, (int64_t)head - 0xf1);
		return true;
	}
	if (!take(r, bytes, &p))
		return false;
	set_number(ret, get_signed(p, bytes));
	return true;
}

static bool take_element(struct rdb_reader *r, uint64_t *ret_before, struct rdb_string *ret)
{
	const uint8_t *p;
	if (!take_size(r, ret_before) || !take(r, 1, &p))
		return false;
	if (*p < 0x40)
		return take_text(r, *p, ret);
	return *p < 0xc0 ? take_long_text(r, *p, ret) : take_number(r, *p, ret);
}

static bool open_ziplist(struct rdb_packed *z, const uint8_t *p, uint64_t n)
{
	if (n <= ZIPLIST_HEAD_BYTES || get_le(p, 4) != n || p[n - 1] != END)
		return false;
	z->rest = (struct rdb_reader){ .p = p + ZIPLIST_HEAD_BYTES, .end = p + n - 1 };

	const uint8_t *last = z->rest.p;
	uint64_t size = 0;
	for (struct rdb_reader r = z->rest; r.p < r.end; z->count++) {
		struct rdb_string element;
		uint64_t before;
		last = r.p;
		if (!take_element(&r, &before, &element) || before != size)
			return false;
		size = (uint64_t)(r.p - last);
	}

	uint64_t told = get_le(p + 8, 2);
	return get_le(p + 4, 4) == (uint64_t)(last - p) &&
	       (told == ZIPLIST_COUNT_UNKNOWN || told == z->count);
}

/* ---- zipmaps ---- */

static bool take_field_or_value(struct rdb_reader *r, bool is_value, struct rdb_string *ret)
{
	uint64_t len;
	const uint8_t *spare;
	if (!take_size(r, &len))
		return false;
	if (!is_value)
		return take_text(r, len, ret);
	return take(r, 1, &spare) && take_text(r, len, ret) && take(r, *spare, &spare);
}

static bool open_zipmap(struct rdb_packed *z, const uint8_t *p, uint64_t n)
{
	if (n < 2 || p[n - 1] != END)
		return false;
	z->rest = (struct rdb_reader){ .p = p + 1, .end = p + n - 1 };
	for (struct rdb_reader r = z->rest; r.p < r.end; z->count += 2) {
		struct rdb_string text;
		if (!take_field_or_value(&r, false, &text) || !take_field_or_value(&r, true, &text))
			return false;
	}
	return p[0] >= ZIPMAP_COUNT_UNKNOWN || p[0] == z->count / 2;
}

/* ---- intsets ---- */

static bool open_intset(struct rdb_packed *z, const uint8_t *p, uint64_t n)
{
	if (n < RDB_INTSET_HEAD_BYTES)
		return false;
	z->width = (unsigned)get_le(p, 4);
	z->count = get_le(p + 4, 4);
	z->rest = (struct rdb_reader){ .p = p + RDB_INTSET_HEAD_BYTES, .end = p + n };
	return (z->width == sizeof(int16_t) || z->width == sizeof(int32_t) ||
		z->width == sizeof(int64_t)) &&
	       rdb_rest(&z->rest) == z->count * z->width;
}

/* ---- all containers ---- */

bool rdb_packed_open(struct rdb_packed *z, uint8_t kind, struct rdb_string *s)
{
	*z = (struct rdb_packed){ .kind = kind };
	switch (kind) {
	case RDB_SET_INTSET:
		return open_intset(z, s->bytes, s->len);
	case RDB_HASH_ZIPMAP:
		return open_zipmap(z, s->bytes, s->len);
	case RDB_LIST_ZIPLIST:
	case RDB_LIST_QUICKLIST:
	case RDB_ZSET_ZIPLIST:
	case RDB_HASH_ZIPLIST:
		return open_ziplist(z, s->bytes, s->len);
	default:
		if (!rdb_listpack_open(s, &z->lp))
			return false;
		z->count = z->lp.count;
		return true;
	}
}

bool rdb_packed_next(struct rdb_packed *z, struct rdb_string *ret)
{
	const uint8_t *at = rdb_listpack_next(&z->lp);
	uint64_t before;
	ret->owned = NULL;
	if (at != NULL) {
		ret->bytes = pack_text(at, ret->digits, &ret->len);
		return true;
	}
	if (z->rest.p == z->rest.end)
		return false;
	switch (z->kind) {
	case RDB_SET_INTSET:
		z->number = get_signed(z->rest.p, z->width);
		z->rest.p += z->width;
		set_number(ret, z->number);
		return true;
	case RDB_HASH_ZIPMAP:
		z->is_at_value = !z->is_at_value;
		return take_field_or_value(&z->rest, !z->is_at_value, ret);
	default:
		return take_element(&z->rest, &before, ret);
	}
}

bool rdb_packed_expiry(struct rdb_packed *z, uint64_t *ret)
{
	const struct pack_value v = pack_get(rdb_listpack_next(&z->lp));
	*ret = (uint64_t)v.number;
	return v.bytes == NULL && v.number >= 0;
}
