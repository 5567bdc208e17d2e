/* config_resolve() under random sequences of commands, edits, reloads and starts, beside a model in
 * which the latest statement wins. BULKHEAD_SEED selects other sequences. */
#include "../../src/config/config-local.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/command/acl_edit.h"
#include "bulkhead/command/acl_within.h"
#include "test_base.h"

enum { USERS = 3, PASSWORDS = 4, PARTS = 4, RIGHTS = 4, ROUNDS = 160, STEPS = 60 };

static const char *const names[USERS] = { "default", "app", "job" };
static const char *const rights[PARTS][RIGHTS] = {
	{ "+get", "+@hash", "+select|1", "+select|2" },
	{ "%R~a", "%W~a", "~b", "~c" },
	{ "&a", "&b", "&c", "&d" },
	{ "(+ping ~w)", "(+ping ~x)", "(+ping &y)", "(+echo ~z)" },
};

struct user {
	bool exists, is_on;
	unsigned passwords, rights[PARTS]; /* sets */
};

struct state {
	int number[2];
	struct user user[USERS];
};

static struct rng rng;
static struct settings defaults;
static struct state base, running, files;
static struct buf history;
static unsigned removed[USERS]; /* passwords that `history` has as removed */

static unsigned pick(unsigned n)
{
	return (unsigned)rng_below(&rng, n);
}

static struct arg word(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static struct buf text_of(const struct state *s)
{
	struct users_edit edit = { .users = &(struct buf){ 0 } };

	for (unsigned i = 0; i < USERS; i++) {
		const struct user *u = &s->user[i];
		const struct arg name = word(names[i]);
		char text[256], *at = text + sprintf(text, u->is_on ? "on" : "off");

		for (unsigned k = 0; k < PASSWORDS; k++)
			at += u->passwords >> k & 1 ? sprintf(at, " >%u", k) : 0;
		for (unsigned p = 0; p < PARTS; p++) {
			for (unsigned k = 0; k < RIGHTS; k++)
				at += u->rights[p] >> k & 1 ? sprintf(at, " %s", rights[p][k]) : 0;
		}
		const struct arg rules = word(text);

		if (u->exists && users_edit_replace(&edit, &name, &rules))
			ck_abort();
	}
	return edit.patch;
}

static bool is_within(const char *rules, const struct acl_user *outer)
{
	struct acl_user inner;

	acl_user_init(&inner, false);
	ck_assert(!acl_user_parse(&inner, rules, strlen(rules), false));
	const bool is_allowed = acl_user_is_within(&inner, outer);

	acl_user_free(&inner);
	return is_allowed;
}

static struct user user_in(const struct buf *text, unsigned i)
{
	const struct arg name = word(names[i]);
	struct acl_user parsed;
	struct user u = { .exists = users_parse(text, &name, &parsed) };

	u.is_on = parsed.is_on;
	for (unsigned k = 0; k < PASSWORDS; k++) {
		const struct arg password = { (const uint8_t *)&"0123"[k], 1 };

		u.passwords |= (unsigned)acl_user_has_password(&parsed, &password) << k;
	}
	for (unsigned p = 0; p < PARTS; p++) {
		for (unsigned k = 0; k < RIGHTS; k++)
			u.rights[p] |= (unsigned)is_within(rights[p][k], &parsed) << k;
	}
	acl_user_free(&parsed);
	return u;
}

static bool is_same(struct user a, struct user b)
{
	return a.exists == b.exists && a.is_on == b.is_on && a.passwords == b.passwords &&
	       memcmp(a.rights, b.rights, sizeof(a.rights)) == 0;
}

static struct user new_user(void)
{
	struct user u = { true, true, pick(1 << PASSWORDS), { 0 } };

	for (unsigned p = 0; p < PARTS; p++)
		u.rights[p] = pick(1 << RIGHTS);
	return u;
}

static void change(struct state *s, unsigned i)
{
	struct user *u = &s->user[i];
	const unsigned what = pick(12);

	if (what == 0)
		s->number[pick(2)] = 1 + (int)pick(3);
	else if (!u->exists)
		*u = new_user();
	else if (what == 1 && i > 0)
		*u = (struct user){ 0 };
	else if (what == 2)
		u->is_on = !u->is_on;
	else if (what > 4)
		u->rights[pick(PARTS)] ^= pick(1 << RIGHTS);
	else
		u->passwords = (what == 4 ? u->passwords : 0) ^ 1u << pick(PASSWORDS);
}

static void run_command(unsigned i)
{
	const struct user old = running.user[i];
	struct buf from = text_of(&running), patch = { 0 };
	struct acl_user before, after;
	struct users_entry line;

	change(&running, i);
	removed[i] |= old.passwords & ~running.user[i].passwords;
	struct buf to = text_of(&running);

	users_text_diff(&from, &to, &patch);
	if (users_text_next(&patch, &(size_t){ 0 }, &line)) {
		users_parse(&from, &line.name, &before);
		users_parse(&to, &line.name, &after);
		resolve_user_note_change(&line, &before, &after, &history);
		acl_user_free(&before);
		acl_user_free(&after);
	}
	buf_free(&from);
	buf_free(&to);
	buf_free(&patch);
}

/* The sets are one part of the permissions: in the base, running, in the files, and resolved. */
static const char *judge_part(unsigned b, unsigned r, unsigned f, unsigned u, bool is_warned)
{
	const unsigned added = f & ~b, taken = b & ~f;

	if (b == f)
		return u == r ? NULL : "an unedited part stays";
	if (u & ~r & ~added)
		return "an edit gives only what it adds";
	if (r & f & ~u)
		return "what both allow stays";
	if (!is_warned && ((added & ~u) || (taken && (u & ~f))))
		return "a dropped edit is named";
	if (!(added & ~r) && (u & taken))
		return "fewer permissions apply";
	return NULL;
}

/* Returns the property that the resolved user violates, or NULL. */
static const char *judge(unsigned i, struct user u, bool is_replicated, bool is_warned)
{
	const struct user b = base.user[i], r = running.user[i], f = files.user[i];
	const unsigned retired = (b.passwords | (is_replicated ? removed[i] : 0)) & ~r.passwords;
	const unsigned added = f.passwords & ~b.passwords, new = added & ~r.passwords & ~retired;

	if (is_same(b, f))
		return is_same(u, r) ? NULL : "an unedited user stays";
	if (!f.exists)
		return u.exists ? "a deletion applies" : NULL;
	if (!is_replicated && is_same(b, r) && !is_same(u, f))
		return "without commands, the files apply";
	if (u.passwords & (retired | ~(r.passwords | f.passwords)))
		return "no retired password returns";
	if ((u.passwords & new) != new)
		return "a new password works";
	if ((u.passwords & b.passwords & ~f.passwords) && !((added & retired) && is_warned))
		return "a removed password ends, unless its replacement is declined";
	if (u.is_on && b.is_on && !f.is_on)
		return "disabling applies";
	if (u.is_on && !r.is_on && b.is_on && (r.exists || new == 0))
		return "a disabled user stays so, and a deleted one without a new password";
	if (!is_warned && (added & ~u.passwords))
		return "a dropped password is named";
	for (unsigned p = 0; p < PARTS; p++) {
		const unsigned ur = u.rights[p], fr = f.rights[p];
		const char *violated = NULL;

		if (b.exists && r.exists)
			violated = judge_part(b.rights[p], r.rights[p], fr, ur, is_warned);
		else if (!is_warned && fr != b.rights[p] && ur != fr)
			violated = "a new user has the permissions of its line";
		if (violated)
			return violated;
	}
	return NULL;
}

static void clear_history(void)
{
	buf_free(&history);
	memset(removed, 0, sizeof(removed));
}

static void read_files(enum config_event event, bool is_replicated)
{
	static struct settings s[3];
	static struct config_outcome out;
	const struct state *const states[] = { &base, &running, &files };
	struct buf users[3];

	for (unsigned i = 0; i < 3; i++) {
		s[i] = defaults;
		s[i].hz = states[i]->number[0];
		s[i].maxclients = states[i]->number[1];
		users[i] = text_of(states[i]);
	}
	const struct config_inputs in = { event,
					  { &s[0], &users[0] },
					  { &s[1], &users[1] },
					  { &s[2], &users[2] },
					  is_replicated ? &history : NULL,
					  NULL };

	ck_assert_msg(config_resolve(&in, &out), "%s", out.error);
	for (unsigned i = 0; i < 2; i++)
		running.number[i] = (files.number[i] != base.number[i] ? files : running).number[i];
	ck_assert(out.settings.hz == running.number[0] &&
		  out.settings.maxclients == running.number[1]);
	users_text_apply(&users[1], &out.patch);
	buf_append(&out.warnings, "", 1);
	for (unsigned i = 0; i < USERS; i++) {
		char warning[64];

		snprintf(warning, sizeof(warning), "user %s: the edit is not", names[i]);
		const struct user u = user_in(&users[1], i);
		const bool is_warned = strstr(out.warnings.data, warning);
		const char *violated = judge(i, u, is_replicated, is_warned);

		ck_assert_msg(!violated, "%s: %s", names[i], violated);
		const struct user_edit edit = { .name = word(names[i]),
						.base = &users[0],
						.running = &users[1],
						.files = &users[2] };

		ck_assert_msg(is_warned || resolve_user_gap(&edit) == GAP_NONE,
			      "%s: health names no edit that is in force", names[i]);
		running.user[i] = u;
	}
	base = files;
	if (!users_are_equal(&users[0], &users[2]))
		clear_history();
	config_outcome_fini(&out);
	for (unsigned i = 0; i < 3; i++)
		buf_free(&users[i]);
}

START_TEST(test_random_sequences)
{
	const char *seed = getenv("BULKHEAD_SEED");

	fprintf(stderr, "BULKHEAD_SEED=%s\n", seed ? seed : "1");
	rng_seed(&rng, seed ? strtoull(seed, NULL, 10) : 1);
	settings_init_defaults(&defaults);
	for (unsigned round = 0; round < ROUNDS; round++) {
		base = running = files = (struct state){ { 1, 1 }, { { true, true, 1, { 1 } } } };
		for (unsigned step = 0; step < STEPS; step++) {
			const unsigned what = pick(5);

			if (what < 2)
				run_command(pick(USERS));
			else if (what < 4)
				change(&files, pick(USERS));
			else
				read_files(pick(2) ? CONFIG_START : CONFIG_RELOAD, round % 2);
		}
		clear_history();
	}
}
END_TEST

START_TEST(test_edits_of_permissions)
{
	/* The base, the running user, the edited line, and the result. */
	static const char *const cases[][4] = {
		{ "+@all", "+@all -@write", "+@all -keys", "resetchannels +@all -@write -keys" },
		{ "+@all", "+get", "+@all -keys -ts.add", "resetchannels -@all +get -ts.add" },
		{ "+get +set", "+get", "+@all", "resetchannels +@all -set" },
		{ "+select", "+select|1", "+select +echo", "resetchannels -@all +select|1 +echo" },
		{ "+config", "+config|get", "+config +echo",
		  "resetchannels -@all +config|get +echo" },
		{ "~* &*", "~a &b", "~* &* +echo", "~a resetchannels &b -@all +echo" },
		{ "~a &a", "", "~* &*", "~* &* -@all" },
		{ "~a:*", "~a:1", "~a:* ~b", "~b ~a:1 resetchannels -@all" },
		{ "~a ~b ~c", "~[ab] ~c", "~a ~c", "~c resetchannels -@all" },
		{ "~a ~b", "~*", "~a", "~a resetchannels -@all" },
		{ "%R~* ~a +get", "%R~* ~b +get", "%R~* %W~* +get", "~* resetchannels -@all +get" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct acl_user u[4];
		struct buf text = { 0 };

		for (unsigned k = 0; k < 3; k++) {
			acl_user_init(&u[k], false);
			ck_assert(!acl_user_parse(&u[k], cases[i][k], strlen(cases[i][k]), false));
		}
		acl_edit_apply(&u[0], &u[1], &u[2], &u[3]);
		acl_describe_selectors(&u[3], &text);
		buf_append(&text, "", 1);
		ck_assert_str_eq(text.data, cases[i][3]);
		buf_free(&text);
		for (unsigned k = 0; k < 4; k++)
			acl_user_free(&u[k]);
	}
}
END_TEST

START_TEST(test_fewer_permissions)
{
	static const char *const pairs[][2] = {
		{ "+get", "+@read" },
		{ "+@all -keys", "+@all" },
		{ "%R~a", "~a" },
		{ "~a", "~*" },
		{ "&a", "&a &b" },
		{ "+select|1", "+select" },
		{ "+select|1", "+select|1 +select|2" },
		{ "+get ~a", "+get ~a (+set ~b)" },
		{ "(+get ~a) (+set ~b)", "+get +set ~a ~b" },
	};

	for (size_t i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
		struct acl_user u[2];

		for (unsigned k = 0; k < 2; k++) {
			acl_user_init(&u[k], false);
			ck_assert(!acl_user_parse(&u[k], pairs[i][k], strlen(pairs[i][k]), false));
		}
		ck_assert_msg(acl_user_is_within(&u[0], &u[1]) && !acl_user_is_within(&u[1], &u[0]),
			      "%s", pairs[i][0]);
		acl_user_free(&u[0]);
		acl_user_free(&u[1]);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_random_sequences),
		TEST(test_edits_of_permissions),
		TEST(test_fewer_permissions),
	};
	return RUN_TESTS("supervisor_resolve", tests);
}
