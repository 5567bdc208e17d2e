#include "bulkhead/base/mem.h"

#include <stdint.h>
#include <string.h>
#include <sysexits.h>

#include "test_base.h"
#include "test_child.h"

START_TEST(test_counts_what_is_allocated)
{
	size_t before = mem_used();
	char *p = mem_alloc(1000);
	size_t one = mem_used() - before;

	ck_assert_uint_ge(one, 1000);
	memset(p, 1, 1000);
	p = mem_realloc(p, 100000);
	ck_assert_uint_ge(mem_used() - before, 100000);
	for (size_t i = 0; i < 1000; i++)
		ck_assert_int_eq(p[i], 1);
	p = mem_realloc(p, 10);
	ck_assert_uint_lt(mem_used() - before, 100000);
	mem_free(p);
	ck_assert_uint_eq(mem_used(), before);
	mem_free(NULL);
	ck_assert_uint_eq(mem_used(), before);
}
END_TEST

START_TEST(test_zero_bytes_is_a_block)
{
	size_t before = mem_used();
	void *blocks[] = { mem_alloc(0), mem_calloc(0, 8), mem_realloc(NULL, 0),
			   mem_memdup(NULL, 0) };
	size_t n = sizeof(blocks) / sizeof(blocks[0]);

	for (size_t i = 0; i < n; i++) {
		ck_assert_ptr_nonnull(blocks[i]);
		for (size_t k = 0; k < i; k++)
			ck_assert_ptr_ne(blocks[i], blocks[k]);
	}
	for (size_t i = 0; i < n; i++)
		mem_free(blocks[i]);
	ck_assert_uint_eq(mem_used(), before);
}
END_TEST

START_TEST(test_copies_and_zeroes)
{
	char *s = mem_strdup("bulkhead");
	char *d = mem_memdup("a\0b", 3);
	unsigned char *z = mem_calloc(100, 7);

	ck_assert_str_eq(s, "bulkhead");
	ck_assert_int_eq(memcmp(d, "a\0b", 3), 0);
	for (size_t i = 0; i < 700; i++)
		ck_assert_uint_eq(z[i], 0);
	mem_free(s);
	mem_free(d);
	mem_free(z);
}
END_TEST

/* Volatile, so that the compiler does not warn about sizes it can see. */
static volatile size_t huge = SIZE_MAX / 2 + 1;

static void calloc_overflow(void)
{
	mem_free(mem_calloc(huge, 2));
}

static void alloc_huge(void)
{
	mem_free(mem_alloc(huge));
}

START_TEST(test_out_of_memory_is_fatal)
{
	struct child c;

	child_run(&c, calloc_overflow);
	assert_exited(&c, EX_OSERR);
	ck_assert_ptr_nonnull(strstr(c.text, "out of memory"));
#ifndef __SANITIZE_ADDRESS__ /* its malloc ends the process by itself */
	child_run(&c, alloc_huge);
	assert_exited(&c, EX_OSERR);
	ck_assert_ptr_nonnull(strstr(c.text, "out of memory"));
#else
	(void)alloc_huge;
#endif
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_counts_what_is_allocated),
		TEST(test_zero_bytes_is_a_block),
		TEST(test_copies_and_zeroes),
		TEST(test_out_of_memory_is_fatal),
	};

	return RUN_TESTS("base/mem", tests);
}
