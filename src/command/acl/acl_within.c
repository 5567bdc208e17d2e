#include "bulkhead/command/acl_within.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "acl/acl_local.h"

static bool has_pattern(const struct acl_patterns *all, const struct acl_pattern *p)
{
	for (uint32_t i = 0; i < all->count; i++) {
		if (strcmp(all->at[i].text, p->text) == 0)
			return (all->at[i].access & p->access) == p->access;
	}
	return all->is_all;
}

bool acl_patterns_are_within(const struct acl_patterns *inner, const struct acl_patterns *outer)
{
	for (uint32_t i = 0; i < inner->count; i++) {
		if (!has_pattern(outer, &inner->at[i]))
			return false;
	}
	return outer->is_all || !inner->is_all;
}

bool acl_allows_first_arg(const struct acl_selector *s, const struct acl_rule *r)
{
	if (!r->first_arg || r->command >= COMMAND__COUNT)
		return true;
	const struct arg argv[2] = { [1] = { (const uint8_t *)r->first_arg,
					     (uint32_t)strlen(r->first_arg) } };
	return acl_rules_allow(s, &command_table[r->command], 2, argv);
}

bool acl_commands_are_within(const struct acl_selector *inner, const struct acl_selector *outer)
{
	for (unsigned i = 0; i < ACL_COMMAND_WORDS; i++) {
		if (inner->commands[i] & ~outer->commands[i])
			return false;
	}
	for (uint32_t i = 0; i < inner->rule_count; i++) {
		if (!acl_allows_first_arg(outer, &inner->rules[i]))
			return false;
	}
	return true;
}

static bool is_within_user(const struct acl_selector *inner, const struct acl_user *user)
{
	for (uint32_t i = 0; i < user->selector_count; i++) {
		const struct acl_selector *outer = &user->selectors[i];
		if (acl_commands_are_within(inner, outer) &&
		    acl_patterns_are_within(&inner->keys, &outer->keys) &&
		    acl_patterns_are_within(&inner->channels, &outer->channels))
			return true;
	}
	return false;
}

bool acl_user_is_within(const struct acl_user *inner, const struct acl_user *outer)
{
	for (uint32_t i = 0; i < inner->selector_count; i++) {
		if (!is_within_user(&inner->selectors[i], outer))
			return false;
	}
	return true;
}

/* ---- what two users have in common ---- */

/* Returns the patterns of `a` that `b` has too. The caller frees `at`. */
static struct acl_patterns common_patterns(const struct acl_patterns *a,
					   const struct acl_patterns *b)
{
	struct acl_patterns common = { .is_all = a->is_all && b->is_all };
	if (a->is_all) {
		const struct acl_patterns *all = a;
		a = b;
		b = all;
	}
	common.at = mem_calloc(a->count + 1, sizeof(*common.at));
	for (uint32_t i = 0; i < a->count; i++) {
		struct acl_pattern p = a->at[i];
		if (a->at[i].access == ACL_MAY_ALL && !has_pattern(b, &p))
			p.access = ACL_MAY_READ;
		if (a->at[i].access == ACL_MAY_ALL && !has_pattern(b, &p))
			p.access = ACL_MAY_WRITE;
		if (has_pattern(b, &p))
			common.at[common.count++] = p;
	}
	return common;
}

/* Appends the commands of `a`, and then takes back those that `b` does not allow. */
static void describe_common_commands(const struct acl_selector *a, const struct acl_selector *b,
				     struct buf *out)
{
	acl_describe_commands(a, out);
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		const uint64_t extra = a->commands[row / 64] & ~b->commands[row / 64];
		if ((extra >> row % 64 & 1) && cmd->where != RUN_CONTAINER &&
		    !(cmd->flags & CMD_INTERNAL))
			buf_printf(out, " -%s", cmd->name);
	}
	for (uint32_t i = 0; i < a->rule_count; i++) {
		if (!acl_allows_first_arg(b, &a->rules[i]))
			buf_printf(out, " -%s", command_table[a->rules[i].command].name);
	}
}

static void describe_common(const struct acl_selector *a, const struct acl_selector *b,
			    struct buf *out)
{
	const struct acl_selector s = { .keys = common_patterns(&a->keys, &b->keys),
					.channels = common_patterns(&a->channels, &b->channels) };
	const bool begins_with_b =
		acl_commands_are_within(b, a) || (a->allows_all && !b->allows_all);
	acl_describe_keys(&s, out);
	buf_append_str(out, " resetchannels ");
	acl_describe_channels(&s, out);
	buf_append_str(out, " ");
	describe_common_commands(begins_with_b ? b : a, begins_with_b ? a : b, out);
	mem_free(s.keys.at);
	mem_free(s.channels.at);
}

void acl_describe_common(const struct acl_user *a, const struct acl_user *b, struct buf *out)
{
	if (acl_user_is_within(a, b) || acl_user_is_within(b, a)) {
		acl_describe_selectors(acl_user_is_within(a, b) ? a : b, out);
		return;
	}
	for (uint32_t i = 0; i < a->selector_count; i++) {
		const struct acl_selector *s = &a->selectors[i];
		const bool is_allowed = is_within_user(s, b);
		if (!is_allowed && i >= b->selector_count)
			continue;
		buf_append_str(out, i > 0 ? " (" : "");
		describe_common(s, is_allowed ? s : &b->selectors[i], out);
		buf_append_str(out, i > 0 ? ")" : "");
	}
}
