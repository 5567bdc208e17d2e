#include "bulkhead/base/lines.h"

#include <string.h>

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

bool lines_are_utf16(const char *text, size_t len)
{
	return len >= 2 && (memcmp(text, "\xff\xfe", 2) == 0 || memcmp(text, "\xfe\xff", 2) == 0);
}
