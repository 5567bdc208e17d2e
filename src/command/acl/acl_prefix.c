#include "bulkhead/command/acl_prefix.h"

#include "bulkhead/base/glob.h"
#include "acl/acl_local.h"

/* A last star is a wildcard unless it is escaped, or within a class that is never closed. */
static bool ends_in_wildcard(const struct acl_pattern *p)
{
	bool is_in_class = false;
	for (uint32_t i = 0; i < p->len; i++) {
		const char c = p->text[i];
		if (c == '\\')
			i++;
		else if (is_in_class && c == '-' && i + 1 < p->len && p->text[i + 1] == ']')
			return false; /* a range may swallow the bracket */
		else if (c == '[' || c == ']')
			is_in_class = c == '[';
		else if (i + 1 == p->len)
			return c == '*' && !is_in_class;
	}
	return false;
}

static bool allows_prefix(const struct acl_selector *s, struct arg prefix, uint32_t access)
{
	for (uint32_t i = 0; i < s->keys.count; i++) {
		const struct acl_pattern *p = &s->keys.at[i];
		if ((p->access & access) == access && ends_in_wildcard(p) &&
		    (p->len == 1 ||
		     glob_match(p->text, p->len, (const char *)prefix.ptr, prefix.len, false)))
			return true;
	}
	return s->keys.is_all;
}

bool acl_may_use_prefix(const struct acl_user *u, const struct command *cmd, uint32_t argc,
			const struct arg *argv, struct arg prefix, uint32_t access)
{
	for (uint32_t i = 0; i < u->selector_count; i++) {
		const struct acl_selector *s = &u->selectors[i];
		if (acl_rules_allow(s, cmd, argc, argv) && allows_prefix(s, prefix, access))
			return true;
	}
	return false;
}
