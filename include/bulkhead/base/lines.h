/* Reads text files that people write, and splits them into lines. A line ends with LF, CRLF, CR or
 * the end of the text. */
#ifndef BULKHEAD_BASE_LINES_H
#define BULKHEAD_BASE_LINES_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"

/* U+00A0, which text copied from a web page often has in place of a space. */
#define LINES_NO_BREAK_SPACE "\xc2\xa0"

struct text_line {
	const char *start;
	size_t len;       /* without the line ending */
	const char *next; /* after the line ending */
};

/* Reads a file of at most `size_max` bytes into the empty `text`, without a UTF-8 byte order mark.
 * Returns NULL, or the cause of the failure, and `text` is empty then. May block on the disk. */
const char *lines_read_file(const char *path, size_t size_max, struct buf *text);

/* Describes the line at *pos and advances *pos to the next one. False if *pos is `end`. */
bool lines_next(const char **pos, const char *end, struct text_line *line);

/* The length of the UTF-8 byte order mark at the start of `text`; 0 if there is none. */
size_t lines_bom_len(const char *text, size_t len);

/* Returns NULL, or why the content of a file is not UTF-8 and what to do about it. */
const char *lines_check_encoding(const char *text, size_t len);

/* Returns what a reader would overlook in a secret, such as "ends with a space or tab", or NULL. */
const char *lines_find_invisible(const char *text);

#endif
