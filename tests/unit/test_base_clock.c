#include "bulkhead/base/clock.h"

#include <time.h>

#include "test_base.h"

static uint64_t libc_ns(clockid_t id)
{
	struct timespec ts;

	ck_assert_int_eq(clock_gettime(id, &ts), 0);
	return (uint64_t)ts.tv_sec * 1000000000 + (uint64_t)ts.tv_nsec;
}

START_TEST(test_every_clock_is_libcs_in_its_unit)
{
	/* Often enough to meet every part of a second; the real clock is taken not to step. */
	for (int i = 0; i < 1000; i++) {
		uint64_t mono = libc_ns(CLOCK_BOOTTIME);
		uint64_t real = libc_ns(CLOCK_REALTIME);
		uint64_t mono_ns = clock_mono_ns(), mono_ms = clock_mono_ms();
		uint64_t real_us = clock_real_us(), real_ms = clock_real_ms();

		ck_assert_uint_ge(mono_ns, mono);
		ck_assert_uint_ge(mono_ms, mono / 1000000);
		ck_assert_uint_ge(real_us, real / 1000);
		ck_assert_uint_ge(real_ms, real / 1000000);
		mono = libc_ns(CLOCK_BOOTTIME);
		real = libc_ns(CLOCK_REALTIME);
		ck_assert_uint_le(mono_ns, mono);
		ck_assert_uint_le(mono_ms, mono / 1000000);
		ck_assert_uint_le(real_us, real / 1000);
		ck_assert_uint_le(real_ms, real / 1000000);
	}
}
END_TEST

START_TEST(test_monotonic_measures_a_sleep)
{
	struct timespec ts = { .tv_nsec = 20 * 1000000 };
	uint64_t start = clock_mono_ns();

	nanosleep(&ts, NULL);
	ck_assert_uint_ge(clock_mono_ns() - start, 20 * 1000000);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_every_clock_is_libcs_in_its_unit),
		TEST(test_monotonic_measures_a_sleep),
	};

	return RUN_TESTS("base/clock", tests);
}
