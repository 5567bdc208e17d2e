/* users_merge(): examples, and random histories of members that change one user and exchange their
 * states in any order. BULKHEAD_SEED selects other histories. */
#include "../../src/supervisor/config/users_merge.h"
#include "../../src/supervisor/config/users_version.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/rand.h"
#include "bulkhead/command/acl_within.h"
#include "test_base.h"

enum { MEMBERS = 4, STEPS = 40, ROUNDS = 200, EXCHANGES_MAX = 20 };

struct member {
	struct definition_notice n;
	struct buf body;
	struct buf deleted; /* the body before the last deletion; empty after a restart */
	uint32_t id;
	bool is_released; /* it runs the last release, and so merges nothing */
	uint64_t seen;    /* the steps of a random history that its state follows */
};

static const struct member nobody;
static uint64_t now_ms = 1800000000000;

static void store(struct member *m, struct definition_state state, struct slice body)
{
	struct buf copy = { 0 };

	buf_append(&copy, body.ptr, body.len);
	buf_append(&copy, "", 1);
	copy.len--;
	if (m->n.state.is_present && !state.is_present) {
		buf_free(&m->deleted);
		m->deleted = m->body;
	} else {
		buf_free(&m->body);
	}
	m->body = copy;
	m->n = (struct definition_notice){ .state = state, .body = slice_of_buf(&copy) };
}

static struct acl_user parse(const struct member *m, const char *more)
{
	struct acl_user u;

	acl_user_init(&u, false);
	if (m->body.len > 0 && acl_user_parse(&u, m->body.data, m->body.len, false))
		ck_abort_msg("a body is not valid as rules");
	(void)acl_user_parse(&u, more, strlen(more), false); /* a password may be missing */
	return u;
}

/* With NULL, deletes the user. */
static void change(struct member *m, const char *rules)
{
	struct acl_user before = parse(m, ""), after = parse(m, rules ? rules : "reset");
	const struct user_change c = { &before, &after, m->n.state.version, .is_deletion = !rules };
	uint64_t version = users_version_next(&c, USER_SOURCES_ALL, now_ms += 1000);
	const struct users_author author = { m->id, now_ms };
	const struct definition_notice last = { .state = { version, true },
						.body = slice_of_buf(&m->deleted) };
	const struct users_write write = {
		.old = m->n.state.version ? &m->n : NULL,
		.before = &before,
		.after = &after,
		.version = version,
		.author = &author,
		.predecessor = m->deleted.len > 0 ? &last : NULL,
	};
	struct buf body = { 0 };

	if (rules)
		version = users_merge_put_body(&write, &body);
	store(m,
	      (struct definition_state){ version, rules != NULL,
					 rules ? hash_xxh3(body.data, body.len)
					       : DEFINITION_TIE_KEPT },
	      slice_of_buf(&body));
	buf_free(&body);
	acl_user_free(&before);
	acl_user_free(&after);
}

/* Returns true if the state of `to` has changed. */
static bool offer(const struct member *from, struct member *to)
{
	struct definition_notice n = from->n;
	const int order = definition_state_compare(&n.state, &to->n.state);
	struct buf body = { 0 };

	if (order == 0 ||
	    (to->is_released ? order < 0 : users_merge(&to->n, &n, &body) == USERS_KEPT))
		return false;
	ck_assert_int_gt(definition_state_compare(&n.state, &to->n.state), 0);
	store(to, n.state, n.body);
	to->seen = from->seen | (to->is_released ? 0 : to->seen);
	buf_free(&body);
	return true;
}

static void converge(struct member *m, unsigned count)
{
	bool has_changed = true;

	for (unsigned round = 0; has_changed; round++) {
		ck_assert_uint_lt(round, EXCHANGES_MAX);
		has_changed = false;
		for (unsigned i = 0; i < count * count; i++) {
			struct member *from = &m[i / count], *to = &m[i % count];

			if (to->is_released &&
			    !from->is_released) /* gossip fetches its state first */
				has_changed |= offer(to, from);
			has_changed |= offer(from, to);
		}
	}
}

static void begin(struct member *m, unsigned count, const char *rules)
{
	for (unsigned i = 0; i < count; i++) {
		buf_free(&m[i].body);
		buf_free(&m[i].deleted);
		m[i] = (struct member){ .id = i + 1 };
	}
	change(&m[0], rules);
	converge(m, count);
}

/* Makes the changes in a list with semicolons. "DEL" deletes the user. */
static void change_all(struct member *m, const char *list)
{
	char *copy = strdup(list), *rest = copy;

	for (const char *rules; (rules = strsep(&rest, ";"));)
		change(m, strcmp(rules, "DEL") == 0 ? NULL : rules);
	free(copy);
}

static void expect(const struct member *m, const char *rules)
{
	struct acl_user u[2] = { parse(m, ""), parse(&nobody, rules ? rules : "") };
	struct buf text[2] = { { 0 }, { 0 } };

	for (unsigned i = 0; i < 2; i++) {
		acl_user_describe(&u[i], &text[i]);
		buf_append(&text[i], "", 1);
		acl_user_free(&u[i]);
	}
	ck_assert_str_eq(text[0].data, text[1].data);
	ck_assert(m->n.state.is_present == (rules != NULL));
	buf_free(&text[0]);
	buf_free(&text[1]);
}

#define GRANTS "+del;+ttl;+incr;+decr;+type"

/* The second side's changes are later. */
static const struct example {
	const char *user, *first, *second, *result;
} examples[] = {
	{ "on >a +get +set", "-set", GRANTS, "on >a +get -set" },
	{ "on >a >b", "<a", "<b", "on" },
	{ "on >a >b", "resetpass >c", "<b", "on >c" },
	{ "on >a", ">b;<a", "resetpass >c", "on >c" },
	{ "on >a", ">b;<b;<a", ">b;<a", "on" },
	{ "on >a >b", "off", "<a", "off >b" },
	{ "on >a >b", "off;on", "<a", "on >b" },
	{ "on >a >b", "<a", "off;nopass;on", "on >b" },
	{ "on nopass", ">a", "off;on", "on >a" },
	{ "on >a >b", "DEL", "<a", NULL },
	{ "on >a >b +set", "DEL;on >c +get", "<a", "on >c +get" },
	{ "on >a ~x", "resetkeys ~y", "resetpass >b", "on >b ~y" },
	{ "on >a ~* &* +@all", "-set", "resetkeys ~x", "on >a ~x &* +@all -set" },
	{ "on >a ~x ~y &c &d +@all", "resetkeys %R~x ~y -config|set", "resetchannels &c -get",
	  "on >a %R~x ~y &c +@all -get -config|set" },
	{ "on >a +select|0 +ping|1 +get", "-select", "-get", "on >a +ping|1 -select -get" },
	{ "on >a +get (~x +set)", "clearselectors", "-get", "on >a -get" },
};

START_TEST(test_examples)
{
	static struct member m[2];

	for (size_t i = 0; i < sizeof(examples) / sizeof(*examples); i++) {
		begin(m, 2, examples[i].user);
		change_all(&m[0], examples[i].first);
		change_all(&m[1], examples[i].second);
		converge(m, 2);
		expect(&m[0], examples[i].result);
	}
}
END_TEST

/* However long it was away, a member whose revocations are known takes nothing back. */
START_TEST(test_an_outdated_member_changes_nothing)
{
	static struct member m[2];
	char rules[32];

	begin(m, 2, "on >a >b +get +set");
	change_all(&m[1], "<a;-set;off");
	converge(m, 2);
	for (unsigned i = 0; i < 200; i++) {
		m[0].id += i % 20 == 0 ? 10 : 0; /* a restart */
		snprintf(rules, sizeof(rules), "resetpass >%u", i);
		change(&m[0], rules);
	}
	change(&m[0], "reset on >a +set");
	converge(m, 2);
	expect(&m[1], "on >a +set");
}
END_TEST

START_TEST(test_many_rotations_during_a_split)
{
	static struct member m[2];
	char rules[32];

	begin(m, 2, "on >a >b");
	for (unsigned i = 0; i < 200; i++) {
		snprintf(rules, sizeof(rules), "resetpass >%u", i);
		change(&m[0], rules);
	}
	change(&m[1], "<b");
	converge(m, 2);
	expect(&m[1], "on >199");
}
END_TEST

/* What the last release makes of the same change: no marks, and the present time. */
static void change_as_released(struct member *m, const char *rules)
{
	struct acl_user after = parse(m, rules ? rules : "");
	struct buf body = { 0 };

	now_ms += 1000;
	if (rules)
		acl_user_describe(&after, &body);
	store(m,
	      (struct definition_state){ MAX(m->n.state.version + 1, USERS_VERSION_ORIGIN + now_ms),
					 rules != NULL,
					 rules ? hash_xxh3(body.data, body.len) : now_ms },
	      slice_of_buf(&body));
	buf_free(&body);
	acl_user_free(&after);
}

/* The second side runs the last release. */
static const struct example mixed_examples[] = {
	{ "on >a +get", "+set", ">b +del", "on >a >b +get +del" },
	{ "on nopass +get +set", "-set", "+del", "on nopass +get -set" },
	{ "on >a +get +set", "-set", "-get >b", "on >a >b -get -set" },
	{ "on >a ~x ~y", "resetkeys ~x", ">b", "on >a >b ~x" },
	{ "on >a +get", "off", ">b", "off >a >b +get" },
	{ "on >a +get", "off;on", ">b", "on >a >b +get" },
	{ "on nopass", ">a", "+get", "on >a +get" },
	{ "on >a +get", "DEL", ">b", NULL },
	{ "on >a +get +set", "DEL;on >a +get", ">b", "on >a +get" },
	{ "on >a +get", "DEL;on >c +get", ">b", "on >c +get" },
	{ "on >a >b +get", "<a", "<b", "on +get" },
	{ "on >a +get", "resetpass >c", "+set", "on >c +get +set" },
	{ "on >a +get", "resetpass >c", NULL, NULL },
	{ "on >a +get", "+set", NULL, NULL },
	{ "on nopass +get", "DEL;off >c +get", "-set", "off >c +get" },
};

START_TEST(test_an_earlier_release_undoes_no_revocation)
{
	static struct member m[2];

	for (size_t i = 0; i < sizeof(mixed_examples) / sizeof(*mixed_examples); i++) {
		begin(m, 2, mixed_examples[i].user);
		change_all(&m[0], mixed_examples[i].first);
		m[1].is_released = true;
		change_as_released(&m[1], mixed_examples[i].second);
		converge(m, 2);
		expect(&m[0], mixed_examples[i].result);
	}
}
END_TEST

#define ROTATIONS \
	"resetpass >1;resetpass >2;resetpass >3;resetpass >4;resetpass >5;resetpass >6;" \
	"resetpass >7;resetpass >8;resetpass >9;resetpass >10"

/* The second side runs the last release, has the first one's changes, and reloads its line. */
static const struct example edit_examples[] = {
	{ "on >a +get", "resetpass >b", "reset on >a +get +set", "on >b +get +set" },
	{ "on >a +get", "resetpass >b", "reset on >a >c +get", "on >c >b +get" },
	{ "on >a +get", "resetpass >b", "reset off >a +get", "off >b +get" },
	{ "on >a +get", "resetpass >b", "reset on >c +get", "on >c +get" },
	{ "on >a +get +set", "resetpass >b;-set", "reset on >a +get +set", "on >b +get -set" },
	{ "on >a +get", ROTATIONS, "reset on >a +get +set", "on >10 +get +set" },
	{ "on >a +get", "off", "reset on >a +get +set", "off >a +get +set" },
	{ "on nopass +get", ">a", "reset on nopass +get +set", "on >a +get +set" },
	{ "on >a +get", "DEL", "reset on >a +get +set", NULL },
	{ "on >a +get", "DEL;on >b +get", "reset on >a +get", "on >b +get" },
};

START_TEST(test_an_old_line_of_an_earlier_release_restores_no_login)
{
	static struct member m[2];

	for (size_t i = 0; i < sizeof(edit_examples) / sizeof(*edit_examples); i++) {
		begin(m, 2, edit_examples[i].user);
		m[1].is_released = true;
		change_all(&m[0], edit_examples[i].first);
		converge(m, 2);
		for (unsigned edits = 0; edits < 2; edits++) {
			change_as_released(&m[1], edit_examples[i].second);
			converge(m, 2);
			expect(&m[1], edit_examples[i].result);
		}
	}
}
END_TEST

/* Every member gets the user from the last release. Then the first one is upgraded. */
static void begin_upgrade(struct member *m, unsigned count, const char *rules)
{
	for (unsigned i = 0; i < count; i++) {
		buf_free(&m[i].body);
		buf_free(&m[i].deleted);
		m[i] = (struct member){ .id = i + 1, .is_released = true };
	}
	change_as_released(&m[0], rules);
	converge(m, count);
	m[0].is_released = false;
}

#define LINE "reset on >a >b ~x ~y &c +get +set"
#define RIGHTS " ~x ~y &c +get +set"

/* A step is a member's number and its change, which then reaches all. Only member 0 is upgraded. */
static const struct {
	const char *steps, *result;
} upgrade_examples[] = {
	{ "0 <a;1 DEL;2 " LINE " +echo", NULL },
	{ "0 off;1 DEL;2 " LINE, NULL },
	{ "1 DEL;2 " LINE " +echo", NULL },
	{ "1 DEL;1 on >c", NULL },
	{ "1 <a;2 " LINE " +echo", "on >b" RIGHTS " +echo" },
	{ "1 <a;0 resetpass >b;2 " LINE " +echo", "on >b" RIGHTS " +echo" },
	{ "1 off;0 off;2 " LINE " +echo", "off >a >b" RIGHTS " +echo" },
	{ "1 resetpass >c;2 " LINE " >d", "on >d >c" RIGHTS },
	{ "1 <a;2 " LINE " <b", "on" RIGHTS },
	{ "0 <a;1 nopass", "on >b" RIGHTS },
	{ "0 <a;1 nopass;2 reset on >a", "on" },
	{ "0 <a;0 nopass;2 " LINE, "on" RIGHTS },
	{ "0 -set;1 " LINE, "on >a >b" RIGHTS " -set" },
	{ "1 -set;2 " LINE " +echo >c", "on >a >b >c" RIGHTS " -set" },
	{ "0 resetkeys ~z;1 " LINE, "on >a >b &c +get +set ~z" },
	{ "0 resetchannels;1 " LINE " resetkeys ~x", "on >a >b +get +set ~x" },
	{ "0 -set;0 +set +del;1 " LINE, LINE },
	{ "1 <a;0 >a;2 " LINE " +echo", LINE " +echo" },
	{ "1 <a;1 DEL;0 on >c;2 " LINE " >d", "on >d >c" },
	{ "1 DEL;0 on >c;1 resetpass >d", "on >d" },
};

START_TEST(test_only_an_upgraded_member_restores_access)
{
	static struct member m[3];

	for (size_t i = 0; i < sizeof(upgrade_examples) / sizeof(*upgrade_examples); i++) {
		char *copy = strdup(upgrade_examples[i].steps), *rest = copy;

		begin_upgrade(m, 3, LINE);
		for (const char *step; (step = strsep(&rest, ";"));) {
			struct member *at = &m[step[0] - '0'];

			(at->is_released
				 ? change_as_released
				 : change)(at, strcmp(step + 2, "DEL") == 0 ? NULL : step + 2);
			converge(m, 3);
		}
		for (unsigned k = 0; k < 3; k++)
			expect(&m[k], upgrade_examples[i].result);
		free(copy);
	}
}
END_TEST

/* The retired passwords are unknown after too many changes, and if a restart follows a deletion. */
START_TEST(test_a_password_that_may_be_retired_is_refused)
{
	static struct member m[2];
	char rules[32];

	begin_upgrade(m, 2, "on >a");
	for (unsigned i = 0; i < 60; i++) {
		snprintf(rules, sizeof(rules), "resetpass >%u", i);
		change_as_released(&m[1], rules);
		converge(m, 2);
	}
	change(&m[0], "resetpass >b");
	converge(m, 2);
	change_as_released(&m[1], ">a");
	converge(m, 2);
	expect(&m[1], "on >b");

	begin_upgrade(m, 2, "on >a");
	change(&m[0], NULL);
	buf_free(&m[0].deleted);
	change(&m[0], "on >b");
	converge(m, 2);
	change_as_released(&m[1], "reset on >a");
	converge(m, 2);
	expect(&m[1], "on >b");
}
END_TEST

/* Its author has not heard yet that the deletion has moved to an epoch. */
START_TEST(test_a_creation_right_after_a_deletion_is_reported)
{
	static struct member m[2];
	struct buf body = { 0 };

	begin_upgrade(m, 2, "on >a");
	change_as_released(&m[1], NULL);
	ck_assert(offer(&m[1], &m[0]));
	change_as_released(&m[1], "on >b");
	struct definition_notice n = m[1].n;

	ck_assert_int_eq(users_merge(&m[0].n, &n, &body), USERS_REFUSED);
	buf_free(&body);
}
END_TEST

START_TEST(test_an_earlier_release_creates_a_user_that_was_deleted_before_the_upgrade)
{
	static struct member m[2];

	begin_upgrade(m, 2, NULL);
	change_as_released(&m[1], "on >b +set");
	converge(m, 2);
	expect(&m[0], "on >b +set");
}
END_TEST

START_TEST(test_a_deletion_by_an_earlier_release_keeps_a_revocation)
{
	static struct member m[3];

	begin(m, 3, "on >a +get");
	m[1].is_released = m[2].is_released = true;
	change(&m[0], "resetpass >b");
	converge(m, 2);
	change_as_released(&m[1], NULL);
	converge(m, 2);
	change_as_released(&m[2], ">c");
	converge(m, 3);
	expect(&m[2], NULL);
}
END_TEST

START_TEST(test_an_earlier_release_rotates_the_password_of_a_new_user)
{
	static struct member m[2];

	begin(m, 2, "on >a +get");
	change_all(&m[0], "DEL;on >b +get");
	converge(m, 2);
	change_as_released(&m[1], "resetpass >c");
	converge(m, 2);
	expect(&m[0], "on >c +get");
}
END_TEST

/* The third member has only the deletion. */
START_TEST(test_a_user_that_was_created_again_outlives_its_deletion)
{
	static struct member m[3];

	begin(m, 3, "on >a +get");
	change(&m[0], NULL);
	converge(m, 3);
	change(&m[0], "on >b +get +set");
	converge(m, 2);
	change_as_released(&m[1], "-set");
	converge(m, 2);
	converge(m, 3);
	expect(&m[2], "on >b +get -set");
}
END_TEST

/* ---- random histories ---- */

enum {
	PASSWORDS = 15 << 1,
	NOPASS = 1 << 5,
	EXISTS = 1 << 11,
	RIGHTS_HELD = 31 << 6,
};

/* Returns the set of what the user has: on, each password, nopass, and each right. */
static unsigned access_of(const struct member *m)
{
	static const char *const rights[] = { "+get", "+set", "~x", "%R~y", "&c" };
	struct acl_user u = parse(m, "");
	unsigned set = u.is_on | (u.has_nopass ? NOPASS : 0);

	for (unsigned i = 0; i < 4; i++) {
		const struct arg password = { (const uint8_t *)&"abcd"[i], 1 };

		set |= (unsigned)acl_user_has_password(&u, &password) << (1 + i);
	}
	for (unsigned i = 0; i < sizeof(rights) / sizeof(*rights); i++) {
		struct acl_user probe = parse(&nobody, rights[i]);

		set |= (unsigned)acl_user_is_within(&probe, &u) << (6 + i);
		acl_user_free(&probe);
	}
	acl_user_free(&u);
	return set;
}

static unsigned widen(unsigned set)
{
	return set & NOPASS ? set | PASSWORDS : set;
}

static const char *random_change(struct rng *rng)
{
	static const char *const changes[] = {
		"on",
		"off",
		">a",
		">b",
		">c",
		"<a",
		"<b",
		"<c",
		"resetpass >d",
		"nopass",
		"+get",
		"-get",
		"+set",
		"-set",
		"+@all",
		"~x",
		"~y",
		"resetkeys",
		"resetkeys %R~y",
		"&c",
		"resetchannels",
		"allkeys",
		"(~x +get)",
		"clearselectors",
	};

	return changes[rng_below(rng, sizeof(changes) / sizeof(*changes))];
}

/* What a step has revoked may be there in the end only if a step that has seen it grants it. The
 * last release promises that for none of its own steps. */
static void run_history(struct rng *rng, bool is_mixed)
{
	static struct member m[MEMBERS];
	struct {
		unsigned revoked, granted;
		uint64_t seen;
	} step[STEPS] = { 0 };

	begin(m, MEMBERS, "on >a >b ~x ~y &c +get +set");
	m[0].is_released = is_mixed;
	for (unsigned i = 0; i < STEPS; i++) {
		struct member *at = &m[rng_below(rng, MEMBERS)];
		const unsigned before = access_of(at);

		if (rng_below(rng, 2) == 0) {
			(void)offer(&m[rng_below(rng, MEMBERS)], at);
			continue;
		}
		const char *rules = random_change(rng);

		at->id += rng_below(rng, 8) == 0 ? MEMBERS : 0;
		(at->is_released ? change_as_released : change)(at, rules);
		step[i].revoked = at->is_released ? 0 : before & ~widen(access_of(at));
		step[i].granted = widen(~before & access_of(at));
		step[i].seen = at->seen;
		at->seen |= 1ull << i;
	}
	converge(m, MEMBERS);
	for (unsigned i = 0; i < STEPS; i++) {
		unsigned restored = step[i].revoked & widen(access_of(&m[0]));

		for (unsigned k = i + 1; k < STEPS; k++)
			restored &= step[k].seen >> i & 1 ? ~step[k].granted : ~0u;
		ck_assert_msg(restored == 0, "access %#x of step %u has returned", restored, i);
	}
}

START_TEST(test_random_histories)
{
	const char *seed = getenv("BULKHEAD_SEED");
	struct rng rng;

	rng_seed(&rng, seed ? strtoull(seed, NULL, 10) : 1);
	for (unsigned round = 0; round < ROUNDS; round++)
		run_history(&rng, round % 2);
}
END_TEST

/* Returns true if the last release may not make that change after the removal of `removed`. */
static bool may_restore(const struct member *before, const struct member *after, unsigned removed)
{
	struct acl_user u[2] = { parse(before, ""), parse(after, "") };
	const bool widens = !acl_user_is_within(&u[1], &u[0]);
	const unsigned gained = access_of(after) & ~access_of(before);

	acl_user_free(&u[0]);
	acl_user_free(&u[1]);
	return (widen(gained) & removed) || (widens && (removed & RIGHTS_HELD));
}

/* Returns what the change has removed. Any loss of a permission counts as that of all. */
static unsigned removed_by(const struct member *before, const struct member *after)
{
	struct acl_user u[2] = { parse(before, ""), parse(after, "") };
	const bool narrows = !acl_user_is_within(&u[0], &u[1]);

	acl_user_free(&u[0]);
	acl_user_free(&u[1]);
	if (before->n.state.is_present && !after->n.state.is_present)
		return access_of(before) | 1 | NOPASS | RIGHTS_HELD | EXISTS;
	return (access_of(before) & ~access_of(after)) | (narrows ? RIGHTS_HELD : 0);
}

/* Members that have each other's states behave like one server, whichever release they run, if
 * removed access is restored on this release. The last one is sometimes away, and its return
 * changes nothing. If it runs the last release, it also changes the user meanwhile, which brings
 * no access back. */
static void run_sequence(struct rng *rng, bool is_away_released)
{
	static struct member m[MEMBERS], model;
	struct member *away = &m[MEMBERS - 1];
	unsigned removed = 0;

	begin(&model, 1, "on >a >b ~x +get");
	begin(m, MEMBERS, "on >a >b ~x +get");
	m[0].is_released = m[1].is_released = true;
	away->is_released = is_away_released;
	for (unsigned i = 0; i < STEPS; i++) {
		struct member *at = &m[rng_below(rng, MEMBERS - 1)];
		const char *rules = rng_below(rng, 8) == 0 ? NULL : random_change(rng);

		if (!rules && !model.n.state.is_present)
			continue;
		change(&model, rules);
		at = !at->n.state.is_present || may_restore(at, &model, removed) ? &m[2] : at;
		removed |= removed_by(at, &model);
		(at->is_released ? change_as_released : change)(at, rules);
		converge(m, MEMBERS - 1);
		if (rng_below(rng, 4) == 0)
			converge(m, MEMBERS);
		for (unsigned k = 0; k < MEMBERS - 1; k++)
			expect(&m[k], model.n.state.is_present ? model.body.data : NULL);
	}
	converge(m, MEMBERS);
	if (!is_away_released || !model.n.state.is_present)
		return;
	const unsigned before = access_of(away);

	change_all(&m[2], rng_below(rng, 2) ? "DEL;on >d" : "resetpass >d -get");
	converge(m, MEMBERS - 1);
	const unsigned revoked = before & ~access_of(&m[2]);

	for (uint64_t n = 1 + rng_below(rng, 5); n > 0; n--)
		change_as_released(away, rng_below(rng, 2) ? "+ttl" : "+type");
	ck_assert(revoked == 0 || !offer(away, &m[0]));
	(void)offer(away, &m[2]);
	converge(m, MEMBERS);
	ck_assert_uint_eq(widen(access_of(away)) & revoked, 0);
}

static unsigned access_or_none(const struct member *m)
{
	return m->n.state.is_present ? access_of(m) | EXISTS : 0;
}

/* Members of the last release also publish an earlier state of the user, as an edit of an old line
 * does. Nothing that they do restores access, whoever has removed it. Member 3 is upgraded too, and
 * sometimes away. */
static void run_old_lines(struct rng *rng)
{
	static struct member m[MEMBERS];
	struct buf line[STEPS] = { { 0 } };
	unsigned removed = 0;

	begin_upgrade(m, MEMBERS, LINE);
	m[3].is_released = false;
	for (unsigned i = 0; i < STEPS; i++) {
		struct member *at = &m[rng_below(rng, MEMBERS - 1)];
		const unsigned before = access_or_none(at);
		const char *rules = before && rng_below(rng, 12) == 0 ? NULL : random_change(rng);
		struct acl_user u = parse(at, "");
		struct buf edited = { 0 };

		acl_user_describe(&u, &line[i]);
		acl_user_free(&u);
		if (rules && at->is_released && rng_below(rng, 2) == 0) {
			const struct buf *old = &line[rng_below(rng, i + 1)];

			buf_printf(&edited, "reset %.*s %s%c", (int)old->len, old->data, rules, 0);
			rules = edited.data;
		}
		if (rng_below(rng, 16) == 0)
			buf_free(&m[0].deleted);
		(at->is_released ? change_as_released : change)(at, rules);
		buf_free(&edited);
		converge(m, rng_below(rng, 4) == 0 ? MEMBERS : MEMBERS - 1);
		const unsigned after = access_or_none(at);
		const unsigned restored = at->is_released ? widen(after & ~before) & removed : 0;

		ck_assert_msg(restored == 0, "step %u has restored access %#x", i, restored);
		removed = (removed | (before & ~after)) & ~after;
		for (unsigned k = 0; k < MEMBERS - 1; k++)
			ck_assert_int_eq(definition_state_compare(&m[k].n.state, &at->n.state), 0);
	}
	for (unsigned i = 0; i < STEPS; i++)
		buf_free(&line[i]);
}

START_TEST(test_random_old_lines_of_the_last_release)
{
	const char *seed = getenv("BULKHEAD_SEED");
	struct rng rng;

	rng_seed(&rng, seed ? strtoull(seed, NULL, 10) : 1);
	for (unsigned round = 0; round < ROUNDS; round++)
		run_old_lines(&rng);
}
END_TEST

START_TEST(test_random_sequences_with_the_last_release)
{
	const char *seed = getenv("BULKHEAD_SEED");
	struct rng rng;

	rng_seed(&rng, seed ? strtoull(seed, NULL, 10) : 1);
	for (unsigned round = 0; round < ROUNDS; round++)
		run_sequence(&rng, round % 2);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_examples),
		TEST(test_an_outdated_member_changes_nothing),
		TEST(test_many_rotations_during_a_split),
		TEST(test_an_earlier_release_undoes_no_revocation),
		TEST(test_an_old_line_of_an_earlier_release_restores_no_login),
		TEST(test_only_an_upgraded_member_restores_access),
		TEST(test_a_password_that_may_be_retired_is_refused),
		TEST(test_a_creation_right_after_a_deletion_is_reported),
		TEST(test_an_earlier_release_creates_a_user_that_was_deleted_before_the_upgrade),
		TEST(test_a_deletion_by_an_earlier_release_keeps_a_revocation),
		TEST(test_an_earlier_release_rotates_the_password_of_a_new_user),
		TEST(test_a_user_that_was_created_again_outlives_its_deletion),
		TEST(test_random_sequences_with_the_last_release),
		TEST(test_random_old_lines_of_the_last_release),
		TEST(test_random_histories),
	};
	return RUN_TESTS("supervisor_merge", tests);
}
