#include "bulkhead/json/number.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "bulkhead/base/num.h"
#include "scan.h"

struct json_number json_number_read(struct json_value text)
{
	int64_t small;
	uint64_t large;
	double real;
	if (num_parse_i64(text.text, text.len, &small))
		return json_number_of_integer(small);
	if (num_parse_u64(text.text, text.len, &large))
		return json_number_of_integer(large);
	if (!num_parse_double(text.text, text.len, &real)) { /* very long, large or small */
		struct buf copy = { 0 };
		buf_append(&copy, text.text, text.len);
		buf_append(&copy, "", 1);
		real = strtod(copy.data, NULL);
		buf_free(&copy);
	}
	return json_number_of_real(real);
}

/* The number 0.digits * 10^point. Neither the first nor the last digit is 0. */
struct decimal {
	char digits[NUM_DOUBLE_MAX];
	int count, point;
};

static struct decimal shortest_decimal(double magnitude)
{
	char text[NUM_DOUBLE_MAX];
	const char *at = text;
	struct decimal d = { 0 };
	(void)num_format_double(text, magnitude);
	/* That has every digit of a whole number, although fewer may identify it. */
	for (int places = 14; magnitude > 0x1p53 && magnitude < 0x1p63 && places <= 16; places++) {
		snprintf(text, sizeof(text), "%.*e", places, magnitude);
		if (strtod(text, NULL) == magnitude)
			break;
	}
	for (bool is_fraction = false; *at != '\0' && *at != 'e'; at++) {
		if (*at == '.') {
			is_fraction = true;
		} else if (*at == '0' && d.count == 0) {
			d.point -= is_fraction;
		} else {
			d.digits[d.count++] = *at;
			d.point += !is_fraction;
		}
	}
	if (*at == 'e')
		d.point += (int)strtol(at + 1, NULL, 10);
	while (d.count > 0 && d.digits[d.count - 1] == '0')
		d.count--;
	return d;
}

/* Like Redis, uses an exponent below 1e-5 and from 1e16 on. */
static size_t write_real(char *to, double real)
{
	const struct decimal d = shortest_decimal(fabs(real));
	const bool is_plain = d.point > -5 && d.point <= 16;
	const int point = is_plain ? d.point : 1;
	const int end = is_plain && d.count <= point ? point + 1 : d.count;
	char exponent[NUM_I64_MAX];
	size_t len = 0;
	if (signbit(real))
		to[len++] = '-';
	for (int i = point > 0 ? 0 : point - 1; i < end; i++) {
		if (i == point)
			to[len++] = '.';
		to[len++] = (char)(i >= 0 && i < d.count ? d.digits[i] : '0');
	}
	if (is_plain)
		return len;
	to[len++] = 'e';
	const size_t more = num_format_i64(exponent, d.point - 1);
	memcpy(to + len, exponent, more);
	return len + more;
}

struct json_value json_number_write(char to[JSON_NUMBER_BYTES], struct json_number n)
{
	if (!n.is_integer)
		return json_text(to, write_real(to, n.real));
	if (json_number_is_i64(n))
		return json_text(to, num_format_i64(to, (int64_t)n.integer));
	return json_text(to,
			 (size_t)snprintf(to, JSON_NUMBER_BYTES, "%" PRIu64, (uint64_t)n.integer));
}

int json_number_compare(struct json_number a, struct json_number b)
{
	if (a.is_integer && b.is_integer)
		return (a.integer > b.integer) - (a.integer < b.integer);
	return (a.real > b.real) - (a.real < b.real);
}

/* ---- lower precisions ---- */

static double round_to(double real, enum json_precision precision)
{
	static const struct {
		int bits, exponent_min, exponent_max; /* as in <float.h> */
	} formats[] = { [JSON_BF16] = { 8, -125, 128 },
			[JSON_FP16] = { 11, -13, 16 },
			[JSON_FP32] = { 24, -125, 128 } };
	int exponent;
	(void)frexp(real, &exponent);
	if (exponent < formats[precision].exponent_min)
		exponent = formats[precision].exponent_min;
	const int unit = exponent - formats[precision].bits;
	real = ldexp(rint(ldexp(real, -unit)), unit);
	return fabs(real) < ldexp(1, formats[precision].exponent_max) ? real : INFINITY;
}

/* Returns the double nearest to a decimal with that many places, which may be negative. */
static double round_decimal(double real, int places)
{
	enum { EXACT_POWER_MAX = 22 };
	char text[2 * NUM_DOUBLE_MAX];
	const double scale = pow(10, places), digits = round(real * scale);
	if (places >= 0 && places <= EXACT_POWER_MAX)
		return digits / scale;
	snprintf(text, sizeof(text), "%" PRId64 "e%d", (int64_t)digits, -places);
	return strtod(text, NULL);
}

double json_number_narrow(double real, enum json_precision precision)
{
	enum { DIGITS_MAX = 9 };
	if (precision == JSON_FP64)
		return real;
	real = round_to(real, precision);
	/* Redis prints whole numbers of 16 bits with all their digits. */
	if (!isfinite(real) || real == 0 || (precision != JSON_FP32 && real == rint(real)))
		return real;
	const int first = -(int)floor(log10(fabs(real)));
	for (int places = first; places < first + DIGITS_MAX; places++) {
		const double shorter = round_decimal(real, places);
		if (round_to(shorter, precision) == real)
			return shorter;
	}
	return real;
}

bool json_narrow_arrays(struct buf *out, struct json_value text, enum json_precision precision)
{
	const char *end = text.text + text.len;
	bool is_leading = false;
	for (const char *at = text.text, *next; at < end; at = next) {
		char digits[JSON_NUMBER_BYTES];
		const bool is_number = *at == '-' || is_digit(*at);
		next = is_number || *at == '"' ? json_skip(at, end) : at + 1;
		struct json_value token = json_text(at, (size_t)(next - at));
		if (is_number && is_leading) {
			const double real =
				json_number_narrow(json_number_read(token).real, precision);
			if (!isfinite(real))
				return false;
			token = json_number_write(digits, json_number_of_real(real));
		} else if (*at != ',') {
			is_leading = *at == '[';
		}
		buf_append(out, token.text, token.len);
	}
	return true;
}
