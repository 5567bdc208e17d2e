/* Writes values as text. Any process and thread; nothing here blocks or fails. */
#ifndef BULKHEAD_JSON_PRINT_H
#define BULKHEAD_JSON_PRINT_H

#include "bulkhead/json/value.h"

/* Appends the canonical text, which has v.len bytes. */
void json_print(struct buf *out, struct json_value v);
/* Returns the CRC-32C and the length of that text in one word, without copying it. */
uint64_t json_checksum(struct json_value v);

struct json_format {
	struct json_bytes indent, newline, space;
};

/* Appends a text without a source, with white space. Returns the length of the result; if `out` is
 * NULL it only measures. */
uint64_t json_print_formatted(struct buf *out, struct json_value text, const struct json_format *f);

/* Appends the bytes as a string, which is canonical if they are valid UTF-8. */
void json_encode_string(struct buf *out, struct json_bytes bytes);
/* Appends the json_count() bytes that a string stands for. */
void json_decode_string(struct buf *out, struct json_value string);

#endif
