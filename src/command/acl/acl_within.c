#include "bulkhead/command/acl_within.h"

#include <string.h>

#include "acl/acl_local.h"

static bool has_pattern(const struct acl_patterns *all, const struct acl_pattern *p)
{
	for (uint32_t i = 0; i < all->count; i++) {
		if (strcmp(all->at[i].text, p->text) == 0)
			return (all->at[i].access & p->access) == p->access;
	}
	return all->is_all;
}

static bool patterns_are_within(const struct acl_patterns *inner, const struct acl_patterns *outer)
{
	for (uint32_t i = 0; i < inner->count; i++) {
		if (!has_pattern(outer, &inner->at[i]))
			return false;
	}
	return outer->is_all || !inner->is_all;
}

static bool selector_is_within(const struct acl_selector *inner, const struct acl_selector *outer)
{
	for (unsigned i = 0; i < ACL_COMMAND_WORDS; i++) {
		if (inner->commands[i] & ~outer->commands[i])
			return false;
	}
	for (uint32_t i = 0; i < inner->rule_count; i++) {
		const struct acl_rule *r = &inner->rules[i];
		if (!r->first_arg || r->command >= COMMAND__COUNT)
			continue;
		const struct arg argv[2] = { [1] = { (const uint8_t *)r->first_arg,
						     (uint32_t)strlen(r->first_arg) } };
		if (!acl_rules_allow(outer, &command_table[r->command], 2, argv))
			return false;
	}
	return patterns_are_within(&inner->keys, &outer->keys) &&
	       patterns_are_within(&inner->channels, &outer->channels);
}

bool acl_user_is_within(const struct acl_user *inner, const struct acl_user *outer)
{
	for (uint32_t i = 0; i < inner->selector_count; i++) {
		bool is_within = false;
		for (uint32_t k = 0; k < outer->selector_count && !is_within; k++)
			is_within = selector_is_within(&inner->selectors[i], &outer->selectors[k]);
		if (!is_within)
			return false;
	}
	return true;
}
