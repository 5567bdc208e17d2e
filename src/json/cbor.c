/* Reads the CBOR in which Redis saves documents since 8.8. Redis writes only definite lengths. */
#include <math.h>

#include "bulkhead/base/bytes.h"
#include "bulkhead/json/number.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/json/print.h"

enum major { UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE };
enum { SIMPLE_FALSE = 20, SIMPLE_TRUE, SIMPLE_NULL, FOLLOWS_1 = 24, FOLLOWS_2, FOLLOWS_8 = 27 };

struct reader {
	const uint8_t *at, *end;
	struct buf *out;
	size_t bytes_max;
};

struct head {
	enum major major;
	unsigned minor;
	uint64_t argument;
};

static const struct typed_array {
	uint32_t tag;
	unsigned width;
	enum { OF_UNSIGNED, OF_SIGNED, OF_FLOATS } element;
	enum json_precision precision;
} typed_arrays[] = {
	{ 64, 1, .element = OF_UNSIGNED }, { 69, 2, .element = OF_UNSIGNED },
	{ 70, 4, .element = OF_UNSIGNED }, { 71, 8, .element = OF_UNSIGNED },
	{ 72, 1, .element = OF_SIGNED },   { 77, 2, .element = OF_SIGNED },
	{ 78, 4, .element = OF_SIGNED },   { 79, 8, .element = OF_SIGNED },
	{ 84, 2, OF_FLOATS, JSON_FP16 },   { 85, 4, OF_FLOATS, JSON_FP32 },
	{ 86, 8, OF_FLOATS, JSON_FP64 },   { 0x10000, 2, OF_FLOATS, JSON_BF16 },
};

static bool has(const struct reader *r, uint64_t bytes)
{
	return bytes <= (uint64_t)(r->end - r->at);
}

static bool read_head(struct reader *r, struct head *h)
{
	if (!has(r, 1))
		return false;
	*h = (struct head){ *r->at >> 5, *r->at & 31u, *r->at & 31u };
	r->at++;
	if (h->minor < FOLLOWS_1)
		return true;
	const unsigned bytes = 1u << (h->minor - FOLLOWS_1);
	if (h->minor > FOLLOWS_8 || !has(r, bytes))
		return false;
	h->argument = 0;
	for (unsigned i = 0; i < bytes; i++)
		h->argument = h->argument << 8 | *r->at++;
	return true;
}

static bool put(struct reader *r, const char *text)
{
	buf_append_str(r->out, text);
	return r->out->len <= r->bytes_max;
}

static bool put_number(struct reader *r, struct json_number n)
{
	char text[JSON_NUMBER_BYTES];
	if (!isfinite(n.real) || n.integer < INT64_MIN)
		return false;
	json_print(r->out, json_number_write(text, n));
	return true;
}

static double float_of(uint64_t bits, enum json_precision precision)
{
	double real;
	float single;
	if (precision == JSON_FP64) {
		memcpy(&real, &bits, sizeof(real));
		return real;
	}
	if (precision != JSON_FP16) {
		const uint32_t word = (uint32_t)(precision == JSON_BF16 ? bits << 16 : bits);
		memcpy(&single, &word, sizeof(single));
		return single;
	}
	const int exponent = bits >> 10 & 31, fraction = bits & 1023;
	real = exponent == 0 ? ldexp(fraction, -24) : ldexp(1024 + fraction, exponent - 25);
	return exponent == 31 ? INFINITY : bits >> 15 ? -real : real;
}

static struct json_number element_at(const uint8_t *at, const struct typed_array *type)
{
	const uint64_t bits = get_le(at, type->width);
	if (type->element == OF_SIGNED && (at[type->width - 1] & 0x80))
		return json_number_of_integer(bits - ((__int128)1 << 8 * type->width));
	if (type->element != OF_FLOATS)
		return json_number_of_integer(bits);
	/* Redis also picks a narrow type by itself, for numbers that are exact in it. Those with
	 * few decimals keep them: 300.25 must not become 300.3. */
	const double real = float_of(bits, type->precision), scaled = real * 32;
	if (!isfinite(real) || scaled == rint(scaled))
		return json_number_of_real(real);
	return json_number_of_real(json_number_narrow(real, type->precision));
}

static bool read_typed_array(struct reader *r, uint64_t tag)
{
	const struct typed_array *type = NULL;
	struct head h;
	for (size_t i = 0; i < sizeof(typed_arrays) / sizeof(typed_arrays[0]); i++)
		type = typed_arrays[i].tag == tag ? &typed_arrays[i] : type;
	if (type == NULL || !read_head(r, &h) || h.major != BYTES || !has(r, h.argument) ||
	    h.argument % type->width != 0 || !put(r, "["))
		return false;
	for (uint64_t i = 0; i < h.argument; i += type->width) {
		if ((i > 0 && !put(r, ",")) || !put_number(r, element_at(r->at + i, type)))
			return false;
	}
	r->at += h.argument;
	return put(r, "]");
}

static bool read_simple(struct reader *r, const struct head *h)
{
	static const char *const words[] = { "false", "true", "null" };
	if (h->minor >= FOLLOWS_2) {
		const enum json_precision precision = JSON_FP16 + h->minor - FOLLOWS_2;
		return put_number(r, json_number_of_real(float_of(h->argument, precision)));
	}
	return h->minor >= SIMPLE_FALSE && h->minor <= SIMPLE_NULL &&
	       put(r, words[h->minor - SIMPLE_FALSE]);
}

static bool read_item(struct reader *r, unsigned depth);

/* json_parse() refuses names that are not strings. */
static bool read_container(struct reader *r, const struct head *h, unsigned depth)
{
	const bool is_map = h->major == MAP;
	if (depth > JSON_DEPTH_MAX || !put(r, is_map ? "{" : "["))
		return false;
	for (uint64_t i = 0; i < h->argument; i++) {
		if ((i > 0 && !put(r, ",")) || (is_map && !(read_item(r, depth) && put(r, ":"))) ||
		    !read_item(r, depth))
			return false;
	}
	return put(r, is_map ? "}" : "]");
}

static bool read_item(struct reader *r, unsigned depth)
{
	struct head h;
	if (!read_head(r, &h))
		return false;
	switch (h.major) {
	case UNSIGNED:
		return put_number(r, json_number_of_integer(h.argument));
	case NEGATIVE:
		return put_number(r, json_number_of_integer(-1 - (__int128)h.argument));
	case TEXT:
		if (!has(r, h.argument))
			return false;
		json_encode_string(r->out, (struct json_bytes){ (const char *)r->at, h.argument });
		r->at += h.argument;
		return true;
	case ARRAY:
	case MAP:
		return read_container(r, &h, depth + 1);
	case TAG:
		return read_typed_array(r, h.argument);
	case SIMPLE:
		return read_simple(r, &h);
	default:
		return false;
	}
}

bool json_from_cbor(struct json_bytes input, size_t bytes_max, struct buf *out)
{
	const uint8_t *begin = (const uint8_t *)input.ptr;
	struct reader r = { begin, begin + input.len, out, bytes_max };
	return read_item(&r, 0) && r.at == r.end && out->len <= bytes_max;
}
