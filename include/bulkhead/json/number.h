/* JSON numbers, which are integers or finite doubles. Any process and thread. */
#ifndef BULKHEAD_JSON_NUMBER_H
#define BULKHEAD_JSON_NUMBER_H

#include "bulkhead/json/value.h"

enum { JSON_NUMBER_BYTES = 32 };

struct json_number {
	__int128 integer; /* -2^63 to 2^64 - 1 */
	double real;      /* also set for an integer */
	bool is_integer;
};

static inline struct json_number json_number_of_integer(__int128 n)
{
	return (struct json_number){ .integer = n, .real = (double)n, .is_integer = true };
}

static inline struct json_number json_number_of_real(double real)
{
	return (struct json_number){ .real = real };
}

static inline bool json_number_is_i64(struct json_number n)
{
	return n.is_integer && n.integer <= INT64_MAX;
}

/* Reads any text with the syntax of a number. The result is infinite if it is out of range. */
struct json_number json_number_read(struct json_value text);
/* Returns the canonical text, which lies in `to`. A double always has a point or an exponent. */
struct json_value json_number_write(char to[JSON_NUMBER_BYTES], struct json_number n);
int json_number_compare(struct json_number a, struct json_number b);

enum json_precision { JSON_BF16, JSON_FP16, JSON_FP32, JSON_FP64 };

/* Rounds to the precision, and returns the shortest decimal that rounds to the same value. The
 * result is infinite if the number is out of range. */
double json_number_narrow(double real, enum json_precision precision);
/* Appends a text without a source, narrowing the numbers that each array begins with. Returns false
 * if one is out of range. */
bool json_narrow_arrays(struct buf *out, struct json_value text, enum json_precision precision);

#endif
