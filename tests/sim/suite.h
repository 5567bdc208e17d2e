/* Which tests of a simulator program run. */
#ifndef BULKHEAD_TESTS_SIM_SUITE_H
#define BULKHEAD_TESTS_SIM_SUITE_H

#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/panic.h"
#include "../unit/test_base.h"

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
