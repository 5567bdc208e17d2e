#include "bulkhead/base/url.h"

#include <string.h>

enum { MASK_BYTES = 3 };

/* Returns the '@' that ends it, or NULL. */
static char *find_userinfo(char *url, char **ret_start)
{
	char *scheme_end = strstr(url, "://");

	*ret_start = scheme_end ? scheme_end + strlen("://") : url;
	return strrchr(*ret_start, '@');
}

/* Also clears the bytes that become unused. */
static void cut(char *from, char *to)
{
	size_t rest = strlen(to);

	memmove(from, to, rest);
	memset(from + rest, 0, (size_t)(to - from));
}

void url_mask_userinfo(char *url)
{
	char *start, *at = find_userinfo(url, &start);

	if (!at)
		return;
	memset(start, '*', (size_t)(at - start));
	if (at - start > MASK_BYTES)
		cut(start + MASK_BYTES, at);
}

bool url_strip_userinfo(char *url)
{
	char *start, *at = find_userinfo(url, &start);

	if (at)
		cut(start, at + 1);
	return at != NULL;
}
