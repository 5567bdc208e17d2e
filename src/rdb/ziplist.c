/* The containers of old RDB files: ziplists, in which Redis before 7.0 kept small lists, hashes and
 * sorted sets, and zipmaps, its hashes before 2.6. They are read, never written.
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
	/* The sign is in the top bit of what was taken. */
	unsigned above = 64 - 8 * bytes;
	set_number(ret, (int64_t)(get_le(p, bytes) << above) >> above);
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

bool rdb_ziplist_open(struct rdb_packed *z, const uint8_t *p, uint64_t n)
{
	struct rdb_reader r = { .p = p + ZIPLIST_HEAD_BYTES, .end = p + n - 1 };
	uint64_t count = 0, size = 0;
	if (n <= ZIPLIST_HEAD_BYTES || get_le(p, 4) != n || p[n - 1] != END)
		return false;
	const uint8_t *last = r.p;
	while (r.p < r.end) {
		struct rdb_string element = { 0 };
		uint64_t before;
		last = r.p;
		if (!take_element(&r, &before, &element) || before != size)
			return false;
		size = (uint64_t)(r.p - last);
		count++;
	}
	uint64_t told = get_le(p + 8, 2);
	if (get_le(p + 4, 4) != (uint64_t)(last - p) ||
	    (told != ZIPLIST_COUNT_UNKNOWN && told != count))
		return false;
	*z = (struct rdb_packed){ .rest = { .p = p + ZIPLIST_HEAD_BYTES, .end = p + n - 1 },
				  .count = count };
	return true;
}

bool rdb_ziplist_next(struct rdb_packed *z, struct rdb_string *ret)
{
	uint64_t before;
	if (z->rest.p == z->rest.end)
		return false;
	*ret = (struct rdb_string){ 0 };
	return take_element(&z->rest, &before, ret);
}

/* ---- zipmaps ---- */

static bool take_pair(struct rdb_reader *r, struct rdb_string *field, struct rdb_string *value)
{
	uint64_t len;
	const uint8_t *spare;
	return take_size(r, &len) && take_text(r, len, field) && take_size(r, &len) &&
	       take(r, 1, &spare) && take_text(r, len, value) && take(r, *spare, &spare);
}

bool rdb_zipmap_open(struct rdb_packed *z, const uint8_t *p, uint64_t n)
{
	if (n < 2 || p[n - 1] != END)
		return false;
	struct rdb_reader r = { .p = p + 1, .end = p + n - 1 };
	uint64_t count = 0;
	while (r.p < r.end) {
		struct rdb_string field = { 0 }, value = { 0 };
		if (!take_pair(&r, &field, &value))
			return false;
		count++;
	}
	if (p[0] < ZIPMAP_COUNT_UNKNOWN && p[0] != count)
		return false;
	*z = (struct rdb_packed){ .rest = { .p = p + 1, .end = p + n - 1 }, .count = count };
	return true;
}

bool rdb_zipmap_next(struct rdb_packed *z, struct rdb_string *ret_field,
		     struct rdb_string *ret_value)
{
	if (z->rest.p == z->rest.end)
		return false;
	*ret_field = *ret_value = (struct rdb_string){ 0 };
	return take_pair(&z->rest, ret_field, ret_value);
}
