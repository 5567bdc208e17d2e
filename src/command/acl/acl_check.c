/* May a user run a command line? */
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/mem.h"
#include "acl/acl_local.h"

enum { KEYS_ON_STACK = 16 };

/* A command line with its keys, which all selectors look at. */
struct line {
	const struct command *cmd;
	uint32_t argc;
	const struct arg *argv;
	const struct key_ref *keys;
	int key_count;
};

/* Whoever only asks whether a key is there may have any right to it. */
static uint32_t wanted_access(uint32_t key_flags)
{
	return ((key_flags & KEY_ACCESS) ? ACL_MAY_READ : 0u) |
	       ((key_flags & (KEY_INSERT | KEY_DELETE | KEY_UPDATE)) ? ACL_MAY_WRITE : 0u);
}

static bool allows_key(const struct acl_selector *s, const struct arg *key, uint32_t access)
{
	if (s->keys.is_all)
		return true;
	for (uint32_t i = 0; i < s->keys.count; i++) {
		const struct acl_pattern *p = &s->keys.at[i];
		if ((p->access & access) == access &&
		    glob_match(p->text, p->len, (const char *)key->ptr, key->len, false))
			return true;
	}
	return false;
}

bool acl_knows_key(const struct acl_user *u, const struct arg *key)
{
	for (uint32_t i = 0; i < u->selector_count; i++) {
		if (allows_key(&u->selectors[i], key, 0))
			return true;
	}
	return false;
}

/* A pattern must be one of the user's, word for word: what it matches cannot be compared. */
static bool allows_channel(const struct acl_selector *s, const struct arg *channel, bool is_pattern)
{
	const char *name = (const char *)channel->ptr;
	if (s->channels.is_all)
		return true;
	for (uint32_t i = 0; i < s->channels.count; i++) {
		const struct acl_pattern *p = &s->channels.at[i];
		if (is_pattern ? p->len == channel->len && memcmp(p->text, name, p->len) == 0
			       : glob_match(p->text, p->len, name, channel->len, false))
			return true;
	}
	return false;
}

bool acl_allows_channel(const struct acl_user *u, const struct arg *channel, bool is_pattern)
{
	for (uint32_t i = 0; i < u->selector_count; i++) {
		if (allows_channel(&u->selectors[i], channel, is_pattern))
			return true;
	}
	return false;
}

/* The command's channels are the arguments from 1 to before this; 1: it has none, or only leaves
 * them. A script may ask about a line that is too short to be run. */
static uint32_t channels_end(const struct line *l)
{
	if (l->cmd->where == RUN_CHANNEL)
		return l->argc < 2 ? l->argc : 2;
	return (l->cmd->traits & TRAIT_SUBSCRIBES) ? l->argc : 1;
}

static enum acl_verdict ask_selector(const struct acl_selector *s, const struct line *l,
				     uint32_t *ret_index)
{
	if (!acl_rules_allow(s, l->cmd, l->argc, l->argv))
		return ACL_DENIED_COMMAND;
	for (int i = 0; i < l->key_count; i++) {
		*ret_index = l->keys[i].index;
		if (!allows_key(s, &l->argv[*ret_index], wanted_access(l->keys[i].flags)))
			return ACL_DENIED_KEY;
	}
	for (uint32_t i = 1; i < channels_end(l); i++) {
		*ret_index = i;
		if (!allows_channel(s, &l->argv[i], l->cmd->id == COMMAND_psubscribe))
			return ACL_DENIED_CHANNEL;
	}
	return ACL_ALLOWED;
}

/* Of several selectors' reasons the one counts that came furthest. */
static enum acl_verdict ask_selectors(const struct acl_user *u, const struct line *l,
				      uint32_t *ret_index)
{
	enum acl_verdict verdict = ACL_DENIED_COMMAND;
	uint32_t furthest = 0;
	for (uint32_t i = 0; i < u->selector_count; i++) {
		uint32_t index = 0;
		enum acl_verdict v = ask_selector(&u->selectors[i], l, &index);
		if (v == ACL_ALLOWED)
			return v;
		if (v > verdict || (v == verdict && index > furthest)) {
			verdict = v;
			furthest = index;
		}
	}
	*ret_index = furthest;
	return verdict;
}

static bool may_read_all_keys(const struct acl_selector *s)
{
	for (uint32_t i = 0; i < s->keys.count; i++) {
		const struct acl_pattern *p = &s->keys.at[i];
		if (p->len == 1 && *p->text == '*' && (p->access & ACL_MAY_READ))
			return true;
	}
	return s->keys.is_all;
}

bool acl_may_read_key(const struct acl_user *u, const struct arg *key)
{
	for (uint32_t i = 0; i < u->selector_count; i++) {
		const struct acl_selector *s = &u->selectors[i];
		if (key != NULL ? allows_key(s, key, ACL_MAY_READ) : may_read_all_keys(s))
			return true;
	}
	return false;
}

static enum acl_verdict ask_about_sort(const struct acl_user *u, const struct line *l)
{
	for (uint32_t i = 0; i < u->selector_count; i++) {
		const struct acl_selector *s = &u->selectors[i];
		if (acl_rules_allow(s, l->cmd, l->argc, l->argv) && may_read_all_keys(s))
			return ACL_ALLOWED;
	}
	for (uint32_t i = 2; i + 1 < l->argc; i++) {
		const struct arg *a = &l->argv[i], *value = &l->argv[i + 1];
		bool is_by = arg_is(a, "by");
		if (is_by && value->len > 0 && memchr(value->ptr, '*', value->len))
			return ACL_DENIED_SORT_BY;
		if (arg_is(a, "get"))
			return ACL_DENIED_SORT_GET;
		if (is_by || arg_is(a, "store"))
			i++;
		else if (arg_is(a, "limit"))
			i += 2;
	}
	return ACL_ALLOWED;
}

/* Rules that were written for Redis deny CONFIG by name, and must cover the commands that have the
 * effect of a setting. CRDT.IMPORT has that of import-mode, on all members. */
static bool is_like_config_set(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	return cmd->id == COMMAND_crdt_import ||
	       (cmd->id == COMMAND_ft_config && argc > 1 && arg_is(&argv[1], "set"));
}

enum acl_verdict acl_check(const struct acl_user *u, const struct command *cmd, uint32_t argc,
			   const struct arg *argv, uint32_t *ret_index)
{
	struct key_ref few[KEYS_ON_STACK], *keys = few;
	int n = command_keys(cmd, argc, argv, few, KEYS_ON_STACK);
	if (n > KEYS_ON_STACK) {
		keys = mem_alloc((size_t)n * sizeof(*keys));
		n = command_keys(cmd, argc, argv, keys, (uint32_t)n);
	}
	const struct line l = { cmd, argc, argv, keys, n > 0 ? n : 0 };
	enum acl_verdict verdict = ask_selectors(u, &l, ret_index);
	if (verdict == ACL_ALLOWED && (cmd->traits & TRAIT_KEY_PATTERNS))
		verdict = ask_about_sort(u, &l);
	if (verdict == ACL_ALLOWED && is_like_config_set(cmd, argc, argv))
		verdict = acl_check(u, &command_table[COMMAND_config_set], argc, argv, ret_index);
	if (keys != few)
		mem_free(keys);
	return verdict;
}

bool acl_user_is_unlimited(const struct acl_user *u)
{
	const struct acl_selector *s = u->selectors;
	return s->allows_all && s->rule_count == 0 && s->keys.is_all && s->channels.is_all;
}
