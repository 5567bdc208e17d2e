#include "bulkhead/base/lines.h"

#include <string.h>

#include "bulkhead/base/io.h"

bool lines_next(const char **pos, const char *end, struct text_line *line)
{
	const char *at = *pos;

	if (at == end)
		return false;
	while (at < end && *at != '\r' && *at != '\n')
		at++;
	line->start = *pos;
	line->len = (size_t)(at - *pos);
	if (at < end && *at == '\r')
		at++;
	if (at < end && *at == '\n')
		at++;
	*pos = line->next = at;
	return true;
}

size_t lines_bom_len(const char *text, size_t len)
{
	return len >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

const char *lines_find_invisible(const char *text)
{
	const size_t len = strlen(text);

	if (len > 0 && strchr(" \t", text[len - 1]))
		return "ends with a space or tab";
	if (strspn(text, " \t\r\n") > 0)
		return "begins with a space, tab or empty line";
	if (lines_bom_len(text, len) > 0)
		return "begins with a byte order mark";
	if (strstr(text, LINES_NO_BREAK_SPACE) || strstr(text, "\xe2\x80\x8b"))
		return "contains a no-break or zero-width space";
	return strchr(text, '\r') ? "contains a carriage return" : NULL;
}

const char *lines_check_encoding(const char *text, size_t len)
{
	if (len >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0))
		return "it is encoded in UTF-16; save it as UTF-8";
	return NULL;
}

const char *lines_read_file(const char *path, size_t size_max, struct buf *text)
{
	const int err = io_read_file(path, size_max, text);
	const char *cause = err != 0 ? strerror(-err) : lines_check_encoding(text->data, text->len);
	const size_t dropped = cause ? text->len : lines_bom_len(text->data, text->len);

	if (dropped > 0) {
		text->len -= dropped;
		memmove(text->data, text->data + dropped, text->len);
		explicit_bzero(text->data + text->len, dropped); /* the file may hold secrets */
	}
	return cause;
}
