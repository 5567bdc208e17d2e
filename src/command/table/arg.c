#include "bulkhead/command/arg.h"

#include <string.h>
#include <strings.h>

#include "bulkhead/base/num.h"

bool arg_is(const struct arg *a, const char *word)
{
	size_t n = strlen(word);
	return a->len == n && strncasecmp((const char *)a->ptr, word, n) == 0;
}

bool arg_int(const struct arg *a, int64_t min, int64_t max, int64_t *out)
{
	int64_t v;
	if (!num_parse_i64((const char *)a->ptr, a->len, &v) || v < min || v > max)
		return false;
	*out = v;
	return true;
}
