#include "bulkhead/base/panic.h"

#include <stdio.h>
#include <string.h>

#include "test_base.h"
#include "test_child.h"

static void do_panic(void)
{
	panic("shard %d\nis lost", 7);
}

START_TEST(test_panic_writes_one_line_and_aborts)
{
	struct child c;

	child_run(&c, do_panic);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, " panic: shard 7\\nis lost\n"));
	ck_assert_ptr_eq(strchr(c.text, '\n'), c.text + c.len - 1);
}
END_TEST

static void print_hook(const char *text)
{
	dprintf(STDERR_FILENO, "hook:%s\n", text);
}

static void do_panic_with_hook(void)
{
	panic_set_hook(print_hook);
	panic("%s", "why");
}

START_TEST(test_panic_calls_the_hook_first)
{
	struct child c;

	child_run(&c, do_panic_with_hook);
	assert_killed_by(&c, SIGABRT);
	ck_assert_int_eq(strncmp(c.text, "hook:why\n", 9), 0);
	ck_assert_ptr_nonnull(strstr(c.text, " panic: why\n"));
}
END_TEST

static void panicking_hook(const char *text)
{
	(void)text;
	panic("in the hook");
}

static void do_panic_twice(void)
{
	panic_set_hook(panicking_hook);
	panic("first");
}

START_TEST(test_panic_in_the_hook_does_not_recurse)
{
	struct child c;

	child_run(&c, do_panic_twice);
	assert_killed_by(&c, SIGABRT);
	ck_assert_uint_eq(c.len, 0);
}
END_TEST

static void do_panic_long(void)
{
	static char big[10 * PANIC_TEXT_MAX];

	memset(big, 'x', sizeof(big) - 1);
	panic("%s", big);
}

START_TEST(test_panic_cuts_a_long_text)
{
	struct child c;

	child_run(&c, do_panic_long);
	assert_killed_by(&c, SIGABRT);
	ck_assert_uint_ge(c.len, PANIC_TEXT_MAX - 1);
	ck_assert_uint_lt(c.len, PANIC_TEXT_MAX + 100);
}
END_TEST

static void at_exit(void)
{
	dprintf(STDERR_FILENO, "atexit\n");
}

static void do_fatal(void)
{
	atexit(at_exit);
	fatal(EX_CONFIG, "no such %s", "file");
}

START_TEST(test_fatal_logs_and_exits_with_the_code)
{
	struct child c;

	child_run(&c, do_fatal);
	assert_exited(&c, EX_CONFIG);
	ck_assert_ptr_nonnull(strstr(c.text, " error: no such file\natexit\n"));
}
END_TEST

static void say_goodbye(const char *text)
{
	dprintf(STDERR_FILENO, "hook: %s\n", text);
}

static void do_fatal_with_hook(void)
{
	fatal_set_hook(say_goodbye);
	fatal(EX_OSERR, "no memory");
}

static void do_fatal_without_hook(void)
{
	fatal_set_hook(say_goodbye);
	fatal_set_hook(NULL);
	fatal(EX_OSERR, "no memory");
}

START_TEST(test_fatal_calls_its_hook_before_the_exit)
{
	struct child c;

	child_run(&c, do_fatal_with_hook);
	assert_exited(&c, EX_OSERR);
	ck_assert_ptr_nonnull(strstr(c.text, "error: no memory\nhook: no memory\n"));
	child_run(&c, do_fatal_without_hook);
	assert_exited(&c, EX_OSERR);
	ck_assert_ptr_null(strstr(c.text, "hook"));
}
END_TEST

static void do_assert_true(void)
{
	int n = 1;

	BH_ASSERT(n++ == 1);
	BH_ASSERT(n == 2);
}

static void do_assert_false(void)
{
	BH_ASSERT(1 + 1 == 3);
}

static void do_never(void)
{
	BH_NEVER("two is not three");
}

START_TEST(test_assert_names_place_and_expression)
{
	struct child c;

	child_run(&c, do_assert_true);
	assert_exited(&c, 0);
	child_run(&c, do_assert_false);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "test_base_panic.c:"));
	ck_assert_ptr_nonnull(strstr(c.text, "assertion failed: 1 + 1 == 3\n"));
	child_run(&c, do_never);
	assert_killed_by(&c, SIGABRT);
	ck_assert_ptr_nonnull(strstr(c.text, "unreachable: two is not three\n"));
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_panic_writes_one_line_and_aborts),
		TEST(test_panic_calls_the_hook_first),
		TEST(test_panic_in_the_hook_does_not_recurse),
		TEST(test_panic_cuts_a_long_text),
		TEST(test_fatal_logs_and_exits_with_the_code),
		TEST(test_fatal_calls_its_hook_before_the_exit),
		TEST(test_assert_names_place_and_expression),
	};

	return RUN_TESTS("base/panic", tests);
}
