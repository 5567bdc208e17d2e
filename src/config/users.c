#include "users-local.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/lines.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/password_note.h"
#include "bulkhead/command/acl.h"

#define USER "user "
#define TOO_LONG "the user's rules are too large"
#define TOO_MANY "there are too many users"
#define NOT_DONE \
	"WARNING: ACL errors detected, no change to the previously active ACL rules was performed"

enum { USER_LEN = sizeof(USER) - 1, ERRORS_MAX = 4096, RULE_SHOWN_MAX = 64 };

const struct arg users_default_name = { (const uint8_t *)"default", 7 };

bool users_is_default(const struct arg *name)
{
	return acl_compare(name, &users_default_name) == 0;
}

/* ---- one user in the text ----------------------------------------------------------------- */

/* Into an empty buffer. NULL, or why there can be no such line: every proxy must be able to read
 * it.
 */
static const char *put_line(struct buf *out, const struct arg *name, const struct acl_user *u)
{
	size_t rules;
	struct acl_user again;
	const char *why;

	buf_append(out, USER, USER_LEN);
	buf_append(out, name->ptr, name->len);
	buf_append(out, " ", 1);
	rules = out->len;
	acl_user_describe(u, out);
	if (out->len >= ACL_USER_BYTES_MAX)
		return TOO_LONG;
	acl_user_init(&again, false);
	why = acl_user_parse(&again, out->data + rules, out->len - rules, false);
	acl_user_free(&again);
	buf_append(out, "\n", 1);
	return why;
}

static bool is_name(const struct arg *name)
{
	return name->len > 0 && name->len <= ACL_NAME_MAX && acl_is_word(name->ptr, name->len);
}

/* The user's line as of the edit. Points into its texts; empty if there is no such user. */
static struct buf present_line(const struct users_edit *edit, const struct arg *name)
{
	const struct buf *text = &edit->patch;
	struct users_line line = users_text_find(text, name);

	if (!line.is_there) {
		text = edit->users;
		line = users_text_find(text, name);
	}
	if (!line.is_there || users_text_is_deletion(text, &line))
		return (struct buf){ 0 };
	return (struct buf){ .data = text->data + line.begin, .len = line.end - line.begin };
}

static void put_in_patch(struct users_edit *edit, const struct arg *name, const struct buf *line)
{
	const struct users_line place = users_text_find(&edit->patch, name);

	users_text_replace(&edit->patch, &place, line);
}

static bool has_room(struct users_edit *edit, size_t old_len, size_t new_len)
{
	if (old_len == 0 && edit->count == 0)
		edit->count = (int64_t)users_text_count(edit->users);
	return (int64_t)(edit->users->len + new_len - old_len) + edit->added_bytes <=
		       ACL_TEXT_MAX &&
	       (old_len > 0 || edit->count + edit->added_users < ACL_USERS_MAX);
}

static const char *put_user(struct users_edit *edit, const struct arg *name,
			    const struct acl_user *u)
{
	const struct buf old = present_line(edit, name);
	struct buf line = { 0 };
	const char *why = put_line(&line, name, u);

	if (!why && !has_room(edit, old.len, line.len))
		why = TOO_MANY;
	if (!why && !users_are_equal(&line, &old)) {
		edit->added_users += old.len == 0;
		edit->added_bytes += (int64_t)line.len - (int64_t)old.len;
		put_in_patch(edit, name, &line);
	}
	buf_free(&line);
	return why;
}

const char *users_edit_replace(struct users_edit *edit, const struct arg *name,
			       const struct arg *rules)
{
	struct acl_user u;

	if (!is_name(name) || memchr(rules->ptr, '\n', rules->len) ||
	    memchr(rules->ptr, '\0', rules->len))
		return "the user's name or rules have invalid characters";
	acl_user_init(&u, false);
	const char *why = acl_user_parse(&u, (const char *)rules->ptr, rules->len, false);

	if (!why)
		why = put_user(edit, name, &u);
	acl_user_free(&u);
	return why;
}

const char *users_edit_set(struct users_edit *edit, const struct arg *name, uint32_t n,
			   const struct arg *rules, bool opens_channels)
{
	const struct buf old = present_line(edit, name);
	const size_t head = USER_LEN + (size_t)name->len + 1;
	struct acl_user u;
	const char *why = NULL;

	if (!is_name(name))
		return "Usernames can't contain spaces or null characters";
	acl_user_init(&u, old.len == 0 && opens_channels);
	if (old.len > 0)
		why = acl_user_parse(&u, old.data + head, old.len - head - 1, false);
	if (!why)
		why = acl_user_apply(&u, n, rules, opens_channels, NULL);
	if (!why)
		why = put_user(edit, name, &u);
	acl_user_free(&u);
	return why;
}

const char *users_edit_set_password(struct users_edit *edit, const char *requirepass)
{
	char password[SETTINGS_VALUE_MAX + 1];
	int len = snprintf(password, sizeof(password), ">%s", requirepass);
	struct arg rules[2] = { { (const uint8_t *)"resetpass", 9 },
				{ (const uint8_t *)password, (uint32_t)len } };
	const char *why;

	if (!requirepass[0])
		rules[1] = (struct arg){ (const uint8_t *)"nopass", 6 };
	why = users_edit_set(edit, &users_default_name, 2, rules, false);
	explicit_bzero(password, sizeof(password));
	return why;
}

bool users_edit_delete(struct users_edit *edit, const struct arg *name)
{
	const struct buf old = present_line(edit, name);
	struct buf line = { 0 };

	if (old.len == 0 || users_is_default(name))
		return false;
	edit->added_users--;
	edit->added_bytes -= (int64_t)old.len;
	users_text_put_deletion(&line, name);
	put_in_patch(edit, name, &line);
	buf_free(&line);
	return true;
}

static const char *apply_edit(struct buf *users, struct users_edit *edit, const char *why)
{
	users_text_apply(users, &edit->patch);
	buf_free(&edit->patch);
	return why;
}

const char *users_set(struct buf *users, const struct arg *name, uint32_t n,
		      const struct arg *rules)
{
	struct users_edit edit = { .users = users };

	return apply_edit(users, &edit, users_edit_set(&edit, name, n, rules, false));
}

const char *users_set_password(struct buf *users, const char *requirepass)
{
	struct users_edit edit = { .users = users };

	return apply_edit(users, &edit, users_edit_set_password(&edit, requirepass));
}

void users_copy(struct buf *to, const struct buf *from)
{
	buf_clear(to);
	buf_append(to, from->data, from->len);
}

bool users_are_equal(const struct buf *a, const struct buf *b)
{
	return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

/* Points into `users`. */
static struct buf line_of(const struct buf *users, const struct arg *name)
{
	const struct users_line p = users_text_find(users, name);

	return (struct buf){ .data = users->data + p.begin, .len = p.end - p.begin };
}

bool users_have_same(const struct buf *a, const struct buf *b, const struct arg *name)
{
	const struct buf line_a = line_of(a, name), line_b = line_of(b, name);

	return users_are_equal(&line_a, &line_b);
}

const char *users_copy_default(struct buf *users, const struct buf *from)
{
	const struct buf line = line_of(from, &users_default_name);
	const struct users_line p = users_text_find(users, &users_default_name);

	if (users->len - (p.end - p.begin) + line.len > ACL_TEXT_MAX)
		return TOO_MANY;
	users_text_replace(users, &p, &line);
	return NULL;
}

bool users_parse(const struct buf *users, const struct arg *name, struct acl_user *ret)
{
	const struct users_line p = users_text_find(users, name);

	acl_user_init(ret, false);
	if (p.is_there && acl_user_parse(ret, users->data + p.rules, p.end - p.rules - 1, false)) {
		acl_user_free(ret);
		acl_user_init(ret, false);
		return false;
	}
	return p.is_there;
}

bool users_require_auth(const struct buf *users)
{
	struct acl_user u;

	users_parse(users, &users_default_name, &u);
	const bool is_open = u.is_on && u.has_nopass;

	acl_user_free(&u);
	return !is_open;
}

/* ---- files ---------------------------------------------------------------------------------- */

struct entry {
	struct arg name;
	struct buf line;
	int number; /* of its line in the file */
};

struct load {
	const char *source;
	char included[PATH_MAX];
	bool opens_channels;
	struct entry *at;
	size_t count, capacity;
	struct buf *errors;
};

static void blame(struct load *l, int number, const char *why)
{
	if (l->errors->len < ERRORS_MAX)
		buf_printf(l->errors, "%s:%d: %s. ", l->source, number, why);
}

/* Returns the number of words in `words`, which has room for len / 2 + 1. */
static uint32_t split(const char *line, size_t len, struct arg *words)
{
	uint32_t n = 0;

	for (size_t at = 0, begin = 0; at <= len; at++) {
		if (at < len && line[at] != ' ' && line[at] != '\t')
			continue;
		if (at > begin)
			words[n++] = (struct arg){ (const uint8_t *)line + begin,
						   (uint32_t)(at - begin) };
		begin = at + 1;
	}
	return n;
}

const char *users_copy_passwords(struct buf *users, const struct buf *from)
{
	const struct buf line = line_of(from, &users_default_name);
	struct arg *words = mem_alloc((line.len / 2 + 1) * sizeof(*words));
	const uint32_t n = split(line.data, line.len - 1, words);
	const struct arg nopass = { (const uint8_t *)"nopass", 6 };
	uint32_t kept = 0;

	words[kept++] = (struct arg){ (const uint8_t *)"resetpass", 9 };
	for (uint32_t i = 2; i < n; i++) {
		if (words[i].ptr[0] == '#' || acl_compare(&words[i], &nopass) == 0)
			words[kept++] = words[i];
	}
	const char *why = users_set(users, &users_default_name, kept, words);

	mem_free(words);
	return why;
}

/* A mistyped password is an invalid rule too, so only rules about permissions are quoted. */
static void blame_rule(struct load *l, int number, const char *why, uint32_t index,
		       const struct arg *rule)
{
	const char *text = (const char *)rule->ptr;
	const bool is_database = (rule->len > 3 && strncasecmp(text, "db=", 3) == 0) ||
				 (rule->len == 8 && strncasecmp(text, "resetdbs", 8) == 0);
	char message[SETTINGS_REASON_MAX];

	if (is_database)
		why = "Permissions per database are not supported; use key patterns";
	if (is_database || memchr("+-~%&(", text[0], 6))
		snprintf(message, sizeof(message), "%s (rule %u, '%.*s')", why, index + 1,
			 rule->len < RULE_SHOWN_MAX ? (int)rule->len : RULE_SHOWN_MAX, text);
	else if (text[0] == '#' && rule->len < RULE_SHOWN_MAX / 2)
		snprintf(message, sizeof(message),
			 "%s (rule %u; a comment must be on its own line)", why, index + 1);
	else
		snprintf(message, sizeof(message), "%s (rule %u)", why, index + 1);
	blame(l, number, message);
}

/* Applies one rule or selector at a time, to know which one is invalid. */
static bool apply_rules(struct load *l, int number, struct acl_user *u, uint32_t n,
			const struct arg *rules)
{
	for (uint32_t first = 0, last; first < n; first = last + 1) {
		const char *why;

		last = first;
		while (rules[first].ptr[0] == '(' && last + 1 < n &&
		       rules[last].ptr[rules[last].len - 1] != ')')
			last++;
		why = acl_user_apply(u, last + 1 - first, rules + first, l->opens_channels, NULL);
		if (why) {
			blame_rule(l, number, why, first, &rules[first]);
			return false;
		}
	}
	return true;
}

static bool has_no_break_space(const struct arg *word)
{
	return memmem(word->ptr, word->len, LINES_NO_BREAK_SPACE, 2) != NULL;
}

/* "user NAME RULES" */
static void take_words(struct load *l, int number, uint32_t n, const struct arg *words)
{
	struct acl_user u;
	struct entry e = { .number = number };
	const char *why;

	if (has_no_break_space(&words[0]) || (n == 2 && has_no_break_space(&words[1]))) {
		blame(l, number,
		      "rules are separated by no-break spaces (U+00A0); use plain spaces");
		return;
	}
	if (n < 2 || words[0].len != USER_LEN - 1 ||
	    strncasecmp((const char *)words[0].ptr, USER, USER_LEN - 1) != 0 ||
	    !is_name(&words[1])) {
		blame(l, number, "should start with user keyword followed by the username");
		return;
	}
	e.name = words[1];
	acl_user_init(&u, l->opens_channels);
	if (!apply_rules(l, number, &u, n - 2, words + 2)) {
		acl_user_free(&u);
		return;
	}
	why = l->count == ACL_USERS_MAX ? TOO_MANY : put_line(&e.line, &e.name, &u);
	acl_user_free(&u);
	if (why) {
		blame(l, number, why);
		buf_free(&e.line);
		return;
	}
	MEM_MAKE_ROOM(l->at, l->count, l->capacity, 1);
	l->at[l->count++] = e;
}

static void take_line(struct load *l, int number, const struct text_line *line)
{
	struct arg *words = mem_alloc((line->len / 2 + 1) * sizeof(*words));
	const uint32_t n = split(line->start, line->len, words);

	if (n > 0 && words[0].ptr[0] != '#')
		take_words(l, number, n, words);
	mem_free(words);
}

/* Returns the number of the next line, and notes its file. See settings_parse_file(). */
static int take_origin(struct load *l, const struct text_line *line)
{
	char *path;
	const long number = strtol(line->start + strlen(SETTINGS_ORIGIN_MARK), &path, 10);

	path++;
	snprintf(l->included, sizeof(l->included), "%.*s", (int)(line->start + line->len - path),
		 path);
	l->source = l->included;
	return (int)number;
}

static void take_lines(struct load *l, const struct buf *text, bool is_acl_file)
{
	const char *at = text->data;
	struct text_line line;

	for (int number = 1; lines_next(&at, text->data + text->len, &line); number++) {
		if (password_note_value(&line))
			continue;
		if (!is_acl_file && line.len > 0 && line.start[0] == SETTINGS_ORIGIN_MARK[0])
			number = take_origin(l, &line) - 1;
		else
			take_line(l, number, &line);
	}
}

static int by_name(const void *a, const void *b)
{
	const struct entry *x = a, *y = b;
	int order = acl_compare(&x->name, &y->name);

	return order != 0 ? order : x->number - y->number;
}

static void put_all(struct load *l, struct buf *out)
{
	if (l->count > 0)
		qsort(l->at, l->count, sizeof(*l->at), by_name);
	for (size_t i = 0; i < l->count; i++) {
		const struct entry *e = &l->at[i];

		if (i > 0 && acl_compare(&e->name, &l->at[i - 1].name) == 0 &&
		    l->errors->len < ERRORS_MAX)
			buf_printf(l->errors, "WARNING: Duplicate user '%.*s' found on line %d. ",
				   (int)e->name.len, (const char *)e->name.ptr, e->number);
		buf_append(out, e->line.data, e->line.len);
	}
	if (out->len > ACL_TEXT_MAX)
		buf_printf(l->errors, "%s: %s. ", l->source, TOO_MANY);
}

/* Adds the default user with all permissions, unless it is defined. */
static const char *add_default(struct buf *users, const char *requirepass)
{
	const struct arg rules[] = { arg_of_text("on"), arg_of_text("~*"), arg_of_text("&*"),
				     arg_of_text("+@all") };

	if (users_text_find(users, &users_default_name).is_there)
		return NULL;
	const char *why = users_set(users, &users_default_name, 4, rules);

	return why ? why : users_set_password(users, requirepass);
}

bool users_default_is_implied(const struct buf *users, const char *requirepass)
{
	struct buf implied = { 0 };
	const bool is_same = !add_default(&implied, requirepass) &&
			     users_have_same(&implied, users, &users_default_name);

	buf_free(&implied);
	return is_same;
}

static bool read_acl_file(const char *file, const char *dir, struct buf *text, struct buf *errors)
{
	char path[PATH_MAX];
	bool is_relative = dir && file[0] != '/';
	const char *cause;

	snprintf(path, sizeof(path), "%s%s%s", is_relative ? dir : "", is_relative ? "/" : "",
		 file);
	cause = lines_read_file(path, ACL_TEXT_MAX, text);
	if (cause)
		buf_printf(errors, "Error loading ACLs, opening file '%s': %s", file, cause);
	return !cause;
}

bool users_load(struct settings *s, const char *source, const struct buf *lines, const char *dir,
		struct buf *out, struct buf *errors)
{
	struct load l = { .source = s->aclfile[0] ? s->aclfile : source,
			  .opens_channels = s->acl_pubsub_default == ACL_PUBSUB_ALLCHANNELS,
			  .errors = errors };
	struct buf text = { 0 };

	take_lines(&l, lines, false);
	if (s->aclfile[0] && (l.count > 0 || errors->len > 0)) {
		buf_clear(errors);
		buf_append_str(errors, "users are defined in the configuration file and in an ACL "
				       "file (aclfile): use one of the two");
	} else if (!s->aclfile[0] || read_acl_file(s->aclfile, dir, &text, errors)) {
		take_lines(&l, &text, true);
		put_all(&l, out);
		if (errors->len > 0)
			buf_append_str(errors, NOT_DONE);
	}
	for (size_t i = 0; i < l.count; i++)
		buf_free(&l.at[i].line);
	mem_free(l.at);
	if (errors->len == 0) {
		const char *why = add_default(out, s->requirepass);

		if (!why)
			why = password_follow(out, s->aclfile[0] ? &text : lines, s);
		if (why)
			buf_append_str(errors, why);
	}
	buf_wipe(&text);
	return errors->len == 0;
}
