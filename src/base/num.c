#include "bulkhead/base/num.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Up to here Redis writes doubles that are integers as such: 2^62. */
#define DOUBLE_INT_MAX 4611686018427387904.0

/* Parses "0" or digits without a leading zero. */
bool num_parse_u64(const char *s, size_t n, uint64_t *out)
{
	uint64_t v = 0;

	if (n == 0 || (s[0] == '0' && n > 1))
		return false;
	for (size_t i = 0; i < n; i++) {
		unsigned int digit = (unsigned int)(unsigned char)s[i] - '0';

		if (digit > 9 || __builtin_mul_overflow(v, 10, &v) ||
		    __builtin_add_overflow(v, digit, &v))
			return false;
	}
	*out = v;
	return true;
}

bool num_parse_i64(const char *s, size_t n, int64_t *out)
{
	bool is_negative = n > 0 && s[0] == '-';
	uint64_t magnitude;

	if (!num_parse_u64(s + is_negative, n - is_negative, &magnitude))
		return false;
	if (is_negative) {
		if (magnitude == 0 || magnitude > (uint64_t)INT64_MAX + 1)
			return false;
		*out = -(int64_t)(magnitude - 1) - 1;
	} else {
		if (magnitude > INT64_MAX)
			return false;
		*out = (int64_t)magnitude;
	}
	return true;
}

size_t num_format_i64(char dst[NUM_I64_MAX], int64_t v)
{
	uint64_t rest = v < 0 ? -(uint64_t)v : (uint64_t)v;
	char reversed[NUM_I64_MAX];
	size_t n = 0, len = 0;

	do {
		reversed[n++] = (char)('0' + rest % 10);
		rest /= 10;
	} while (rest);
	if (v < 0)
		dst[len++] = '-';
	while (n)
		dst[len++] = reversed[--n];
	dst[len] = '\0';
	return len;
}

void num_format_hex(char *dst, const uint8_t *bytes, size_t n)
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < n; i++) {
		*dst++ = digits[bytes[i] >> 4];
		*dst++ = digits[bytes[i] & 15];
	}
	*dst = '\0';
}

static unsigned int hex_value(char digit)
{
	return (unsigned int)(digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10) & 15;
}

bool num_parse_hex(const char *s, size_t n, uint8_t *out)
{
	for (size_t i = 0; i < 2 * n; i++) {
		if (!isxdigit((unsigned char)s[i]))
			return false;
	}
	for (size_t i = 0; i < n; i++)
		out[i] = (uint8_t)(hex_value(s[2 * i]) << 4 | hex_value(s[2 * i + 1]));
	return true;
}

bool num_parse_ld(const char *s, size_t n, long double *out)
{
	char text[NUM_LD_MAX];
	long double v;
	char *end;

	if (n == 0 || n >= sizeof(text) || isspace((unsigned char)s[0]))
		return false;
	memcpy(text, s, n);
	text[n] = '\0';
	errno = 0;
	v = strtold(text, &end);
	if (end != text + n || isnan(v))
		return false;
	/* A denormal result is ERANGE as well, but is the right value. */
	if (errno == ERANGE && (isinf(v) || v == 0))
		return false;
	*out = v;
	return true;
}

/* Returns the double nearest to a / b, neither of which is 0. The quotient has at least 62 bits,
 * and its last one stands for the remainder, so the conversion rounds as if it were exact. */
static double divide_exactly(uint64_t a, uint64_t b)
{
	if (FLT_EVAL_METHOD == 0 && (a | b) >> DBL_MANT_DIG == 0)
		return (double)(int64_t)a / (double)(int64_t)b; /* both are exact */
	const int a_zeros = __builtin_clzll(a), b_zeros = __builtin_clzll(b);
	const unsigned __int128 dividend = (unsigned __int128)(a << a_zeros) << 62;
	const uint64_t divisor = b << b_zeros, quotient = (uint64_t)(dividend / divisor);
	const bool has_remainder = quotient * divisor != (uint64_t)dividend;
	return ldexp((double)(int64_t)(quotient | has_remainder), b_zeros - a_zeros - 62);
}

bool num_parse_decimal(const char *s, size_t n, double *out)
{
	enum { DIGITS_MAX = 19 };
	const bool is_negative = n > 0 && s[0] == '-';
	uint64_t digits = 0, unit = 0; /* the unit is 0 before the point */
	unsigned count = 0;
	for (size_t i = is_negative; i < n; i++) {
		const unsigned char c = (unsigned char)s[i];
		if (c >= '0' && c <= '9' && count++ < DIGITS_MAX) {
			digits = digits * 10 + (c - '0');
			unit *= 10;
		} else if (c == '.' && unit == 0) {
			unit = 1;
		} else {
			return false;
		}
	}
	if (count == 0)
		return false;
	const double v = digits == 0 || unit <= 1 ? (double)digits : divide_exactly(digits, unit);
	*out = is_negative ? -v : v;
	return true;
}

bool num_parse_double(const char *s, size_t n, double *out)
{
	char text[NUM_LD_MAX];
	char *end;

	if (num_parse_decimal(s, n, out))
		return true;
	if (n == 0 || n >= sizeof(text) || isspace((unsigned char)s[0]))
		return false;
	memcpy(text, s, n);
	text[n] = '\0';
	errno = 0;
	double v = strtod(text, &end);
	if (end != text + n || isnan(v))
		return false;
	if (errno == ERANGE && (isinf(v) || v == 0))
		return false;
	*out = v;
	return true;
}

/* The names of the values that are not finite. */
static size_t format_not_finite(char *dst, bool is_nan, bool is_negative)
{
	const char *text = is_nan ? "nan" : is_negative ? "-inf" : "inf";
	size_t len = strlen(text);

	memcpy(dst, text, len + 1);
	return len;
}

/* As "%.17Lf", but faster. Returns 0 unless 64 bits hold each side of the point. */
static size_t format_fixed(char *dst, long double v)
{
	const uint64_t unit = 100000000000000000, half = UINT64_C(1) << 63;
	const long double magnitude = fabsl(v);
	if (magnitude >= 0x1p62L)
		return 0;
	const uint64_t whole = (uint64_t)magnitude;
	const long double scaled = (magnitude - (long double)whole) * 0x1p64L;
	const uint64_t fraction = (uint64_t)scaled;
	if ((long double)fraction != scaled)
		return 0;
	const unsigned __int128 exact = (unsigned __int128)fraction * unit;
	uint64_t decimals = (uint64_t)(exact >> 64);
	decimals += (uint64_t)exact > half || ((uint64_t)exact == half && decimals % 2 == 1);
	char *p = dst;
	if (v < 0)
		*p++ = '-';
	p += num_format_i64(p, (int64_t)(whole + decimals / unit));
	/* The leading 1 keeps the zeros, and becomes the point. */
	const size_t len = num_format_i64(p, (int64_t)(unit + decimals % unit));
	*p = '.';
	return (size_t)(p - dst) + len;
}

size_t num_format_ld_human(char dst[NUM_LD_MAX], long double v)
{
	size_t len;

	if (!isfinite(v))
		return format_not_finite(dst, isnan(v), v < 0);
	len = format_fixed(dst, v);
	if (len == 0)
		len = (size_t)snprintf(dst, NUM_LD_MAX, "%.17Lf", v);
	while (dst[len - 1] == '0')
		len--;
	if (dst[len - 1] == '.')
		len--;
	if (len == 2 && dst[0] == '-' && dst[1] == '0') {
		dst[0] = '0';
		len = 1;
	}
	dst[len] = '\0';
	return len;
}

/* ---- doubles: the shortest text that is parsed to the same value ---- */

/* A positive number: digits * 10^exponent, the last digit not 0. */
struct decimal {
	uint64_t digits;
	int exponent;
};

/* For what is no integer and has at most 10 zeros behind the point. Times 10^decimals it is a
 * number of 17 digits, exact in 128 bits: of that the nearest multiple of 10^16, of 10^15 … is
 * tried, until one is nearer than half of what separates two doubles. */
static struct decimal shortest_usual(double v)
{
	enum { MANTISSA_BITS = 53 };
	int exponent, decimals = 0, zeros = 16;
	uint64_t mantissa = (uint64_t)ldexp(frexp(v, &exponent), MANTISSA_BITS), gap = 1;
	for (double scaled = v; scaled < 1e16; scaled *= 10) {
		decimals++;
		gap *= 5;
	}
	/* In units of 2^-shift, in which neighbouring doubles are 5^decimals apart. */
	int shift = MANTISSA_BITS - exponent - decimals;
	unsigned __int128 exact = (unsigned __int128)mantissa * gap;
	if (mantissa == 1ull << (MANTISSA_BITS - 1))
		gap /= 2; /* the one below is nearer */
	for (uint64_t unit = 10000000000000000;; unit /= 10, zeros--) {
		uint64_t n = (uint64_t)(exact >> shift) / unit;
		unsigned __int128 below = exact - ((unsigned __int128)(n * unit) << shift);
		unsigned __int128 above = ((unsigned __int128)unit << shift) - below;
		if (2 * (below < above ? below : above) < gap || unit == 1)
			return (struct decimal){ n + (above < below), zeros - decimals };
	}
}

static struct decimal shortest(double v)
{
	enum { DIGITS_SURE = 15, DIGITS_MAX = 17 };
	char text[NUM_DOUBLE_MAX];
	if (v >= 2e-11 && v < DOUBLE_INT_MAX) /* so that 5^decimals fits into 64 bits */
		return shortest_usual(v);
	/* What has 15 digits is its own shortest text, but for denormals, which have fewer. */
	int n = v < DBL_MIN ? 1 : DIGITS_SURE;
	do {
		snprintf(text, sizeof(text), "%.*e", n - 1, v);
	} while (strtod(text, NULL) != v && n++ < DIGITS_MAX);
	struct decimal d = { 0, 1 };
	const char *p = text;
	for (; *p != 'e'; p++) {
		if (*p == '.')
			continue;
		d.digits = d.digits * 10 + (uint64_t)(*p - '0');
		d.exponent--;
	}
	d.exponent += (int)strtol(p + 1, NULL, 10);
	for (; d.digits % 10 == 0; d.digits /= 10)
		d.exponent++;
	return d;
}

/* As "12300", "0.00123", "12.3" or "1.23e-45": Redis' choice since 7.2. */
static size_t format_decimal(char *dst, const struct decimal *d)
{
	enum { ZEROS_MAX = 7, DECIMALS_MAX = 6, SHORT_EXPONENT_MAX = 3 };
	char digits[NUM_I64_MAX], *p = dst;
	size_t n = num_format_i64(digits, (int64_t)d->digits);
	int point = d->exponent + (int)n, exponent = point - 1; /* digits in front of the point */
	bool has_decimals = d->exponent < 0, is_plain = exponent < (int)n + ZEROS_MAX;
	if (has_decimals)
		is_plain = d->exponent >= -DECIMALS_MAX || abs(exponent) <= SHORT_EXPONENT_MAX;
	if (is_plain && point <= 0) {
		memcpy(p, "0.00000", (size_t)(2 - point));
		p += 2 - point;
	}
	size_t head = !is_plain ? 1 : point <= 0 || !has_decimals ? n : (size_t)point;
	memcpy(p, digits, head);
	p += head;
	if (head < n) {
		*p++ = '.';
		memcpy(p, digits + head, n - head);
		p += n - head;
	}
	for (int zeros = is_plain ? d->exponent : 0; zeros > 0; zeros--)
		*p++ = '0';
	if (!is_plain) {
		*p++ = 'e';
		if (exponent > 0)
			*p++ = '+';
		p += num_format_i64(p, exponent);
	}
	*p = '\0';
	return (size_t)(p - dst);
}

size_t num_format_double(char dst[NUM_DOUBLE_MAX], double v)
{
	if (!isfinite(v))
		return format_not_finite(dst, isnan(v), v < 0);
	bool is_negative = signbit(v) != 0;
	if (is_negative)
		*dst++ = '-';
	v = fabs(v);
	if (v <= DOUBLE_INT_MAX && v == (double)(int64_t)v)
		return num_format_i64(dst, (int64_t)v) + is_negative;
	const struct decimal d = shortest(v);
	return format_decimal(dst, &d) + is_negative;
}

bool num_parse_memory(const char *s, uint64_t *out)
{
	static const struct {
		const char *name;
		uint64_t bytes;
	} units[] = {
		{ "", 1 },
		{ "b", 1 },
		{ "k", UINT64_C(1000) },
		{ "kb", UINT64_C(1) << 10 },
		{ "m", UINT64_C(1000) * 1000 },
		{ "mb", UINT64_C(1) << 20 },
		{ "g", UINT64_C(1000) * 1000 * 1000 },
		{ "gb", UINT64_C(1) << 30 },
	};
	uint64_t v = 0;
	size_t digits = strspn(s, "0123456789");

	if (digits == 0)
		return false;
	for (size_t i = 0; i < digits; i++)
		if (__builtin_mul_overflow(v, 10, &v) ||
		    __builtin_add_overflow(v, (uint64_t)(s[i] - '0'), &v))
			return false;
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (strcasecmp(s + digits, units[i].name) == 0) {
			if (__builtin_mul_overflow(v, units[i].bytes, &v))
				return false;
			*out = v;
			return true;
		}
	}
	return false;
}

int num_compare_u64(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}
