/* users_merge(): examples, and random histories of members that change one user and exchange their
 * states in any order. BULKHEAD_SEED selects other histories. */
#include "../../src/config/users-local.h"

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
	uint32_t id;
	uint64_t seen; /* the steps of a random history that its state follows */
};

static const struct member nobody;
static uint64_t now_ms = 1800000000000;

static void store(struct member *m, struct definition_state state, struct slice body)
{
	struct buf copy = { 0 };

	buf_append(&copy, body.ptr, body.len);
	buf_append(&copy, "", 1);
	copy.len--;
	buf_free(&m->body);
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
	const struct users_write write = {
		.old = m->n.state.version ? &m->n : NULL,
		.before = &before,
		.after = &after,
		.version = version,
		.author = &author,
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

	if (order == 0 || users_merge(&to->n, &n, &body) == USERS_KEPT)
		return false;
	ck_assert_int_gt(definition_state_compare(&n.state, &to->n.state), 0);
	store(to, n.state, n.body);
	to->seen |= from->seen;
	buf_free(&body);
	return true;
}

static void converge(struct member *m, unsigned count)
{
	bool has_changed = true;

	for (unsigned round = 0; has_changed; round++) {
		ck_assert_uint_lt(round, EXCHANGES_MAX);
		has_changed = false;
		for (unsigned i = 0; i < count * count; i++)
			has_changed |= offer(&m[i / count], &m[i % count]);
	}
}

static void begin(struct member *m, unsigned count, const char *rules)
{
	for (unsigned i = 0; i < count; i++) {
		buf_free(&m[i].body);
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

/* The files of release 0.3.0 have rules without marks, and the time as their version. */
static void load_without_marks(struct member *m, const char *rules)
{
	now_ms += 1000;
	store(m, (struct definition_state){ USERS_VERSION_ORIGIN + now_ms, true, 1 },
	      (struct slice){ (const uint8_t *)rules, strlen(rules) });
}

START_TEST(test_a_stored_user_without_marks_undoes_no_revocation)
{
	static struct member m[2];

	load_without_marks(&m[0], "on >a >b +get");
	load_without_marks(&m[1], "on >a >b +get +set");
	m[0].id = 1;
	change(&m[0], "<a");
	converge(m, 2);
	expect(&m[1], "on >b +get +set");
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
	change(&m[1], "-set");
	converge(m, 2);
	converge(m, 3);
	expect(&m[2], "on >b +get -set");
}
END_TEST

/* ---- random histories ---- */

enum {
	PASSWORDS = 15 << 1,
	NOPASS = 1 << 5,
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

/* What a step has revoked may be there in the end only if a step that has seen it grants it. */
static void run_history(struct rng *rng)
{
	static struct member m[MEMBERS];
	struct {
		unsigned revoked, granted;
		uint64_t seen;
	} step[STEPS] = { 0 };

	begin(m, MEMBERS, "on >a >b ~x ~y &c +get +set");
	for (unsigned i = 0; i < STEPS; i++) {
		struct member *at = &m[rng_below(rng, MEMBERS)];
		const unsigned before = access_of(at);

		if (rng_below(rng, 2) == 0) {
			(void)offer(&m[rng_below(rng, MEMBERS)], at);
			continue;
		}
		const char *rules = random_change(rng);

		at->id += rng_below(rng, 8) == 0 ? MEMBERS : 0;
		change(at, rules);
		step[i].revoked = before & ~widen(access_of(at));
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
		run_history(&rng);
}
END_TEST

/* Members that have each other's states behave like one server. The last one is sometimes away,
 * and its return changes nothing. */
static void run_sequence(struct rng *rng)
{
	static struct member m[MEMBERS], model;

	begin(&model, 1, "on >a >b ~x +get");
	begin(m, MEMBERS, "on >a >b ~x +get");
	for (unsigned i = 0; i < STEPS; i++) {
		const char *rules = rng_below(rng, 8) == 0 ? NULL : random_change(rng);

		if (!rules && !model.n.state.is_present)
			continue;
		change(&model, rules);
		change(&m[rng_below(rng, MEMBERS - 1)], rules);
		converge(m, MEMBERS - 1);
		if (rng_below(rng, 4) == 0)
			converge(m, MEMBERS);
		for (unsigned k = 0; k < MEMBERS - 1; k++)
			expect(&m[k], model.n.state.is_present ? model.body.data : NULL);
	}
}

START_TEST(test_random_sequences)
{
	const char *seed = getenv("BULKHEAD_SEED");
	struct rng rng;

	rng_seed(&rng, seed ? strtoull(seed, NULL, 10) : 1);
	for (unsigned round = 0; round < ROUNDS; round++)
		run_sequence(&rng);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_examples),
		TEST(test_an_outdated_member_changes_nothing),
		TEST(test_many_rotations_during_a_split),
		TEST(test_a_stored_user_without_marks_undoes_no_revocation),
		TEST(test_a_user_that_was_created_again_outlives_its_deletion),
		TEST(test_random_sequences),
		TEST(test_random_histories),
	};
	return RUN_TESTS("supervisor_merge", tests);
}
