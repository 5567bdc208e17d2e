/* When a worker suspends SCHED_BATCH, in simulated time. */
#include "worker-local.h"

#include <sched.h>

#include "bulkhead/base/thread.h"
#include "test_base.h"

#define MS 1000000ull

/* What a tick of 100 ms adds. */
static const struct schedstat starved = { 3 * MS, 80 * MS, 100 };
static const struct schedstat behind_a_proxy = { 10 * MS, 40 * MS, 2000 };
static const struct schedstat saturated = { 40 * MS, 60 * MS, 30 };
static const struct schedstat idle_on_a_busy_host = { MS / 20, 2 * MS, 1 };

static struct batch_policy policy;
static struct schedstat totals;
static uint64_t now_ms;

/* Returns after how many of the ticks the worker had SCHED_BATCH. */
static unsigned run(const struct schedstat *tick, unsigned ticks)
{
	unsigned with_batch = 0;
	for (unsigned i = 0; i < ticks; i++) {
		totals.running_ns += tick->running_ns;
		totals.waiting_ns += tick->waiting_ns;
		totals.slices += tick->slices;
		now_ms += 100;
		with_batch += batch_policy_decide(&policy, &totals, now_ms);
	}
	return with_batch;
}

START_TEST(test_the_servers_own_load_keeps_it)
{
	ck_assert_uint_eq(run(&behind_a_proxy, 100), 100);
	ck_assert_uint_eq(run(&saturated, 100), 100);
}
END_TEST

START_TEST(test_attempts_become_rare_on_a_busy_host)
{
	ck_assert_uint_eq(run(&starved, 5), 0);
	ck_assert_uint_le(run(&starved, 600), 7);
	ck_assert_uint_eq(run(&starved, 3210), 10);
}
END_TEST

START_TEST(test_a_calm_time_resets_the_pause)
{
	(void)run(&starved, 1000);
	ck_assert_uint_ge(run(&behind_a_proxy, 1000), 680);
	ck_assert_uint_eq(run(&starved, 1), 0);
	ck_assert_uint_eq(run(&behind_a_proxy, 10), 6);
}
END_TEST

START_TEST(test_rare_waits_add_up)
{
	ck_assert_uint_eq(run(&idle_on_a_busy_host, 12), 9);
}
END_TEST

START_TEST(test_an_inherited_idle_policy_is_kept)
{
	const struct sched_param zero = { 0 };
	ck_assert_int_eq(thread_batch_policy(), SCHED_BATCH);
	ck_assert_int_eq(sched_setscheduler(0, SCHED_IDLE, &zero), 0);
	thread_run_in_background();
	ck_assert_int_eq(sched_getscheduler(0), SCHED_IDLE);
	(void)sched_setscheduler(0, SCHED_OTHER, &zero); /* where allowed, to exit sooner */
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_the_servers_own_load_keeps_it),
		TEST(test_attempts_become_rare_on_a_busy_host),
		TEST(test_a_calm_time_resets_the_pause),
		TEST(test_rare_waits_add_up),
		TEST_SLOW(test_an_inherited_idle_policy_is_kept),
	};

	return RUN_TESTS("worker/scheduling", tests);
}
