/* The rules of a restricted user come with each request of its that may run a script. Most often
 * they are those of the one before.
 */
#include <string.h>

#include "request/request.h"

bool rules_read(struct worker *w, const void *text, uint32_t len, struct permissions *ret)
{
	struct buf *known = &w->rules_text;
	if (len > ACL_NAME_MAX + 1 + ACL_USER_BYTES_MAX)
		return false;
	bool is_known =
		w->rules.selectors && known->len == len && memcmp(known->data, text, len) == 0;
	if (!is_known) {
		buf_clear(known);
		buf_append(known, text, len); /* the proxy may change what it has sent */
		if (w->rules.selectors)
			acl_user_free(&w->rules);
		acl_user_init(&w->rules, false);
	}
	const char *name = known->data, *end = name + len, *blank = memchr(name, ' ', len);
	if (!is_known &&
	    (!blank || acl_user_parse(&w->rules, blank + 1, (size_t)(end - blank - 1), false))) {
		acl_user_free(&w->rules);
		return false;
	}
	ret->user = &w->rules;
	ret->user_name = (struct arg){ (const uint8_t *)name, (uint32_t)(blank - name) };
	return true;
}
