/* Which tests of a simulator program run. */
#ifndef BULKHEAD_TESTS_SIM_SUITE_H
#define BULKHEAD_TESTS_SIM_SUITE_H

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "../unit/test_base.h"

#ifdef BH_FAULT
#include "../unit/test_child.h"
#include "sim.h"

/* A scenario that must fail with the complaint once the rule is broken. */
struct planted_case {
	const char *rule, *complaint;
	void (*run)(void);
};

static const struct planted_case *planted_now;

static inline void run_planted_case(void)
{
	sim_plant_bug(planted_now->rule, planted_now->complaint);
	planted_now->run();
}

static inline void require_caught(const struct planted_case *cases, size_t n)
{
	for (planted_now = cases; planted_now < cases + n; planted_now++) {
		struct child child = { 0 };
		child_run(&child, run_planted_case);
		ck_assert_msg(strstr(child.text, planted_now->complaint) != NULL,
			      "%s is not caught: %.500s", planted_now->rule, child.text);
	}
}
#endif

/*
 * Like run_tests(), for a table that ends with the test of planted bugs in the fault variant. In
 * the short run that variant runs only this test, because the default variant runs the others
 * several times faster. SEED, ROUNDS and CK_RUN_CASE ask for other tests, and get them.
 */
static inline int run_sim_tests(const char *suite_name, const struct test_entry *tests, size_t n)
{
#ifdef BH_FAULT
	if (!test_is_long() && !getenv("SEED") && !getenv("ROUNDS") && !getenv("CK_RUN_CASE")) {
		BH_ASSERT(strstr(tests[n - 1].name, "planted") != NULL);
		return run_tests(suite_name, &tests[n - 1], 1);
	}
#endif
	return run_tests(suite_name, tests, n);
}

#endif
