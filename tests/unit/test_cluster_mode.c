/* The cluster's mode in every set-up that the settings allow. */
#include "bulkhead/base/cluster_mode.h"

#include "test_base.h"

enum placement { PLAIN, SLOTS, FACTOR, HOT_FACTOR, PLACEMENTS };

#define CAUSAL " rounds causal"
#define STRONG " consensus switch rounds majority holds reads"

/* Every valid set-up of a member, with the properties that are true in it. */
static const struct setup {
	const char *consistency, *writers;
	enum placement placement;
	const char *properties;
} setups[] = {
	{ "eventual", "any", PLAIN, "all-keys one-role" },
	{ "eventual", "any", SLOTS, "slots all-keys" },
	{ "eventual", "any", FACTOR, "slots" },
	{ "eventual", "any", HOT_FACTOR, "slots" },
	{ "eventual", "primary", PLAIN, "all-keys one-role primary" },
	{ "eventual", "primary", SLOTS, "slots all-keys primary" },
	{ "eventual", "primary", FACTOR, "slots primary" },
	{ "eventual", "primary", HOT_FACTOR, "slots primary" },
	{ "causal", "any", PLAIN, "all-keys one-role" CAUSAL },
	{ "causal", "any", SLOTS, "slots all-keys" CAUSAL },
	{ "causal", "primary", PLAIN, "all-keys one-role primary" CAUSAL },
	{ "causal", "primary", SLOTS, "slots all-keys primary" CAUSAL },
	{ "strong", "primary", PLAIN, "all-keys one-role primary" STRONG },
	{ "strong", "primary", SLOTS, "slots all-keys one-role primary" STRONG },
};

static struct settings settings;
static char reason[SETTINGS_REASON_MAX];

static void set(const char *name, const char *value)
{
	ck_assert_msg(settings_set(&settings, name, value, reason), "%s: %s", name, reason);
}

/* Returns true if the server accepts the set-up. */
static bool configure(const char *node_id, const struct setup *s)
{
	settings_init_defaults(&settings);
	set("node-id", node_id);
	set("cluster-secret", "0123456789abcdef0123456789abcdef");
	set("consistency", s->consistency);
	set("writers", s->writers);
	set("cluster-enabled", s->placement == SLOTS ? "yes" : "no");
	set("replication-factor", s->placement >= FACTOR ? "2" : "0");
	set("replication-factor-max", s->placement == HOT_FACTOR ? "3" : "0");
	settings_resolve(&settings);
	return settings_check(NULL, &settings, reason) < 0;
}

static const char *properties(void)
{
	static char text[128];
	const struct cluster_mode mode = cluster_mode(&settings);
	const char *const words[] = {
		mode.has_cluster_protocol ? " slots" : "",
		mode.has_all_keys ? " all-keys" : "",
		mode.has_one_role ? " one-role" : "",
		mode.prefers_primary ? " primary" : "",
		mode.has_consensus ? " consensus" : "",
		mode.switches_in_round ? " switch" : "",
		mode.has_rounds ? " rounds" : "",
		mode.merges_causally ? " causal" : "",
		mode.replies_need_majority ? " majority" : "",
		mode.holds_replies ? " holds" : "",
		mode.reads_need_primary ? " reads" : "",
	};
	char *end = text;
	for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++)
		end = stpcpy(end, words[i]);
	return text + (end > text);
}

static const struct setup *find_listed(const struct setup *given)
{
	const char *writers = strcmp(given->writers, "auto") == 0 ? "primary" : given->writers;
	for (const struct setup *s = setups; s < setups + sizeof(setups) / sizeof(*setups); s++) {
		if (strcmp(s->consistency, given->consistency) == 0 &&
		    s->placement == given->placement && strcmp(s->writers, writers) == 0)
			return s;
	}
	return NULL;
}

static void each_combination(void (*check)(const struct setup *))
{
	static const char *const consistencies[] = { "eventual", "causal", "strong", NULL };
	static const char *const writers[] = { "auto", "any", "primary", NULL };
	for (const char *const *c = consistencies; *c != NULL; c++) {
		for (const char *const *w = writers; *w != NULL; w++) {
			for (enum placement p = PLAIN; p < PLACEMENTS; p++)
				check(&(struct setup){
					.consistency = *c, .writers = *w, .placement = p });
		}
	}
}

static void check_member(const struct setup *given)
{
	const struct setup *listed = find_listed(given);
	const bool is_valid = configure("1", given);
	ck_assert_msg(is_valid == (listed != NULL), "%s, %s, placement %d: %s", given->consistency,
		      given->writers, given->placement, is_valid ? "not listed" : reason);
	if (listed == NULL)
		return;
	const struct cluster_mode mode = cluster_mode(&settings);
	ck_assert(mode.is_member);
	ck_assert_str_eq(properties(), listed->properties);
	ck_assert_str_eq(mode.consistency_name, given->consistency);
	ck_assert_int_eq(mode.has_auto_writers, strcmp(given->writers, "auto") == 0);
	ck_assert_uint_eq(mode.factor, given->placement >= FACTOR ? 2 : 0);
	ck_assert_uint_eq(mode.factor_max, given->placement == HOT_FACTOR ? 3 : 0);
}

START_TEST(test_a_member_has_exactly_the_listed_setups)
{
	each_combination(check_member);
}
END_TEST

static void check_standalone(const struct setup *given)
{
	const bool is_valid =
		strcmp(given->consistency, "eventual") == 0 && given->placement < FACTOR;
	ck_assert_int_eq(configure("0", given), is_valid);
	if (!is_valid)
		return;
	ck_assert(!cluster_mode(&settings).is_member);
	ck_assert_str_eq(properties(),
			 given->placement == SLOTS ? "slots all-keys" : "all-keys one-role");
}

START_TEST(test_a_standalone_node_has_no_primary)
{
	each_combination(check_standalone);
}
END_TEST

START_TEST(test_the_mode_follows_changes_at_run_time)
{
	const char change[] = "writers = primary\nappendfsync = always\n";
	ck_assert(configure("1", &setups[0]));
	ck_assert(settings_apply_changes(&settings, change, strlen(change), reason));
	ck_assert_str_eq(properties(), "all-keys one-role primary holds");
	ck_assert_int_eq(cluster_mode(&settings).wanted_writers, WRITERS_PRIMARY);
}
END_TEST

START_TEST(test_no_reply_waits_for_a_wal_that_is_off)
{
	ck_assert(configure("0", &setups[0]));
	set("appendfsync", "always");
	set("appendonly", "no");
	ck_assert(!cluster_mode(&settings).holds_replies);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_a_member_has_exactly_the_listed_setups),
		TEST(test_a_standalone_node_has_no_primary),
		TEST(test_the_mode_follows_changes_at_run_time),
		TEST(test_no_reply_waits_for_a_wal_that_is_off),
	};
	return RUN_TESTS("cluster_mode", tests);
}
