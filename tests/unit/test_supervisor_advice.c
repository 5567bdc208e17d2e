/* The rule that `bulkheadctl hotkeys` derives from sampled requests. */
#include "metrics/metrics-local.h"

#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/request_class.h"
#include "test_base.h"

/* A request is a letter and its keys: Transaction, Script, Blocking, MGET or a single GET. In a
 * key, # is the request's number, @ its UUID, ~ its user's name, and % any number. */
struct scenario {
	const char *requests[4];
	const char *rule, *advice;
};

static const struct scenario scenarios[] = {
	{ { "T cart:# user:#:name", "G cart:%" }, "none", "cart:{*} user:{*}:*" },
	{ { "T user:~:a user:~:b" }, "default", "default user:{*}:*" },
	{ { "S b_@_settings b_@_running" }, "none", "b_{*}_settings b_{*}_running" },
	{ { "M rl:10.0.0.#:count rl:10.0.0.#:time" }, "none", "rl:{*}:*" },
	{ { "T cart# user#" }, "none", "cart{*} user{*}" },
	{ { "B high low", "T low stats" }, "x:{*}", "x:{*} low=high stats=high" },
	{ { "B q:1 q:2" }, "none", "q:2=q:1" },
	{ { "T job:@ job:waiting done" }, "none", "job:*=job done=job" },
	{ { "S shop:mail:wait shop:mail:id", "G shop:page:%" }, "none", "shop:mail:*=shop:mail" },
	{ { "S app:wait app:id", "G app:page:%" }, "none", "app:id=app:wait" },
	{ { "T mine q:a" }, "q:*=jobs", "q:*=jobs mine=jobs" },
	{ { "T mine {theirs}:a" }, "none", "mine=theirs" },
	{ { "B mail mail\x06\x16"
	    "3 celery celery\x06\x16"
	    "3" },
	  "default",
	  "mail\\x06\\x16?=celery default mail=celery" },
	{ { "T celery mail mail\006\0263" },
	  "default",
	  "mail\\x06\\x16?=celery default mail=celery" },
	{ { "T mail celery" }, "default", "default mail=celery" },
	{ { "T bull:a:wait bull:b:wait bull:c:wait" },
	  "default",
	  "bull:c:*=bull:a bull:b:*=bull:a default" },
	{ { "S bull:a:wait bull:a:# bull:b:wait bull:b:%", "G bull:b:%" },
	  "default",
	  "bull:b:*=bull:a default" },
	{ { "T queue:a celery" },
	  "default",
	  "celery=queue unacked_index=queue unacked=queue default" },
	{ { "T bull:a:wait {x}:y" }, "default", "bull:a:*=x default" },
	{ { "T a b" }, "a=\\x20", "a=\\x20 b=\\x20" },
	{ { "B a\n\xff* =\"" }, "none", "a\\x0a\\xff\\x2a=a\\x0a\\xff \\x3d\\x22=a\\x0a\\xff" },
	/* Caches stay spread. */
	{ { "M page:% page:%" }, "none", "" },
	{ { "M page:home page:%" }, "none", "" },
	{ { "M :1:page:% :1:page:%" }, "none", "" },
	{ { "T page:% page:%" }, "none", "" },
	{ { "T page:home page:% page:% page:%" }, "none", "" },
	{ { "T page:% hits", "G page:%" }, "none", "" },
	{ { "T @ hits" }, "none", "" },
	{ { "T app:#:a app:#:b", "G app:page:%" }, "none", "" },
	{ { "T app:# waiting", "G app:page:%" }, "none", "" },
	{ { "M page:% page:%", "B high low" }, "none", "low=high" },
	/* No rule can help. */
	{ { "T {a}:x {b}:x" }, "none", "" },
	{ { "T cart:# totals" }, "cart:{*}", "" },
};

static struct key_samples sets[KEY_STRATA];
static struct rng rng;

static int expand(char *out, size_t size, char c, uint64_t id)
{
	if (c == '#' || c == '%')
		return snprintf(out, size, "%u", (unsigned)((c == '#' ? id : rng_u64(&rng)) % 250));
	if (c == '@')
		return snprintf(out, size, "%08x-%04x", (uint32_t)id, (uint16_t)(id >> 32));
	if (c == '~')
		return snprintf(out, size, "x%c%c", 'a' + (int)(id % 23), 'a' + (int)(id % 19));
	return snprintf(out, size, "%c", c);
}

static void add_request(const char *text)
{
	struct key_samples *set = &sets[text[0] == 'G' ? STRATUM_SINGLE_KEY : STRATUM_MULTI_KEY];
	const uint64_t id = rng_u64(&rng);
	struct key_sample s = { .is_cross_shard = text[0] != 'G', .is_bulk = text[0] == 'M' };
	size_t at = 0;
	s.kind = text[0] == 'S' ? CLASS_SCRIPT : text[0] == 'B' ? CLASS_BLOCKING : CLASS_COMMAND;
	for (text++; *text != '\0'; text++) {
		if (*text == ' ') {
			s.count++;
			continue;
		}
		const int len = expand((char *)s.names + at, sizeof(s.names) - at, *text, id);
		s.len[s.count - 1] += (uint8_t)len;
		at += (size_t)len;
	}
	if (set->requests < KEY_SAMPLES_MAX)
		set->sample[set->requests++] = s;
}

static struct colocate_advice advise(const char *rule)
{
	struct colocate_advice advice;
	sets[STRATUM_SINGLE_KEY].stratum = STRATUM_SINGLE_KEY;
	struct key_families *families = key_families_create(sets, KEY_STRATA);
	colocate_advise(families, rule, &advice);
	mem_free(families);
	return advice;
}

static struct colocate_advice run(const struct scenario *s)
{
	memset(sets, 0, sizeof(sets));
	rng_seed(&rng, 1);
	for (unsigned i = 0; i < KEY_SAMPLES_MAX; i++) {
		for (const char *const *request = s->requests; *request; request++)
			add_request(*request);
	}
	sets[STRATUM_SINGLE_KEY].requests *= 3;
	return advise(s->rule);
}

START_TEST(test_scenarios)
{
	for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++) {
		const struct colocate_advice advice = run(&scenarios[i]);
		ck_assert_msg(strcmp(advice.value, scenarios[i].advice) == 0, "%s: '%s'",
			      scenarios[i].requests[0], advice.value);
	}
}
END_TEST

START_TEST(test_few_cross_shard_requests_among_many)
{
	struct key_samples *set = &sets[STRATUM_MULTI_KEY];
	memset(sets, 0, sizeof(sets));
	for (unsigned i = 0; i < KEY_SAMPLES_MAX; i++) {
		add_request(i < 4 ? "B high low" : "T queue:a queues");
		set->sample[i].is_cross_shard = i < 4;
	}
	const struct colocate_advice advice = advise("default");
	ck_assert_str_eq(advice.value, "default low=high");
}
END_TEST

START_TEST(test_a_full_rule)
{
	char rule[COLOCATE_TEXT_SIZE];
	snprintf(rule, sizeof(rule), "%01015d=x", 0);
	const struct colocate_advice advice = run(&(struct scenario){ { "B high low" }, rule, "" });
	ck_assert(advice.is_rule_full);
	ck_assert_str_eq(advice.value, "");
	const struct colocate_advice shorter =
		run(&(struct scenario){ { "B high low" }, "0=x", "" });
	ck_assert(!shorter.is_rule_full && shorter.value[0] != '\0');
}
END_TEST

/* Samples come from a proxy, and names from clients. */
START_TEST(test_corrupt_samples)
{
	struct colocate_rule rule;
	for (unsigned i = 0; i < 100; i++) {
		(void)run(&scenarios[i % (sizeof(scenarios) / sizeof(scenarios[0]))]);
		rng_seed(&rng, i);
		for (unsigned j = 0; j < i * i * 4; j++)
			((uint8_t *)sets)[rng_below(&rng, sizeof(sets))] = (uint8_t)rng_u64(&rng);
		const struct colocate_advice advice = advise("default");
		ck_assert(colocate_parse(advice.value, strlen(advice.value), &rule, NULL));
		ck_assert(advice.value[0] == '\0' || strstr(advice.value, "default"));
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST(test_scenarios), TEST(test_a_full_rule),
					    TEST(test_few_cross_shard_requests_among_many),
					    TEST(test_corrupt_samples) };

	return RUN_TESTS("supervisor/advice", tests);
}
