/* Writes JSON to a buffer. Any process; nothing here blocks or fails.
 *
 * `name` is the member's name, or NULL for an array element or the outermost value. Commas are
 * added automatically, judging by the buffer's last byte, so the buffer must start empty and hold
 * only this document. The caller balances begin and end.
 */
#ifndef BULKHEAD_BASE_JSON_H
#define BULKHEAD_BASE_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"

void json_begin_object(struct buf *out, const char *name);
void json_end_object(struct buf *out);
void json_begin_array(struct buf *out, const char *name);
void json_end_array(struct buf *out);

/* An array of objects with a line for each, for people who use grep. json_begin_row() replaces
 * json_begin_object(), and json_end_rows() replaces json_end_array(). */
void json_begin_row(struct buf *out);
void json_end_rows(struct buf *out);

/* Ends the outermost object and the line. */
void json_end_document(struct buf *out);

void json_put_string(struct buf *out, const char *name, const char *value);
void json_put_bool(struct buf *out, const char *name, bool value);
void json_put_int(struct buf *out, const char *name, int64_t value);
void json_put_uint(struct buf *out, const char *name, uint64_t value);

/* Writes at most `digits` significant digits, or null if the value is not finite. */
void json_put_double(struct buf *out, const char *name, double value, int digits);

/* Appends only a quoted string. A byte outside printable ASCII becomes \u00hh, so that the result
 * is valid whatever the encoding of the input. */
void json_quote(struct buf *out, const char *bytes, size_t n);

#endif
