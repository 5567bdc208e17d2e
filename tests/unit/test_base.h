/* What the tests of src/base share: running a suite. */
#ifndef BULKHEAD_TESTS_UNIT_TEST_BASE_H
#define BULKHEAD_TESTS_UNIT_TEST_BASE_H

#include <check.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* Random tests look for wrong results in the default build; a sanitizer, which makes them several
 * times slower, looks at how memory is used, and a part of the rounds shows that. The long run
 * has four times as many. */
#ifdef __SANITIZE_ADDRESS__
#define TEST_ROUNDS(n) ((n) / (test_is_long() ? 5 : 20))
#else
#define TEST_ROUNDS(n) ((n) / (test_is_long() ? 1 : 4))
#endif

/* In scripts/test-long. */
static inline bool test_is_long(void)
{
	const char *given = getenv("BULKHEAD_LONG");

	return given && given[0] == '1';
}

/* ROUNDS of the environment, or TEST_ROUNDS(n), at least 1, and ten times that in the long run. */
static inline uint64_t test_rounds(uint64_t n)
{
	const char *given = getenv("ROUNDS");
	uint64_t rounds = TEST_ROUNDS(n) > 0 ? TEST_ROUNDS(n) : 1;

	return given ? strtoull(given, NULL, 10) : rounds * (test_is_long() ? 10 : 1);
}

/* A time limit ends a hang; it judges nobody's speed. So a test that takes seconds under a
 * sanitizer has one that a busy machine does not reach either. */
enum { TEST_LIMIT_S = 20, TEST_SLOW_LIMIT_S = 240 };

struct test_entry {
	const char *name;
	const TTest *test;
	int limit_s;
};

/* libcheck's child reports its duration as an int of microseconds, and fails if that overflows. */
enum { TEST_FORKED_LIMIT_S = INT32_MAX / 1000000 };

/* Runs those of `tests` that belong in a child each, or the others. Returns how many failed. */
static inline int run_some_tests(const char *suite_name, const struct test_entry *tests, size_t n,
				 bool are_forked)
{
	Suite *suite = suite_create(suite_name);
	SRunner *runner = srunner_create(suite);
	size_t added = 0;
	int failed;

	for (size_t i = 0; i < n; i++) {
		if ((tests[i].limit_s <= TEST_FORKED_LIMIT_S) != are_forked)
			continue;
		TCase *tc = tcase_create(tests[i].name);

		tcase_set_timeout(tc, tests[i].limit_s);
		tcase_add_test(tc, tests[i].test);
		suite_add_tcase(suite, tc);
		added++;
	}
	if (!are_forked)
		srunner_set_fork_status(runner, CK_NOFORK);
	if (added > 0)
		srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed;
}

/* Runs `tests` and returns what main() returns. Tests that may take hours run last, in this
 * process, where only the time limit of the stage ends a hang. */
static inline int run_tests(const char *suite_name, const struct test_entry *tests, size_t n)
{
	int failed = run_some_tests(suite_name, tests, n, true);

	failed += run_some_tests(suite_name, tests, n, false);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

#define TEST(name) \
	{ \
#name, name, TEST_LIMIT_S \
	}
#define TEST_SLOW(name) \
	{ \
#name, name, TEST_SLOW_LIMIT_S \
	}
#define RUN_TESTS(suite_name, tests) \
	run_tests((suite_name), (tests), sizeof(tests) / sizeof((tests)[0]))

#endif
