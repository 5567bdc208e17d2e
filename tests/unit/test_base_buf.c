#include "bulkhead/base/buf.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "test_base.h"
#include "test_child.h"

START_TEST(test_append_and_consume)
{
	struct buf b;

	buf_init(&b);
	buf_append(&b, NULL, 0);
	ck_assert_ptr_null(b.data);
	buf_append(&b, "abc", 3);
	buf_append_str(&b, "defg");
	buf_consume(&b, 0);
	ck_assert_mem_eq(b.data, "abcdefg", 7);
	buf_consume(&b, 2);
	ck_assert_uint_eq(b.len, 5);
	ck_assert_mem_eq(b.data, "cdefg", 5);
	buf_consume(&b, 5);
	ck_assert_uint_eq(b.len, 0);
	buf_free(&b);
}
END_TEST

START_TEST(test_memory_doubles_stays_and_goes)
{
	size_t before = mem_used();
	struct buf b;
	size_t growths = 0, cap = 0;

	buf_init(&b);
	for (int i = 0; i < 100000; i++) {
		buf_append(&b, "x", 1);
		growths += b.cap != cap;
		cap = b.cap;
	}
	ck_assert_uint_le(growths, 17);
	buf_clear(&b);
	ck_assert_uint_eq(b.len, 0);
	ck_assert_uint_eq(b.cap, cap);
	buf_reserve(&b, cap);
	ck_assert_uint_eq(b.cap, cap);
	buf_reserve(&b, cap + 1);
	ck_assert_uint_eq(b.cap, 2 * cap);
	buf_free(&b);
	ck_assert_ptr_null(b.data);
	ck_assert_uint_eq(b.cap, 0);
	ck_assert_uint_eq(mem_used(), before);
}
END_TEST

START_TEST(test_printf_at_every_fill)
{
	struct buf b;

	/* The text fits exactly, by one less and by one more, for some of these. */
	for (int fill = 0; fill < 200; fill++) {
		buf_init(&b);
		buf_printf(&b, "%*s", fill, "");
		buf_printf(&b, "<%d|%s>", fill, "text");
		buf_printf(&b, "%s", "");
		ck_assert_uint_le(b.len, b.cap);
		buf_append(&b, "", 1);
		ck_assert_int_eq(atoi(b.data + fill + 1), fill);
		ck_assert_str_eq(b.data + b.len - 7, "|text>");
		buf_free(&b);
	}
}
END_TEST

static void consume_too_much(void)
{
	struct buf b;

	buf_init(&b);
	buf_append_str(&b, "abc");
	buf_consume(&b, 4);
}

static void reserve_too_much(void)
{
	struct buf b;

	buf_init(&b);
	buf_append_str(&b, "abc");
	buf_reserve(&b, BUF_SIZE_MAX - 2);
}

START_TEST(test_misuse_panics)
{
	struct child c;

	child_run(&c, consume_too_much);
	assert_killed_by(&c, SIGABRT);
	child_run(&c, reserve_too_much);
	assert_killed_by(&c, SIGABRT);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_append_and_consume),
		TEST(test_memory_doubles_stays_and_goes),
		TEST(test_printf_at_every_fill),
		TEST(test_misuse_panics),
	};

	return RUN_TESTS("base/buf", tests);
}
