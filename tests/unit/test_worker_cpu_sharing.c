/* When a participant leaves its coordinator's CPU, in simulated time; and the move itself. */
#include "crossshard/cpu_sharing.h"

#include <sched.h>

#include "test_base.h"

#define US 1000ull
#define SECOND 1000000000ull

/* Moves in a second of transactions, of which every `apart_every`th is on another CPU. */
static unsigned count_moves(uint64_t gap_ns, unsigned apart_every)
{
	struct cpu_sharing sharing = { 0 };
	unsigned moves = 0;
	for (uint64_t n = 1; n * gap_ns <= SECOND; n++)
		moves += cpu_sharing_note(&sharing, n % apart_every != 0, SECOND + n * gap_ns);
	return moves;
}

START_TEST(test_only_a_dense_run_on_one_cpu_causes_a_move)
{
	ck_assert_uint_eq(count_moves(50 * US, 1), 0);
	ck_assert_uint_eq(count_moves(50 * US, 10), 0);
	ck_assert_uint_eq(count_moves(1000 * US, UINT32_MAX), 0);
	ck_assert_uint_gt(count_moves(50 * US, UINT32_MAX), 0);
}
END_TEST

START_TEST(test_moves_that_do_not_help_become_rare)
{
	ck_assert_uint_le(count_moves(10 * US, UINT32_MAX), 40);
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
		TEST(test_a_move_keeps_the_set_of_cpus),
	};

	return RUN_TESTS("worker/cpu_sharing", tests);
}
