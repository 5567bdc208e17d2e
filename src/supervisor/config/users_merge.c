/*
 * Each user is merged by itself: an edited line replaces the running user.
 *
 * Two settings change what a line gives although nobody has edited it: requirepass the passwords of
 * the default user, and acl-pubsub-default the channels of any user. An edit that amounts to no
 * more than that changes only that part of the running user, and brings no deleted user back.
 *
 * Invariant: a user that is the same in `base` and `files` stays as it runs, or stays deleted.
 */
#include "config/users_merge.h"

#include <string.h>

#include "bulkhead/command/acl.h"
#include "bulkhead/command/acl_login.h"

#include "config/users.h"
#include "config/users_text.h"

static const struct arg default_name = { (const uint8_t *)"default", 7 };

/* Returns a view of the user's line, which is empty if there is no such user. */
static struct buf line_of(const struct buf *users, const struct arg *name)
{
	const struct users_line line = users_text_find(users, name);

	return (struct buf){ .data = users->data + line.begin, .len = line.end - line.begin };
}

static bool is_same(const struct buf *a, const struct buf *b, const struct arg *name)
{
	const struct buf line_a = line_of(a, name), line_b = line_of(b, name);

	return users_are_equal(&line_a, &line_b);
}

static struct buf copy_user(const struct buf *users, const struct arg *name)
{
	const struct buf line = line_of(users, name);
	struct buf copy = { 0 };

	users_copy(&copy, &line);
	return copy;
}

bool users_differ_only_in_passwords(const struct buf *base, const struct buf *files)
{
	struct buf user = copy_user(base, &default_name);
	const bool is_so =
		!users_copy_passwords(&user, files) && users_have_same_default(&user, files);

	buf_free(&user);
	return is_so;
}

const char *users_merge_passwords(const struct users_merge *m, struct buf *out)
{
	const char *error = users_copy_passwords(out, m->files);
	struct acl_user base, running, files;

	users_parse(m->base, &default_name, &base);
	users_parse(m->running, &default_name, &running);
	users_parse(m->files, &default_name, &files);
	for (uint32_t i = 0; !error && i < files.password_count; i++) {
		char removal[2 * HASH_SHA256_SIZE + 2] = "!";
		const struct arg rule = { (const uint8_t *)removal, sizeof(removal) - 1 };

		acl_write_hash(files.passwords[i], removal + 1);
		if (acl_login_has_hash(&base, files.passwords[i]) && !running.has_nopass &&
		    !acl_login_has_hash(&running, files.passwords[i]))
			error = users_set(out, &default_name, 1, &rule, false);
	}
	acl_user_free(&base);
	acl_user_free(&running);
	acl_user_free(&files);
	return error;
}

/* Returns true if the default user has only fallen back to the overridden requirepass, as it does
 * when its saved line is removed. */
static bool has_overridden_password(const struct users_merge *m)
{
	struct buf user = copy_user(m->base, &default_name);
	const bool is_so = m->overridden_password &&
			   !users_set_password(&user, m->overridden_password) &&
			   users_have_same_default(&user, m->files);

	buf_free(&user);
	return is_so;
}

/* Returns the value of acl-pubsub-default that the user's edit amounts to, as a rule; or NULL. */
static const struct arg *find_channel_rule(const struct users_merge *m, const struct arg *name)
{
	static const struct arg rules[] = { { (const uint8_t *)"allchannels", 11 },
					    { (const uint8_t *)"resetchannels", 13 } };
	struct buf user = copy_user(m->base, name);
	const struct arg *found = NULL;

	for (size_t i = 0; i < sizeof(rules) / sizeof(*rules) && user.len > 0 && !found; i++) {
		if (!users_set(&user, name, 1, &rules[i], false) && is_same(&user, m->files, name))
			found = &rules[i];
	}
	buf_free(&user);
	return found;
}

/* Turns `user`, the running line of a user that was edited in the files, into the merged one. */
static const char *merge_user(const struct users_merge *m, const struct arg *name, struct buf *user,
			      struct buf *warnings)
{
	const struct buf edited = line_of(m->files, name);

	if (acl_compare(name, &default_name) == 0 &&
	    users_differ_only_in_passwords(m->base, m->files))
		return has_overridden_password(m) ? NULL : users_merge_passwords(m, user);
	if (!is_same(m->base, m->running, name) && !is_same(m->files, m->running, name)) {
		const struct arg *rule = find_channel_rule(m, name);

		if (rule)
			return user->len > 0 ? users_set(user, name, 1, rule, false) : NULL;
		if (warnings && warnings->len < USERS_WARNINGS_BYTES_MAX)
			buf_printf(warnings,
				   "user %.*s: the edited line replaces the run-time changes\n",
				   (int)name->len, name->ptr);
	}
	users_copy(user, &edited);
	return NULL;
}

const char *users_merge(const struct users_merge *m, struct buf *out, struct buf *warnings)
{
	struct buf edits = { 0 }, patch = { 0 };
	struct users_entry edit;
	const char *error = NULL;

	users_text_diff(m->base, m->files, &edits);
	for (size_t at = 0; !error && users_text_next(&edits, &at, &edit);) {
		struct buf user = copy_user(m->running, &edit.name);

		error = merge_user(m, &edit.name, &user, warnings);
		if (user.len > 0)
			buf_append(&patch, user.data, user.len);
		else
			users_text_put_deletion(&patch, &edit.name);
		buf_free(&user);
	}
	users_copy(out, m->running);
	users_text_apply(out, &patch);
	buf_free(&edits);
	buf_free(&patch);
	if (!error && (out->len > ACL_TEXT_MAX || users_text_count(out) > ACL_USERS_MAX))
		error = "there are too many users, with those that were added at run time";
	return error;
}
