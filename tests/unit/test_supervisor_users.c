/* The users as the supervisor keeps them: changes, and what files say. */
#include "../../src/config/users-local.h"

#include <string.h>

#include "bulkhead/command/acl.h"
#include "test_base.h"

static struct settings settings;
static struct buf users, errors;

static struct arg word(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static const char *terminated(struct buf *b)
{
	buf_append(b, "", 1);
	b->len--;
	return b->data;
}

/* What a configuration file with these lines gives. */
static bool load(const char *lines)
{
	const struct buf given = { .data = (char *)(uintptr_t)lines, .len = strlen(lines) };

	buf_clear(&users);
	buf_clear(&errors);
	return users_load(&settings, "f", &given, NULL, &users, &errors);
}

START_TEST(test_default_user)
{
	settings_init_defaults(&settings);
	ck_assert(load(""));
	ck_assert_str_eq(terminated(&users),
			 "user default on nopass sanitize-payload ~* &* +@all\n");
	snprintf(settings.requirepass, sizeof(settings.requirepass), "abc");
	ck_assert(load(""));
	ck_assert_str_eq(terminated(&users),
			 "user default on sanitize-payload "
			 "#ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad ~* &* "
			 "+@all\n");
	ck_assert(load("user default off"));
	ck_assert_str_eq(terminated(&users),
			 "user default off sanitize-payload resetchannels -@all\n");
}
END_TEST

START_TEST(test_files)
{
	settings_init_defaults(&settings);
	ck_assert(load("\nuser z on\r\n\n   \nuser a +get\n"));
	ck_assert_str_eq(terminated(&users),
			 "user a off sanitize-payload resetchannels -@all +get\n"
			 "user default on nopass sanitize-payload ~* &* +@all\n"
			 "user z on sanitize-payload resetchannels -@all\n");
	ck_assert(!load("user a on\nnonsense\nuser b nonsense\nuser a off"));
	ck_assert_str_eq(
		terminated(&errors),
		"f:2: should start with user keyword followed by the username. "
		"f:3: Syntax error (rule 1). WARNING: Duplicate user 'a' found on line 4. "
		"WARNING: ACL errors detected, no change to the previously active ACL rules was "
		"performed");
}
END_TEST

static unsigned delete_each(uint32_t n, const struct arg *names)
{
	struct users_edit edit = { .users = &users };
	unsigned deleted = 0;

	for (uint32_t i = 0; i < n; i++)
		deleted += users_edit_delete(&edit, &names[i]);
	users_text_apply(&users, &edit.patch);
	buf_free(&edit.patch);
	return deleted;
}

/* Each of five users is absent or has one of two lines, as the digits of `state` say. */
static void put_state(unsigned state, struct buf *text)
{
	static const char *const names[] = { "a", "aa", "b", "user", "z" };

	buf_clear(text);
	for (unsigned i = 0; i < 5; i++, state /= 3) {
		if (state % 3 != 0)
			buf_printf(text, "user %s %s\n", names[i],
				   state % 3 == 1 ? "on" : "off +get");
	}
}

START_TEST(test_patches)
{
	enum { STATES = 3 * 3 * 3 * 3 * 3 };
	struct buf from = { 0 }, to = { 0 }, patch = { 0 };

	for (unsigned pair = 0; pair < STATES * STATES; pair++) {
		size_t changed = 0;

		for (unsigned a = pair % STATES, b = pair / STATES; a + b > 0; a /= 3, b /= 3)
			changed += a % 3 != b % 3;
		put_state(pair % STATES, &from);
		put_state(pair / STATES, &to);
		buf_clear(&patch);
		users_text_diff(&from, &to, &patch);
		users_text_apply(&from, &patch);
		if (users_text_count(&patch) != changed ||
		    strcmp(terminated(&from), terminated(&to)) != 0)
			ck_abort_msg("states %u and %u", pair % STATES, pair / STATES);
	}
	buf_free(&from);
	buf_free(&to);
	buf_free(&patch);
}
END_TEST

START_TEST(test_changes)
{
	const struct arg names[] = { word("b"), word("nobody"), word("bb") };
	const struct arg rules[] = { word("on"), word("+get") }, wrong = word("nonsense");

	settings_init_defaults(&settings);
	ck_assert(load(""));
	for (size_t i = 0; i < 3; i += 2)
		ck_assert_ptr_null(users_set(&users, &names[i], 2, rules));
	ck_assert_str_eq(terminated(&users),
			 "user b on sanitize-payload resetchannels -@all +get\n"
			 "user bb on sanitize-payload resetchannels -@all +get\n"
			 "user default on nopass sanitize-payload ~* &* +@all\n");
	ck_assert_ptr_nonnull(users_set(&users, &names[0], 1, &wrong));
	ck_assert_uint_eq(delete_each(3, names), 2);
	ck_assert_str_eq(terminated(&users),
			 "user default on nopass sanitize-payload ~* &* +@all\n");
	/* A proxy that means harm could ask for these. */
	const struct arg odd[] = { word("default"), word("a b"), word("a\nuser"), word("") };
	ck_assert_uint_eq(delete_each(1, odd), 0);
	for (size_t i = 1; i < 4; i++)
		ck_assert_ptr_nonnull(users_set(&users, &odd[i], 2, rules));
	ck_assert_ptr_null(users_set_password(&users, ""));
	ck_assert_str_eq(terminated(&users),
			 "user default on nopass sanitize-payload ~* &* +@all\n");
}
END_TEST

/* Neither one user nor all of them take more memory than they may. */
START_TEST(test_limits)
{
	const struct arg big = word("big");
	const char *why = NULL;

	settings_init_defaults(&settings);
	ck_assert(load(""));
	for (int i = 0; i < 2000 && !why; i++) {
		char pattern[1024];

		snprintf(pattern, sizeof(pattern), "~%01000d", i);
		const struct arg rule = word(pattern);
		why = users_set(&users, &big, 1, &rule);
	}
	ck_assert_ptr_nonnull(why);
	ck_assert_uint_lt(users.len, ACL_USER_BYTES_MAX + 100);
}
END_TEST

/* A user can be changed when all of them take nearly as much memory as they may. */
START_TEST(test_change_near_the_limit)
{
	enum { PATTERN = 32000, LINES = ACL_TEXT_MAX / (PATTERN + 50) };
	const struct arg name = word("u100"), rule = word("resetkeys");
	struct buf lines = { 0 };

	for (int i = 0; i < LINES; i++)
		buf_printf(&lines, "user u%d ~%0*d\n", i, PATTERN, 0);
	buf_append(&lines, "", 1);
	settings_init_defaults(&settings);
	ck_assert(load(lines.data));
	ck_assert_uint_gt(users.len, ACL_TEXT_MAX - PATTERN);
	size_t before = users.len;
	ck_assert_ptr_null(users_set(&users, &name, 1, &rule));
	ck_assert_uint_lt(users.len, before - PATTERN);
	buf_free(&lines);
}
END_TEST

/* The default user is one of them, said or not: without it no proxy can start. */
START_TEST(test_too_many_for_the_default_user)
{
	struct buf lines = { 0 };

	for (int i = 0; i < ACL_USERS_MAX; i++)
		buf_printf(&lines, "user u%d\n", i);
	buf_append(&lines, "", 1);
	settings_init_defaults(&settings);
	ck_assert(!load(lines.data));
	ck_assert_str_eq(terminated(&errors), "there are too many users");
	buf_free(&lines);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_default_user),
		TEST(test_files),
		TEST(test_patches),
		TEST(test_changes),
		TEST(test_limits),
		TEST(test_change_near_the_limit),
		TEST(test_too_many_for_the_default_user),
	};
	return RUN_TESTS("supervisor_users", tests);
}
