/* When a participant leaves its coordinator's CPU, in simulated time; and the move itself. */
#include "crossshard/cpu_sharing.h"

#include <sched.h>

#include "test_base.h"

#define US 1000ull
#define MS 1000000ull
#define SECOND 1000000000ull

struct host {
	/* The time between two waits: on the coordinator's CPU, and on the other one. */
	uint64_t shared_gap_ns, apart_gap_ns;
	/* If not 0: the waits of a transaction, after which both workers wake up on one CPU. */
	unsigned waits_per_sleep;
};

static struct cpu_sharing sharing;
static uint64_t now_ns, waits, moves;

static void setup(void)
{
	sharing = (struct cpu_sharing){ 0 };
	now_ns = SECOND;
	waits = moves = 0;
}

/* Returns the percentage of the time on the other CPU. The kernel undoes a move after 20 ms. */
static uint64_t percent_apart(struct host host, uint64_t ns)
{
	uint64_t apart_until_ns = 0, apart_ns = 0;
	for (const uint64_t end_ns = now_ns + ns; now_ns < end_ns; waits++) {
		const unsigned length = host.waits_per_sleep ? host.waits_per_sleep : 2;
		if (host.waits_per_sleep && waits % length == 0)
			apart_until_ns = 0;
		if (cpu_sharing_note(&sharing, waits / length, now_ns >= apart_until_ns, now_ns)) {
			ck_assert_uint_ge(now_ns, apart_until_ns);
			moves++;
			apart_until_ns = now_ns + 20 * MS;
		}
		const bool is_apart = now_ns < apart_until_ns;
		apart_ns += is_apart ? host.apart_gap_ns : 0;
		now_ns += is_apart ? host.apart_gap_ns : host.shared_gap_ns;
	}
	return 100 * apart_ns / ns;
}

static const struct host idle = { 10 * US, 3 * US, 0 }, busy = { 10 * US, 3 * MS, 0 };

START_TEST(test_only_a_dense_run_on_one_cpu_causes_a_move)
{
	setup();
	ck_assert_uint_eq(percent_apart((struct host){ MS, MS, 0 }, SECOND), 0);
	ck_assert_uint_ge(percent_apart(idle, SECOND), 90);
}
END_TEST

START_TEST(test_moves_that_do_not_help_become_rare)
{
	setup();
	ck_assert_uint_le(percent_apart(busy, 20 * SECOND), 2);
	ck_assert_uint_ge(percent_apart(idle, 20 * SECOND), 80);
}
END_TEST

START_TEST(test_a_long_transaction_repeats_the_move)
{
	setup();
	ck_assert_uint_ge(percent_apart((struct host){ 10 * US, 3 * US, 32 }, SECOND), 75);
	const uint64_t before = moves;
	(void)percent_apart((struct host){ 10 * US, 3 * MS, 32 }, 20 * SECOND);
	ck_assert_uint_le(moves - before, 30);
}
END_TEST

START_TEST(test_a_short_transaction_does_not)
{
	setup();
	(void)percent_apart((struct host){ 10 * US, 3 * US, 2 }, SECOND);
	ck_assert_uint_le(moves, SECOND / (8 * MS));
}
END_TEST

START_TEST(test_the_end_of_a_burst_is_no_failed_move)
{
	setup();
	for (int burst = 0; burst < 100; burst++) {
		ck_assert_uint_ge(percent_apart(idle, 5 * MS), 70);
		now_ns += 50 * MS;
	}
}
END_TEST

START_TEST(test_a_lost_time_slice_pauses_yielding)
{
	setup();
	cpu_sharing_note_yield(&sharing, now_ns - 50 * US, now_ns);
	ck_assert(cpu_sharing_may_yield(&sharing, now_ns));
	cpu_sharing_note_yield(&sharing, now_ns - 3 * MS, now_ns);
	ck_assert(!cpu_sharing_may_yield(&sharing, now_ns + 20 * MS));
	ck_assert(cpu_sharing_may_yield(&sharing, now_ns + 30 * MS));
}
END_TEST

START_TEST(test_a_move_keeps_the_set_of_cpus)
{
	cpu_set_t before, after;
	ck_assert_int_eq(sched_getaffinity(0, sizeof(before), &before), 0);
	for (int round = 0; round < 2; round++) {
		cpu_leave(sched_getcpu());
		ck_assert_int_eq(sched_getaffinity(0, sizeof(after), &after), 0);
		ck_assert(CPU_EQUAL(&before, &after));
		CPU_ZERO(&before); /* then as pinned by an operator */
		CPU_SET(sched_getcpu(), &before);
		ck_assert_int_eq(sched_setaffinity(0, sizeof(before), &before), 0);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_only_a_dense_run_on_one_cpu_causes_a_move),
		TEST(test_moves_that_do_not_help_become_rare),
		TEST(test_a_long_transaction_repeats_the_move),
		TEST(test_a_short_transaction_does_not),
		TEST(test_the_end_of_a_burst_is_no_failed_move),
		TEST(test_a_lost_time_slice_pauses_yielding),
		TEST(test_a_move_keeps_the_set_of_cpus),
	};

	return RUN_TESTS("worker/cpu_sharing", tests);
}
