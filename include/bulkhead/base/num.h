/*
 * Numbers as text, by Redis' rules. Parsers return false and leave *out alone if the text is not
 * exactly one number in range. Formatters write a terminator and return the length without it.
 * Nothing here blocks or fails in any other way. No role ever leaves the "C" locale.
 */
#ifndef BULKHEAD_BASE_NUM_H
#define BULKHEAD_BASE_NUM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Buffer sizes of the formatters, terminator included. */
#define NUM_I64_MAX 24
#define NUM_DOUBLE_MAX 32
#define NUM_LD_MAX (5 * 1024) /* fixed notation of the largest long double needs 4,952 */

/*
 * Parses a decimal integer the way Redis decides whether a string is one: optional '-', then "0" or
 * digits without a leading zero. No '+', no blanks, no "-0". So format(parse(s)) == s always.
 */
bool num_parse_i64(const char *s, size_t n, int64_t *out);

/* The same for 0 .. 2^64 - 1, without a sign. */
bool num_parse_u64(const char *s, size_t n, uint64_t *out);

/* Writes `v` in decimal. */
size_t num_format_i64(char dst[NUM_I64_MAX], int64_t v);

/* Writes n bytes as 2n hexadecimal digits, in small letters, and a terminator. */
void num_format_hex(char *dst, const uint8_t *bytes, size_t n);

/* Parses the first 2n characters of `s` as hexadecimal digits of either case, into n bytes. It
 * reads nothing behind the first other character, so a terminated text may be shorter. */
bool num_parse_hex(const char *s, size_t n, uint8_t *out);

/*
 * Parses a floating point number as INCRBYFLOAT does: everything strtold() takes (hexadecimal and
 * infinities too), but no leading blank, nothing behind it, no NaN, no overflow or underflow to
 * zero, and fewer than NUM_LD_MAX characters.
 */
bool num_parse_ld(const char *s, size_t n, long double *out);

/* The same for a double, as ZADD and its relatives read scores. */
bool num_parse_double(const char *s, size_t n, double *out);

/* The common case of strtod(), with the same result but faster: an optional '-', then 1 to 19
 * digits with at most one point. Returns false for any other text. */
bool num_parse_decimal(const char *s, size_t n, double *out);

/*
 * Writes `v` for humans, as INCRBYFLOAT answers: fixed notation with up to 17 decimals, trailing
 * zeros removed, never "-0"; infinities are "inf" and "-inf", anything else is "nan".
 */
size_t num_format_ld_human(char dst[NUM_LD_MAX], long double v);

/*
 * Writes `v` as a RESP double or score, as Redis does since 7.2: the shortest text that is parsed
 * to the same value; "inf", "-inf" and "nan" for the rest.
 */
size_t num_format_double(char dst[NUM_DOUBLE_MAX], double v);

/*
 * Parses a memory size in a terminated string: digits and an optional unit without regard to case:
 * b, k = 1000, kb = 1024, m, mb, g, gb likewise. Rejects a result beyond 64 bits.
 */
bool num_parse_memory(const char *s, uint64_t *out);

/* For qsort() and bsearch() on uint64_t. */
int num_compare_u64(const void *a, const void *b);

/* Unlike MIN() and MAX(), these read each argument once, which shared memory requires. */
static inline uint64_t num_min(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static inline uint64_t num_max(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* By how much `a` exceeds `b`, or 0. */
static inline uint64_t num_excess(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

#endif
