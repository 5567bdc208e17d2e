/*
 * Figures for people: sizes and percentiles of INFO, series of latency samples, LATENCY GRAPH.
 */
#include <check.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "../../src/proxy/commands/commands.h"
#include "../../src/proxy/stats/stats.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/info/info.h"

START_TEST(sizes)
{
	static const struct {
		uint64_t bytes;
		const char *want;
	} cases[] = {
		{ 0, "0B" },
		{ 1023, "1023B" },
		{ 1024, "1.00K" },
		{ 916336, "894.86K" },
		{ 12140544, "11.58M" },
		{ 25276510208, "23.54G" },
		{ 1ull << 40, "1.00T" },
		{ UINT64_MAX, "16384.00P" },
	};
	char text[INFO_HUMAN_MAX];

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		ck_assert_str_eq(info_human(text, cases[i].bytes), cases[i].want);
}
END_TEST

START_TEST(percentiles)
{
	uint64_t buckets[LATENCY_BUCKETS] = { 0 };

	ck_assert_uint_eq(info_percentile(buckets, 50), 0);
	ck_assert_uint_eq(info_percentile(buckets, 100), 0);
	buckets[latency_bucket(0)] = 50;
	buckets[latency_bucket(9)] = 49;
	buckets[latency_bucket(1000)] = 1;
	ck_assert_uint_eq(info_percentile(buckets, 0), 1);
	ck_assert_uint_eq(info_percentile(buckets, 50), 1);
	ck_assert_uint_eq(info_percentile(buckets, 51), 10);
	ck_assert_uint_eq(info_percentile(buckets, 99), 10);
	ck_assert_uint_eq(info_percentile(buckets, 99.9), 1024);
	ck_assert_uint_eq(info_percentile(buckets, 100), 1024);
}
END_TEST

/* Every time lies at or below its bucket's top and above the one before, and the top is at most a
 * quarter too high. */
START_TEST(latency_buckets)
{
	uint64_t usec = 0;

	while (usec < UINT64_MAX / 2) {
		unsigned b = latency_bucket(usec);

		ck_assert_uint_lt(b, LATENCY_BUCKETS);
		if (usec <= 1ull << 32) {
			ck_assert_uint_ge(latency_bucket_top(b), usec);
			ck_assert_uint_le(latency_bucket_top(b), usec + usec / 4 + 1);
			ck_assert(b == 0 || latency_bucket_top(b - 1) < usec);
		}
		usec += usec < 100000 ? 1 : usec / 99;
	}
	ck_assert_uint_eq(latency_bucket_top(LATENCY_BUCKETS - 1), 1ull << 32);
	ck_assert_uint_eq(latency_bucket(UINT64_MAX), LATENCY_BUCKETS - 1);
}
END_TEST

START_TEST(one_sample_per_second)
{
	struct latency_series s = { 0 };

	latency_series_add(&s, 100, 20);
	latency_series_add(&s, 100, 60);
	latency_series_add(&s, 100, 30);
	ck_assert_uint_eq(s.count, 1);
	ck_assert_uint_eq(s.sample[0].ms, 60);
	latency_series_add(&s, 99, 10); /* the clock went back */
	ck_assert_uint_eq(s.count, 1);
	latency_series_add(&s, 101, 10);
	ck_assert_uint_eq(s.count, 2);
	ck_assert_uint_eq(s.max_ms, 60);
}
END_TEST

START_TEST(the_oldest_samples_go)
{
	struct latency_series s = { 0 };

	for (uint64_t i = 1; i <= LATENCY_SAMPLES + 5; i++)
		latency_series_add(&s, i, 1000 - i);
	ck_assert_uint_eq(s.count, LATENCY_SAMPLES);
	ck_assert_uint_eq(s.sample[0].second, 6);
	ck_assert_uint_eq(s.sample[LATENCY_SAMPLES - 1].second, LATENCY_SAMPLES + 5);
	ck_assert_uint_eq(s.max_ms, 999);
}
END_TEST

START_TEST(series_of_two_proxies)
{
	struct latency_series a = { 0 }, b = { 0 };

	latency_series_add(&a, 10, 5);
	latency_series_add(&a, 12, 7);
	latency_series_add(&b, 9, 1);
	latency_series_add(&b, 12, 9);
	latency_series_add(&b, 13, 2);
	latency_series_merge(&a, &b);
	ck_assert_uint_eq(a.count, 4);
	ck_assert_uint_eq(a.max_ms, 9);
	for (uint32_t i = 0; i + 1 < a.count; i++)
		ck_assert_uint_lt(a.sample[i].second, a.sample[i + 1].second);
	ck_assert_uint_eq(a.sample[2].second, 12);
	ck_assert_uint_eq(a.sample[2].ms, 9);
}
END_TEST

START_TEST(graph)
{
	struct latency_series s = { 0 };
	struct buf out;

	latency_series_add(&s, 1000, 20);
	latency_series_add(&s, 4540, 60);
	buf_init(&out);
	latency_graph("command", &s, 4600, &out);
	buf_append(&out, "", 1);
	ck_assert_str_eq(out.data,
			 "command - high 60 ms, low 20 ms (all time high 60 ms)\n"
			 "--------------------------------------------------------------------"
			 "------------\n"
			 " #\n"
			 " |\n"
			 " |\n"
			 "_|\n"
			 "\n"
			 "11\n"
			 "hm\n");
	buf_free(&out);
}
END_TEST

/* Any series makes a chart of at most 80 columns. */
START_TEST(graph_of_many)
{
	struct latency_series s = { 0 };
	struct buf out;

	for (uint64_t i = 1; i <= LATENCY_SAMPLES; i++)
		latency_series_add(&s, i * 100000, i % 7 * UINT32_MAX);
	buf_init(&out);
	latency_graph("command", &s, 1, &out);
	size_t column = 0;
	for (const char *p = memchr(out.data, '\n', out.len); p < out.data + out.len; p++) {
		column = *p == '\n' ? 0 : column + 1;
		ck_assert_uint_le(column, 80);
		ck_assert_ptr_nonnull(memchr("\n -_o#|0123456789smhd", *p, 21));
	}
	buf_free(&out);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("proxy_figures");
	TCase *tc = tcase_create("figures");
	SRunner *runner;
	int failed;

	tcase_add_test(tc, sizes);
	tcase_add_test(tc, percentiles);
	tcase_add_test(tc, latency_buckets);
	tcase_add_test(tc, one_sample_per_second);
	tcase_add_test(tc, the_oldest_samples_go);
	tcase_add_test(tc, series_of_two_proxies);
	tcase_add_test(tc, graph);
	tcase_add_test(tc, graph_of_many);
	suite_add_tcase(suite, tc);
	runner = srunner_create(suite);
	srunner_run_all(runner, CK_NORMAL);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed == 0 ? 0 : 1;
}
