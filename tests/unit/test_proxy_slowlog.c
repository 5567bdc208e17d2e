/*
 * Command lines of the slow log: what is kept of them, and what is shown. Texts compared with
 * redis-server 7.0.15.
 */
#include <check.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../src/proxy/stats/stats.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/rand.h"

#define SLOW_LINE_BYTES_MAX (4 + SLOW_ARGS_MAX * (4 + SLOW_ARG_BYTES))

static struct buf line, shown;

static void setup(void)
{
	buf_init(&line);
	buf_init(&shown);
}

static void teardown(void)
{
	buf_free(&line);
	buf_free(&shown);
}

static struct arg word(const char *text)
{
	return (struct arg){ (const uint8_t *)text, (uint32_t)strlen(text) };
}

static void collect(void *arg, const char *text, size_t len)
{
	buf_append(arg, text, len);
	buf_append(arg, "|", 1);
}

static const char *texts(uint32_t want)
{
	buf_clear(&shown);
	ck_assert(slow_is_valid((const uint8_t *)line.data, line.len));
	ck_assert_uint_eq(slow_texts((const uint8_t *)line.data, line.len, collect, &shown), want);
	buf_append(&shown, "", 1);
	return shown.data;
}

START_TEST(short_lines_are_kept_whole)
{
	struct arg argv[] = { word("SET"), word(""), word("a b") };

	slow_pack(&line, 3, argv);
	ck_assert_str_eq(texts(3), "SET||a b|");
}
END_TEST

START_TEST(long_arguments_are_cut)
{
	char big[400], want[400];
	struct arg argv[] = { word("SET"),
			      { (const uint8_t *)big, 128 },
			      { (const uint8_t *)big, 129 },
			      { (const uint8_t *)big, 400 } };

	memset(big, 'x', sizeof(big));
	slow_pack(&line, 4, argv);
	snprintf(want, sizeof(want), "SET|%.128s|%.128s... (1 more bytes)|", big, big);
	ck_assert_ptr_nonnull(strstr(texts(4), want));
	snprintf(want, sizeof(want), "|%.128s... (272 more bytes)|", big);
	ck_assert_ptr_nonnull(strstr(texts(4), want));
}
END_TEST

START_TEST(the_last_of_32_tells_how_many_are_missing)
{
	struct arg argv[100];

	for (int i = 0; i < 100; i++)
		argv[i] = word("a");
	slow_pack(&line, 32, argv);
	ck_assert_ptr_null(strstr(texts(32), "more"));
	buf_clear(&line);
	slow_pack(&line, 33, argv);
	ck_assert_ptr_nonnull(strstr(texts(32), "|... (2 more arguments)|"));
	buf_clear(&line);
	slow_pack(&line, 100, argv);
	ck_assert_ptr_nonnull(strstr(texts(32), "|... (69 more arguments)|"));
	ck_assert_uint_le(line.len, SLOW_LINE_BYTES_MAX);
}
END_TEST

START_TEST(malformed_lines_are_refused)
{
	struct arg argv[] = { word("GET"), word("key") };

	slow_pack(&line, 2, argv);
	for (size_t n = 0; n < line.len; n++) {
		uint8_t *cut = malloc(n + 1);

		memcpy(cut, line.data, n);
		ck_assert(!slow_is_valid(cut, n));
		free(cut);
	}
	ck_assert(slow_is_valid((const uint8_t *)line.data, line.len));
	buf_append(&line, "x", 1);
	ck_assert(!slow_is_valid((const uint8_t *)line.data, line.len));
}
END_TEST

/* Whatever another process sends, it is refused or can be shown. Run under AddressSanitizer. */
START_TEST(random_bytes_do_no_harm)
{
	struct rng r;

	rng_seed(&r, 7);
	for (int round = 0; round < 20000; round++) {
		size_t n = rng_below(&r, 40);
		uint8_t *bytes = malloc(n + 1);

		for (size_t i = 0; i < n; i++)
			bytes[i] = (uint8_t)rng_below(&r, 4);
		if (slow_is_valid(bytes, n)) {
			buf_clear(&shown);
			ck_assert_uint_le(slow_texts(bytes, n, collect, &shown), SLOW_ARGS_MAX);
		}
		free(bytes);
	}
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("proxy_slowlog");
	TCase *tc = tcase_create("lines");
	SRunner *runner;
	int failed;

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, short_lines_are_kept_whole);
	tcase_add_test(tc, long_arguments_are_cut);
	tcase_add_test(tc, the_last_of_32_tells_how_many_are_missing);
	tcase_add_test(tc, malformed_lines_are_refused);
	tcase_add_test(tc, random_bytes_do_no_harm);
	suite_add_tcase(suite, tc);
	runner = srunner_create(suite);
	srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? 0 : 1;
}
