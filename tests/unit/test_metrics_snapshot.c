/* Samples on their way from the supervisor to Prometheus' text, and rates between two readings. */
#include "bulkhead/metrics/snapshot.h"

#include <string.h>

#include "bulkhead/ipc/histogram.h"
#include "test_base.h"

/* Writes 3 records. The samples of one family are apart. */
static struct buf write_records(uint64_t calls, uint64_t usec)
{
	struct buf records = { 0 };
	struct metrics_writer w = { .out = &records };
	uint64_t counts[LATENCY_BUCKETS] = { 0 };

	counts[latency_bucket(usec)] = calls;
	metrics_label_number(&w, "shard", 10);
	metrics_sample(&w, "b_total", "B.", 7);
	metrics_histogram(&w, "a_seconds", "A.", counts, 12, calls * usec);
	metrics_label_number(&w, "shard", 1);
	metrics_label(&w, "text", "\"\t\\");
	metrics_sample(&w, "b_total", "B.", (double)calls);
	buf_free(&w.labels);
	return records;
}

static struct snapshot take(uint64_t calls, uint64_t usec)
{
	struct buf records = write_records(calls, usec);
	struct snapshot s = { 0 };

	snapshot_load(&s, records.data, records.len);
	buf_free(&records);
	return s;
}

START_TEST(test_the_text_groups_families_and_escapes_labels)
{
	struct snapshot s = take(2, 100);
	struct buf text = { 0 };

	snapshot_write_text(&s, &text);
	buf_append(&text, "", 1);
	ck_assert_str_eq(text.data, "# HELP bulkhead_a_seconds A.\n"
				    "# TYPE bulkhead_a_seconds histogram\n"
				    "bulkhead_a_seconds_bucket{le=\"1e-06\"} 0\n"
				    "bulkhead_a_seconds_bucket{le=\"0.004096\"} 2\n"
				    "bulkhead_a_seconds_bucket{le=\"16.777216\"} 2\n"
				    "bulkhead_a_seconds_bucket{le=\"+Inf\"} 2\n"
				    "bulkhead_a_seconds_sum 0.0002\n"
				    "bulkhead_a_seconds_count 2\n"
				    "# HELP bulkhead_b_total B.\n"
				    "# TYPE bulkhead_b_total counter\n"
				    "bulkhead_b_total{shard=\"10\"} 7\n"
				    "bulkhead_b_total{shard=\"1\",text=\"\\\"\\\\x09\\\\\"} 2\n");
	buf_free(&text);
	snapshot_fini(&s);
}
END_TEST

START_TEST(test_counters_grow_from_zero_after_a_reset)
{
	struct snapshot few = take(2, 100), many = take(9, 100);
	struct histogram grown = { 0 }, reset = { 0 };

	ck_assert_double_eq(sample_increase(snapshot_find(&many, "b_total", "shard\t1\t"), &few),
			    7);
	ck_assert_double_eq(sample_increase(snapshot_find(&few, "b_total", "shard\t1\t"), &many),
			    2);
	histogram_add(&grown, snapshot_next(&many, "a_seconds", NULL), &few);
	histogram_add(&reset, snapshot_next(&few, "a_seconds", NULL), &many);
	ck_assert_double_eq(grown.calls[grown.count - 1], 7);
	ck_assert_double_eq(reset.calls[reset.count - 1], 2);
	ck_assert_double_eq_tol(histogram_quantile(&grown, 0.5), (1 + 4096) / 2e6, 1e-9);
	snapshot_fini(&few);
	snapshot_fini(&many);
}
END_TEST

START_TEST(test_an_incomplete_record_is_dropped)
{
	struct buf records = write_records(2, 100);
	struct snapshot s = { 0 };

	for (size_t len = 0; len < records.len; len++) {
		snapshot_load(&s, records.data, len);
		ck_assert_uint_lt(s.count, 3);
	}
	ck_assert_uint_eq(s.count, 2);
	snapshot_fini(&s);
	buf_free(&records);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST(test_the_text_groups_families_and_escapes_labels),
					    TEST(test_counters_grow_from_zero_after_a_reset),
					    TEST(test_an_incomplete_record_is_dropped) };

	return RUN_TESTS("metrics/snapshot", tests);
}
