#include "bulkhead/base/rand.h"

#include <string.h>

#include "test_base.h"
#include "test_child.h"

START_TEST(test_seed_is_splitmix64)
{
	/* The first outputs of SplitMix64 for this seed, from its authors' program. */
	static const uint64_t expected[4] = { UINT64_C(6457827717110365317),
					      UINT64_C(3203168211198807973),
					      UINT64_C(9817491932198370423),
					      UINT64_C(4593380528125082431) };
	struct rng r;

	rng_seed(&r, 1234567);
	ck_assert_mem_eq(r.s, expected, sizeof(expected));
}
END_TEST

START_TEST(test_sequence_is_xoshiro256_star_star)
{
	/* From the authors' program with the state 1, 2, 3, 4. */
	static const uint64_t expected[] = { 11520,
					     0,
					     1509978240,
					     UINT64_C(1215971899390074240),
					     UINT64_C(1216172134540287360),
					     UINT64_C(607988272756665600),
					     UINT64_C(16172922978634559625),
					     UINT64_C(8476171486693032832) };
	struct rng r = { { 1, 2, 3, 4 } };

	for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++)
		ck_assert_uint_eq(rng_u64(&r), expected[i]);
}
END_TEST

START_TEST(test_below_is_in_range_and_even)
{
	static const uint64_t limits[] = { 1, 2, 3, 7, 1000, (UINT64_C(1) << 63) + 1, UINT64_MAX };
	unsigned int hits[6] = { 0 };
	unsigned int low_third = 0;
	struct rng r;

	rng_seed(&r, 0);
	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
		for (int k = 0; k < 1000; k++)
			ck_assert_uint_lt(rng_below(&r, limits[i]), limits[i]);

	for (int i = 0; i < 60000; i++)
		hits[rng_below(&r, 6)]++;
	for (size_t i = 0; i < 6; i++) {
		ck_assert_uint_gt(hits[i], 9500);
		ck_assert_uint_lt(hits[i], 10500);
	}

	/* Reduction by a plain modulus would put half of all numbers into the lowest third. */
	for (int i = 0; i < 30000; i++)
		low_third += rng_below(&r, UINT64_MAX / 4 * 3) < UINT64_MAX / 4;
	ck_assert_uint_gt(low_third, 9500);
	ck_assert_uint_lt(low_third, 10500);
}
END_TEST

static void below_zero(void)
{
	struct rng r;

	rng_seed(&r, 1);
	rng_below(&r, 0);
}

START_TEST(test_below_zero_panics)
{
	struct child c;

	child_run(&c, below_zero);
	assert_killed_by(&c, SIGABRT);
}
END_TEST

START_TEST(test_rand_bytes_fills_exactly)
{
	unsigned char a[1000], b[1000];
	size_t equal = 0;

	memset(a, 0xa5, sizeof(a));
	rand_bytes(a, 0);
	ck_assert_uint_eq(a[0], 0xa5);
	rand_bytes(a + 1, sizeof(a) - 2);
	ck_assert_uint_eq(a[0], 0xa5);
	ck_assert_uint_eq(a[sizeof(a) - 1], 0xa5);
	rand_bytes(b, sizeof(b));
	for (size_t i = 1; i < sizeof(a) - 1; i++)
		equal += a[i] == b[i];
	ck_assert_uint_lt(equal, 50);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_seed_is_splitmix64),         TEST(test_sequence_is_xoshiro256_star_star),
		TEST(test_below_is_in_range_and_even), TEST(test_below_zero_panics),
		TEST(test_rand_bytes_fills_exactly),
	};

	return RUN_TESTS("base/rand", tests);
}
