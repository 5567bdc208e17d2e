#include "ctl-local.h"

#include <string.h>

#include "bulkhead/base/glob.h"

enum { SELECTORS_MAX = 1000 }; /* every key of the source is compared with each */

static struct selector {
	const char *text;
	size_t len;
	bool is_pattern;
} selectors[SELECTORS_MAX];
static size_t count;

static void add(const char *text, bool is_pattern)
{
	if (count == SELECTORS_MAX)
		die_usage("--match and --exact may be given at most 1000 times");
	selectors[count++] = (struct selector){ text, strlen(text), is_pattern };
}

void selection_add_pattern(const char *pattern)
{
	if (pattern[0] == '\0')
		die_usage("no value for --match");
	add(pattern, true);
}

void selection_add_key(const char *key)
{
	add(key, false);
}

bool selection_is_given(void)
{
	return count > 0;
}

bool selection_has(const char *name, size_t len)
{
	for (const struct selector *s = selectors; s < selectors + count; s++) {
		if (s->is_pattern ? glob_match(s->text, s->len, name, len, false)
				  : s->len == len && (len == 0 || memcmp(s->text, name, len) == 0))
			return true;
	}
	return false;
}
