/* Tests the code of a fault build in any build, so it brings that code along. */
#ifndef BH_FAULT
#define BH_FAULT 1
#endif
#include "../instrument/fault.c"

#include <stdio.h>

#include "test_base.h"
#include "test_child.h"

static const char *spec;

static void pass_points(void)
{
	if (spec)
		setenv(FAULT_VARIABLE, spec, 1);
	else
		unsetenv(FAULT_VARIABLE);
	for (int i = 0; i < 3; i++) {
		FAULT_POINT("one");
		FAULT_POINT("two");
		dprintf(STDERR_FILENO, "passed\n");
	}
}

static int passed(const struct child *c)
{
	int n = 0;

	for (const char *s = c->text; (s = strstr(s, "passed\n")); s++)
		n++;
	return n;
}

static void run_with(struct child *c, const char *new_spec)
{
	spec = new_spec;
	child_run(c, pass_points);
}

START_TEST(test_nothing_armed_nothing_happens)
{
	struct child c;

	run_with(&c, NULL);
	assert_exited(&c, 0);
	run_with(&c, "");
	assert_exited(&c, 0);
	run_with(&c, "three:1:abort,one:4:abort");
	assert_exited(&c, 0);
	ck_assert_int_eq(passed(&c), 3);
}
END_TEST

START_TEST(test_actions_at_their_count)
{
	struct child c;

	run_with(&c, "one:1:abort");
	assert_killed_by(&c, SIGABRT);
	ck_assert_int_eq(passed(&c), 0);
	run_with(&c, "two:2:kill");
	assert_killed_by(&c, SIGKILL);
	ck_assert_int_eq(passed(&c), 1);
	run_with(&c, "nowhere:1:abort,one:3:segv");
	assert_killed_by(&c, SIGSEGV);
	ck_assert_int_eq(passed(&c), 2);
}
END_TEST

START_TEST(test_stop_goes_on)
{
	struct child c;
	int status;

	spec = "two:2:stop";
	child_start(&c, pass_points);
	ck_assert_int_eq(waitpid(c.pid, &status, WUNTRACED), c.pid);
	ck_assert(WIFSTOPPED(status) && WSTOPSIG(status) == SIGSTOP);
	kill(c.pid, SIGCONT);
	child_finish(&c);
	assert_exited(&c, 0);
	ck_assert_int_eq(passed(&c), 3);
}
END_TEST

START_TEST(test_nonsense_is_fatal)
{
	static const char *const bad[] = {
		"one",
		"one:1",
		":1:abort",
		"one:0:abort",
		"one:x:abort",
		"one:-1:abort",
		"one:1:",
		"one:1:abortx",
		"one:1:abor",
		"one:1:abort:x",
		",",
		"nowhere:1:kill,one",
		"a:9:kill,b:9:kill,c:9:kill,d:9:kill,e:9:kill,f:9:kill,g:9:kill,h:9:kill,i:9:kill",
		"0123456789012345678901234567890123456789012345678:1:abort",
	};
	struct child c;

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		run_with(&c, bad[i]);
		assert_exited(&c, EX_CONFIG);
		ck_assert_int_eq(passed(&c), 0);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_nothing_armed_nothing_happens),
		TEST(test_actions_at_their_count),
		TEST(test_stop_goes_on),
		TEST(test_nonsense_is_fatal),
	};

	return RUN_TESTS("base/fault", tests);
}
