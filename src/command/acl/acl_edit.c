/* Permissions have four parts: keys, channels, commands and the further selectors. A part that the
 * edit leaves alone stays as it is running. An edited part is that of the line, without what `base`
 * allows and `running` does not.
 *
 * Invariant: a part gains only what `edited` has and `base` lacks. Patterns are compared as text.
 */
#include "bulkhead/command/acl_edit.h"

#include "bulkhead/command/acl_within.h"
#include "acl/acl_local.h"

struct versions {
	const struct acl_user *base, *running, *edited;
};

/* ---- keys and channels ---- */

enum { CHANNEL = ACL_MAY_ALL + 1 }; /* the access that a channel's pattern gives */

static uint32_t access_of(const struct acl_pattern *p)
{
	return p->access ? p->access : CHANNEL;
}

static uint32_t listed_access(const struct acl_patterns *all, const struct acl_pattern *p)
{
	for (uint32_t i = 0; i < all->count; i++) {
		if (strcmp(all->at[i].text, p->text) == 0)
			return access_of(&all->at[i]);
	}
	return 0;
}

static void put_pattern(const struct acl_pattern *p, uint32_t access, struct buf *out)
{
	static const char *const prefixes[] = { [ACL_MAY_READ] = "%R~",
						[ACL_MAY_WRITE] = "%W~",
						[ACL_MAY_ALL] = "~",
						[CHANNEL] = "&" };
	if (access != 0)
		buf_printf(out, " %s%s", prefixes[access], p->text);
}

static void merge_patterns(const struct acl_patterns *base, const struct acl_patterns *running,
			   const struct acl_patterns *edited, struct buf *out)
{
	bool withholds = false;
	for (uint32_t i = 0; i < edited->count; i++) {
		const struct acl_pattern *p = &edited->at[i];
		const uint32_t revoked =
			running->is_all ? 0 : listed_access(base, p) & ~listed_access(running, p);
		put_pattern(p, access_of(p) & ~revoked, out);
		withholds |= (access_of(p) & revoked) != 0;
	}
	/* A command may have replaced a pattern by a narrower one. That stays, unless the edit
	 * removes something, which the other pattern might cover. */
	if (!withholds || !acl_patterns_are_within(base, edited))
		return;
	for (uint32_t i = 0; i < running->count; i++)
		put_pattern(&running->at[i], access_of(&running->at[i]), out);
}

static void describe_keys(const struct acl_user *u, struct buf *out)
{
	acl_describe_keys(u->selectors, out);
}

static bool keys_are_within(const struct acl_user *inner, const struct acl_user *outer)
{
	return acl_patterns_are_within(&inner->selectors->keys, &outer->selectors->keys);
}

static void merge_keys(const struct versions *v, struct buf *out)
{
	if (v->edited->selectors->keys.is_all)
		describe_keys(v->edited, out);
	merge_patterns(&v->base->selectors->keys, &v->running->selectors->keys,
		       &v->edited->selectors->keys, out);
}

static void describe_channels(const struct acl_user *u, struct buf *out)
{
	acl_describe_channels(u->selectors, out);
}

static bool channels_are_within(const struct acl_user *inner, const struct acl_user *outer)
{
	return acl_patterns_are_within(&inner->selectors->channels, &outer->selectors->channels);
}

static void merge_channels(const struct versions *v, struct buf *out)
{
	if (v->edited->selectors->channels.is_all)
		describe_channels(v->edited, out);
	merge_patterns(&v->base->selectors->channels, &v->running->selectors->channels,
		       &v->edited->selectors->channels, out);
}

/* ---- commands ---- */

static void describe_commands(const struct acl_user *u, struct buf *out)
{
	acl_describe_commands(u->selectors, out);
}

static bool commands_are_within(const struct acl_user *inner, const struct acl_user *outer)
{
	return acl_commands_are_within(inner->selectors, outer->selectors);
}

static bool has_command(const struct acl_user *u, unsigned row)
{
	return u->selectors->commands[row / 64] >> row % 64 & 1;
}

static bool keeps_command(const struct versions *v, unsigned row)
{
	return has_command(v->edited, row) &&
	       (has_command(v->running, row) || !has_command(v->base, row));
}

static bool keeps_first_arg(const struct versions *v, const struct acl_rule *r)
{
	return acl_allows_first_arg(v->edited->selectors, r) &&
	       (acl_allows_first_arg(v->running->selectors, r) ||
		!acl_allows_first_arg(v->base->selectors, r));
}

static bool has_first_arg(const struct acl_rule *r)
{
	return r->first_arg && r->command < COMMAND__COUNT;
}

static void apply_rule(struct acl_user *u, bool allows, unsigned row, const char *first_arg)
{
	struct buf rule = { 0 };
	buf_printf(&rule, "%c%s", allows ? '+' : '-', command_table[row].name);
	if (first_arg)
		buf_printf(&rule, "|%s", first_arg);
	(void)acl_rule_apply(u->selectors, rule.data, rule.len); /* a failure only allows less */
	buf_free(&rule);
}

static void add_first_args(const struct versions *v, const struct acl_selector *from,
			   struct acl_user *u)
{
	for (uint32_t i = 0; i < from->rule_count; i++) {
		const struct acl_rule *r = &from->rules[i];
		if (has_first_arg(r) && keeps_first_arg(v, r) &&
		    !acl_allows_first_arg(u->selectors, r))
			apply_rule(u, true, r->command, r->first_arg);
	}
}

/* Writes the rules of `start`, and then those that make the merged commands of them. Returns true
 * if it has taken a command away. */
static bool correct_commands(const struct versions *v, const struct acl_user *start,
			     struct buf *out)
{
	const struct acl_selector *s = start->selectors;
	struct acl_user u;
	describe_commands(start, out);
	acl_user_init(&u, false);
	(void)acl_user_parse(&u, out->data, out->len, false);
	for (uint32_t i = 0; i < s->rule_count; i++) {
		const struct acl_rule *r = &s->rules[i];
		if (has_first_arg(r) && !keeps_first_arg(v, r))
			apply_rule(&u, false, r->command, NULL);
	}
	for (unsigned row = 0; row < COMMAND__COUNT; row++) {
		const struct command *cmd = &command_table[row];
		if (cmd->where != RUN_CONTAINER && !(cmd->flags & CMD_INTERNAL) &&
		    has_command(&u, row) != keeps_command(v, row))
			apply_rule(&u, keeps_command(v, row), row, NULL);
	}
	add_first_args(v, v->running->selectors, &u);
	add_first_args(v, v->edited->selectors, &u);
	buf_clear(out);
	describe_commands(&u, out);
	const bool has_removed = !commands_are_within(start, &u);
	acl_user_free(&u);
	return has_removed;
}

/* Takes the shorter form, so that "-@write" does not become a rule for each command. */
static void merge_commands(const struct versions *v, struct buf *out)
{
	const struct acl_selector *line = v->edited->selectors;
	struct buf of_line = { 0 }, of_running = { 0 };
	const bool withholds = correct_commands(v, v->edited, &of_line);
	(void)correct_commands(v, v->running, &of_running);
	for (uint32_t i = 0; i < line->rule_count; i++) {
		const struct acl_rule *r = &line->rules[i];
		if (r->command >= COMMAND__COUNT && !r->allows) /* one that only Redis has */
			buf_printf(&of_running, " -%s", r->first_arg);
	}
	const bool is_shorter = withholds && of_running.len < of_line.len &&
				(line->allows_all || !v->running->selectors->allows_all);
	const struct buf *best = is_shorter ? &of_running : &of_line;
	buf_append(out, best->data, best->len);
	buf_free(&of_line);
	buf_free(&of_running);
}

/* ---- further selectors ---- */

static void put_selector(const struct acl_selector *s, struct buf *out)
{
	buf_append_str(out, " (");
	acl_describe_selector(s, out);
	buf_append_str(out, ")");
}

static void describe_selectors(const struct acl_user *u, struct buf *out)
{
	for (uint32_t i = 1; i < u->selector_count; i++)
		put_selector(&u->selectors[i], out);
}

static bool has_selector(const struct acl_user *u, struct acl_selector *s)
{
	return acl_user_is_within(&(struct acl_user){ .selectors = s, .selector_count = 1 },
				  &(struct acl_user){ .selectors = u->selectors + 1,
						      .selector_count = u->selector_count - 1 });
}

static bool selectors_are_within(const struct acl_user *inner, const struct acl_user *outer)
{
	for (uint32_t i = 1; i < inner->selector_count; i++) {
		if (!has_selector(outer, &inner->selectors[i]))
			return false;
	}
	return true;
}

static void merge_selectors(const struct versions *v, struct buf *out)
{
	for (uint32_t i = 1; i < v->edited->selector_count; i++) {
		struct acl_selector *s = &v->edited->selectors[i];
		if (has_selector(v->running, s) || !has_selector(v->base, s))
			put_selector(s, out);
	}
}

/* ---- all parts ---- */

static const struct part {
	void (*describe)(const struct acl_user *u, struct buf *out);
	bool (*is_within)(const struct acl_user *inner, const struct acl_user *outer);
	void (*merge)(const struct versions *v, struct buf *out);
} parts[] = {
	{ describe_keys, keys_are_within, merge_keys },
	{ describe_channels, channels_are_within, merge_channels },
	{ describe_commands, commands_are_within, merge_commands },
	{ describe_selectors, selectors_are_within, merge_selectors },
};

enum { PART_COUNT = sizeof(parts) / sizeof(parts[0]) };

static bool have_same_rules(const struct acl_user *a, const struct acl_user *b)
{
	struct buf of_a = { 0 }, of_b = { 0 };
	acl_describe_selectors(a, &of_a);
	acl_describe_selectors(b, &of_b);
	const bool is_same = of_a.len == of_b.len && memcmp(of_a.data, of_b.data, of_a.len) == 0;
	buf_free(&of_a);
	buf_free(&of_b);
	return is_same;
}

void acl_edit_apply(const struct acl_user *base, const struct acl_user *running,
		    const struct acl_user *edited, struct acl_user *ret)
{
	const bool is_unchanged = have_same_rules(base, running);
	acl_user_init(ret, false);
	for (const struct part *p = parts; p < parts + PART_COUNT; p++) {
		struct buf rules = { 0 };
		if (is_unchanged)
			p->describe(edited, &rules);
		else if (p->is_within(base, edited) && p->is_within(edited, base))
			p->describe(running, &rules); /* another order of rules is no edit */
		else
			p->merge(&(struct versions){ base, running, edited }, &rules);
		/* The only error is a pattern after "%R~* %W~*", which adds nothing. */
		if (rules.len > 0)
			(void)acl_user_parse(ret, rules.data, rules.len, false);
		buf_free(&rules);
	}
}

bool acl_edit_drops_grant(const struct acl_user *base, const struct acl_user *running,
			  const struct acl_user *result)
{
	for (const struct part *p = parts; p < parts + PART_COUNT; p++) {
		if (!p->is_within(running, base) && !p->is_within(running, result))
			return true;
	}
	return false;
}
