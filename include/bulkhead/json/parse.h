/* Turns untrusted input into canonical text (json/value.h). The input must not change meanwhile.
 * Any process and thread; nothing here blocks. */
#ifndef BULKHEAD_JSON_PARSE_H
#define BULKHEAD_JSON_PARSE_H

#include "bulkhead/json/value.h"

/* Parsing takes at most this many bytes of heap for each byte of input. */
enum { JSON_PARSE_GROWTH = 4 };

struct json_parsed {
	struct json_value value; /* in the input if that was canonical, else in the buffer */
	unsigned depth;          /* 0 for a scalar */
	const char *error;       /* static text, in Redis' words */
	size_t line, column;     /* of the error */
};

/* Parses RFC 8259, overwriting `scratch`. A repeated name keeps its first place and its last value.
 * Integers from -2^63 to 2^64 - 1 are exact, and other numbers become doubles. On failure it sets
 * only the error and its position. */
bool json_parse(struct json_bytes input, struct buf *scratch, struct json_parsed *ret);

/* Returns true if the text is canonical and at most `depth_max` deep. It accepts any short spelling
 * of a double, so that stored data does not depend on how a release rounds the last digit. */
bool json_is_canonical(struct json_value text, unsigned depth_max);

/* Appends the JSON text for one item of CBOR (RFC 8949), which may have the little-endian typed
 * arrays of RFC 8746. The text still needs json_parse(). Returns false if the item is malformed or
 * has no JSON form, or once `out` is longer than `bytes_max`. */
bool json_from_cbor(struct json_bytes input, size_t bytes_max, struct buf *out);

#endif
