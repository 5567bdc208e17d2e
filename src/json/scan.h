/* The inner loop over strings, and their escape sequences. */
#ifndef BULKHEAD_JSON_SCAN_H
#define BULKHEAD_JSON_SCAN_H

#include <stdbool.h>
#include <stdint.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { ESCAPE_BYTES_MAX = 6 };

/* Returns the first quote or backslash, or `end`. With `is_strict` it also stops at control
 * characters and at bytes outside ASCII. */
static inline __attribute__((always_inline)) const char *scan_string(const char *at,
								     const char *end,
								     bool is_strict)
{
#ifdef __SSE2__
	for (; end - at >= 16; at += 16) {
		const __m128i bytes = _mm_loadu_si128((const void *)at);
		__m128i hits = _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')),
					    _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\\')));
		if (is_strict)
			hits = _mm_or_si128(hits, _mm_cmplt_epi8(bytes, _mm_set1_epi8(' ')));
		const unsigned mask = (unsigned)_mm_movemask_epi8(hits);
		if (mask != 0)
			return at + __builtin_ctz(mask);
	}
#endif
	while (at < end && *at != '"' && *at != '\\' && !(is_strict && (signed char)*at < ' '))
		at++;
	return at;
}

static inline bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static inline bool is_space(char c)
{
	return c == ' ' || c == '\n' || c == '\t' || c == '\r';
}

/* Reads the escape sequence or surrogate pair at a backslash. Returns its end, or NULL. */
const char *json_read_escape(const char *at, const char *end, uint32_t *ret_code);
/* Writes a code point as a canonical string has it, and returns the length. */
size_t json_write_character(char to[ESCAPE_BYTES_MAX], uint32_t code);
/* Returns the end of the multi-byte UTF-8 sequence at `at`, or NULL if it is invalid. */
const char *json_skip_utf8(const char *at, const char *end);

#endif
