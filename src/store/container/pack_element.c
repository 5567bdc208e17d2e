/* Elements of packs: reading, walking, comparing, encoding and checking them. Changes nothing; any
 * process that may trust the arena. */
#include "container/pack-local.h"

#include <string.h>

#include "bulkhead/base/num.h"

/* Little-endian two's complement number of n bytes. */
static inline int64_t load_int(const uint8_t *p, unsigned n)
{
	uint64_t v = 0;
	memcpy(&v, p, n);
	unsigned unused = 64 - 8 * n;
	return (int64_t)(v << unused) >> unused;
}

static inline uint32_t load_u32(const uint8_t *p)
{
	uint32_t v;
	memcpy(&v, p, sizeof(v));
	return v;
}

/* Bytes of head and text; 0 for a head that does not exist. Reads the head only. */
static inline uint64_t body_bytes(const uint8_t *at)
{
	uint8_t head = *at;
	if (head < ELEMENT_TEXT6)
		return 1;
	if (head < ELEMENT_INT13)
		return 1 + (head & 0x3f);
	if (head < ELEMENT_TEXT12)
		return 2;
	if (head < ELEMENT_TEXT32)
		return 2 + ((uint64_t)(head & 0x0f) << 8 | at[1]);
	switch (head) {
	case ELEMENT_TEXT32:
		return 5 + (uint64_t)load_u32(at + 1);
	case ELEMENT_INT16:
		return 3;
	case ELEMENT_INT24:
		return 4;
	case ELEMENT_INT32:
		return 5;
	case ELEMENT_INT64:
		return 9;
	default:
		return 0;
	}
}

/* The limits are Redis', which uses the largest number of two, three and four bytes for none. */
static unsigned element_foot_bytes(uint64_t body)
{
	if (body < 1u << 7)
		return 1;
	if (body < (1u << 14) - 1)
		return 2;
	if (body < (1u << 21) - 1)
		return 3;
	return body < (1u << 28) - 1 ? 4 : 5;
}

uint64_t pack_element_size(const uint8_t *at)
{
	uint64_t body = body_bytes(at);
	return body + element_foot_bytes(body);
}

/* --- walking ---------------------------------------------------------------------------------- */

static inline const uint8_t *pack_begin(const struct pack *pk)
{
	return (const uint8_t *)pk + pk->begin;
}

static inline const uint8_t *pack_end(const struct pack *pk)
{
	return (const uint8_t *)pk + pk->end;
}

const uint8_t *element_before(const uint8_t *behind)
{
	const uint8_t *p = behind - 1;
	uint64_t body = *p & 0x7f;
	for (unsigned shift = 7; *p & 0x80; shift += 7) {
		p--;
		body |= (uint64_t)(*p & 0x7f) << shift;
	}
	return p - body;
}

const uint8_t *pack_first(const struct pack *pk)
{
	return pk->count > 0 ? pack_begin(pk) : NULL;
}

const uint8_t *pack_last(const struct pack *pk)
{
	return pk->count > 0 ? element_before(pack_end(pk)) : NULL;
}

const uint8_t *pack_next(const struct pack *pk, const uint8_t *at)
{
	const uint8_t *next = at + pack_element_size(at);
	return next < pack_end(pk) ? next : NULL;
}

const uint8_t *pack_prev(const struct pack *pk, const uint8_t *at)
{
	return at > pack_begin(pk) ? element_before(at) : NULL;
}

const uint8_t *pack_at(const struct pack *pk, int64_t index)
{
	int64_t count = pk->count;
	if (index < 0)
		index += count;
	if (index < 0 || index >= count)
		return NULL;
	const uint8_t *at;
	if (index <= count / 2) {
		at = pack_begin(pk);
		while (index-- > 0)
			at += pack_element_size(at);
	} else {
		at = pack_end(pk);
		while (index++ < count)
			at = element_before(at);
	}
	return at;
}

uint32_t pack_index(const struct pack *pk, const uint8_t *at)
{
	uint32_t index = 0;
	if (at == NULL)
		return pk->count;
	for (const uint8_t *p = pack_begin(pk); p < at; p += pack_element_size(p))
		index++;
	return index;
}

/* --- values ----------------------------------------------------------------------------------- */

static inline struct pack_value text_value(const uint8_t *at, unsigned head, uint64_t len)
{
	return (struct pack_value){ .bytes = at + head, .len = len };
}

static inline struct pack_value int_value(int64_t number)
{
	return (struct pack_value){ .number = number };
}

struct pack_value pack_get(const uint8_t *at)
{
	uint8_t head = *at;
	if (head < ELEMENT_TEXT6)
		return int_value(head);
	if (head < ELEMENT_INT13)
		return text_value(at, 1, head & 0x3f);
	if (head < ELEMENT_TEXT12) {
		int64_t v = (head & 0x1f) << 8 | at[1];
		return int_value(v < 1 << 12 ? v : v - (1 << 13));
	}
	if (head < ELEMENT_TEXT32)
		return text_value(at, 2, (uint64_t)(head & 0x0f) << 8 | at[1]);
	switch (head) {
	case ELEMENT_TEXT32:
		return text_value(at, 5, load_u32(at + 1));
	case ELEMENT_INT16:
		return int_value(load_int(at + 1, 2));
	case ELEMENT_INT24:
		return int_value(load_int(at + 1, 3));
	case ELEMENT_INT32:
		return int_value(load_int(at + 1, 4));
	default:
		return int_value(load_int(at + 1, 8));
	}
}

const uint8_t *pack_text(const uint8_t *at, char digits[PACK_DIGITS_MAX], uint64_t *ret_len)
{
	struct pack_value v = pack_get(at);
	if (v.bytes != NULL) {
		*ret_len = v.len;
		return v.bytes;
	}
	char text[NUM_I64_MAX];
	*ret_len = num_format_i64(text, v.number);
	memcpy(digits, text, *ret_len);
	return (const uint8_t *)digits;
}

/* A text to look for. */
struct needle {
	const void *bytes;
	uint64_t len;
	int64_t number;
	bool is_number;
};

static struct needle needle_of(const void *bytes, uint64_t len)
{
	struct needle n = { .bytes = bytes, .len = len };
	n.is_number = len < PACK_DIGITS_MAX && num_parse_i64(bytes, len, &n.number);
	return n;
}

static bool is_equal(const uint8_t *at, const struct needle *n)
{
	struct pack_value v = pack_get(at);
	if (v.bytes != NULL)
		return v.len == n->len && memcmp(v.bytes, n->bytes, n->len) == 0;
	return n->is_number && v.number == n->number;
}

bool pack_equal(const uint8_t *at, const void *bytes, uint64_t len)
{
	struct needle n = needle_of(bytes, len);
	return is_equal(at, &n);
}

const uint8_t *pack_find(const struct pack *pk, const uint8_t *from, unsigned skip,
			 const void *bytes, uint64_t len)
{
	struct needle n = needle_of(bytes, len);
	const uint8_t *end = pack_end(pk);
	const uint8_t *at = from;
	/* Names often share their beginning, so the last byte rules out most short texts. */
	const uint8_t last = len > 0 ? ((const uint8_t *)bytes)[len - 1] : ELEMENT_TEXT6;
	while (at != NULL && at < end) {
		const bool is_short_text = *at >= ELEMENT_TEXT6 && *at < ELEMENT_INT13;
		if ((!is_short_text || at[*at & 0x3f] == last) && is_equal(at, &n))
			return at;
		for (unsigned i = 0; i <= skip && at < end; i++)
			at += pack_element_size(at);
	}
	return NULL;
}

/* --- encoding --------------------------------------------------------------------------------- */

static void plan_int(struct element *e, int64_t v)
{
	static const uint8_t bytes_of[] = { 2, 3, 4, 8 };
	e->len = 0;
	if (v >= 0 && v <= 127) {
		e->head[0] = (uint8_t)v;
		e->head_len = 1;
		return;
	}
	if (v >= -(1 << 12) && v < 1 << 12) {
		e->head[0] = (uint8_t)(ELEMENT_INT13 | (v >> 8 & 0x1f));
		e->head[1] = (uint8_t)v;
		e->head_len = 2;
		return;
	}
	unsigned type = 0;
	while (type < 3 && (v >> (8 * bytes_of[type] - 1)) != v >> 63)
		type++;
	e->head[0] = (uint8_t)(ELEMENT_INT16 + type);
	memcpy(e->head + 1, &v, sizeof(v));
	e->head_len = (uint8_t)(1 + bytes_of[type]);
}

static void plan_text(struct element *e, uint64_t len)
{
	e->len = len;
	if (len < 1u << 6) {
		e->head[0] = (uint8_t)(ELEMENT_TEXT6 | len);
		e->head_len = 1;
	} else if (len < 1u << 12) {
		e->head[0] = (uint8_t)(ELEMENT_TEXT12 | len >> 8);
		e->head[1] = (uint8_t)len;
		e->head_len = 2;
	} else {
		uint32_t word = (uint32_t)len;
		e->head[0] = ELEMENT_TEXT32;
		memcpy(e->head + 1, &word, sizeof(word));
		e->head_len = 5;
	}
}

static void plan_size(struct element *e)
{
	e->body = e->head_len + e->len;
	e->size = e->body + element_foot_bytes(e->body);
}

void element_plan(struct element *e, const void *bytes, uint64_t len)
{
	int64_t number;
	e->text = bytes;
	if (len < PACK_DIGITS_MAX && num_parse_i64(bytes, len, &number))
		plan_int(e, number);
	else
		plan_text(e, len);
	plan_size(e);
}

void element_plan_int(struct element *e, int64_t number)
{
	e->text = NULL;
	plan_int(e, number);
	plan_size(e);
}

void element_write(const struct element *e, uint8_t *to)
{
	memcpy(to, e->head, e->head_len);
	if (e->len > 0)
		memcpy(to + e->head_len, e->text, e->len);
	uint64_t left = e->body;
	for (uint8_t *p = to + e->size - 1; p > to + e->body; p--) {
		*p = (uint8_t)(0x80 | (left & 0x7f));
		left >>= 7;
	}
	to[e->body] = (uint8_t)left;
}

uint64_t pack_element_bytes(const void *bytes, uint64_t len)
{
	struct element e;
	element_plan(&e, bytes, len);
	return e.size;
}

/* --- checking --------------------------------------------------------------------------------- */

/* Size of the element at p, of which n bytes may be read; 0 if it is not well-formed. */
static uint64_t checked_size(const uint8_t *p, uint64_t n)
{
	if (*p < ELEMENT_TEXT12) { /* most are short, with a foot of one byte */
		const uint64_t body = body_bytes(p);
		return body < n && p[body] == body ? body + 1 : 0;
	}
	uint64_t head = 1;
	if (*p == ELEMENT_TEXT32)
		head = 5;
	else if (*p < ELEMENT_TEXT32)
		head = 2;
	if (head > n)
		return 0;
	uint64_t body = body_bytes(p);
	unsigned foot = element_foot_bytes(body);
	if (body == 0 || body + foot > n)
		return 0;
	uint64_t left = body;
	for (unsigned i = foot - 1; i > 0; i--) {
		if (p[body + i] != (0x80 | (left & 0x7f)))
			return 0;
		left >>= 7;
	}
	return p[body] == left ? body + foot : 0;
}

bool pack_check(const uint8_t *p, uint64_t n, uint64_t *ret_count)
{
	uint64_t count = 0;
	if (n > PACK_BYTES_MAX)
		return false;
	while (n > 0) {
		uint64_t size = checked_size(p, n);
		if (size == 0)
			return false;
		p += size;
		n -= size;
		count++;
	}
	*ret_count = count;
	return true;
}

bool pack_verify(const struct pack *pk, uint64_t usable)
{
	uint64_t count;
	if (usable < sizeof(*pk))
		return false;
	if (pk->begin < sizeof(*pk) || pk->begin > pk->end || pk->end > usable)
		return false;
	return pack_check(pack_begin(pk), pack_bytes(pk), &count) && count == pk->count;
}
