/* Splits a text file into lines. A line ends with LF, CRLF, CR or the end of the text. */
#ifndef BULKHEAD_BASE_LINES_H
#define BULKHEAD_BASE_LINES_H

#include <stdbool.h>
#include <stddef.h>

/* U+00A0, which text copied from a web page often has in place of a space. */
#define LINES_NO_BREAK_SPACE "\xc2\xa0"

struct text_line {
	const char *start;
	size_t len;       /* without the line ending */
	const char *next; /* after the line ending */
};

/* Describes the line at *pos and advances *pos to the next one. False if *pos is `end`. */
bool lines_next(const char **pos, const char *end, struct text_line *line);

/* The length of the UTF-8 byte order mark at the start of `text`; 0 if there is none. */
size_t lines_bom_len(const char *text, size_t len);

/* True if the text starts with a UTF-16 byte order mark. */
bool lines_are_utf16(const char *text, size_t len);

/* Returns what a reader would overlook in a secret, such as "ends with a space or tab", or NULL. */
const char *lines_find_invisible(const char *text);

#endif
