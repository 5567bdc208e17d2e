#include "bulkhead/ipc/clockpage.h"

#include "bulkhead/base/clock.h"
#include "test_base.h"

START_TEST(test_age_is_at_most_the_uptime)
{
	enum { HOUR_MS = 3600000 };
	struct clockpage page = { .started_mono_ms = clock_mono_ms() - 2 * HOUR_MS };
	uint64_t now_ms = clock_real_ms();

	ck_assert_uint_eq(clockpage_age_ms(&page, now_ms) / HOUR_MS, 0);
	ck_assert_uint_eq(clockpage_age_ms(&page, now_ms - 3 * HOUR_MS / 2) / HOUR_MS, 1);
	ck_assert_uint_eq(clockpage_age_ms(&page, 0) / HOUR_MS, 2);
	ck_assert_uint_eq(clockpage_age_ms(&page, now_ms + HOUR_MS) / HOUR_MS, 2);
}
END_TEST

START_TEST(test_room_below_a_share_of_the_limit)
{
	struct node_memory m = { .limit = 1000, .used = 850 };

	ck_assert_int_eq(node_memory_room(&m, 90), 50);
	ck_assert_int_eq(node_memory_room(&m, 97), 120);
	m.used = 971;
	ck_assert_int_eq(node_memory_room(&m, 90), -71);
	ck_assert_int_eq(node_memory_room(&m, 97), -1);
	m.without_loans = 890;
	ck_assert_int_eq(node_memory_room(&m, 90), 10);
	ck_assert_int_eq(node_memory_room(&m, 97), -1);
	m.without_loans = 0;
	m.limit = 99; /* rounds down, but not the whole to zero */
	m.used = 0;
	ck_assert_int_eq(node_memory_room(&m, 90), 89);
	m.limit = INT64_MAX;
	ck_assert_int_gt(node_memory_room(&m, 97), INT64_MAX / 100 * 96);
	m.limit = 0;
	m.used = UINT64_MAX / 4;
	ck_assert_int_eq(node_memory_room(&m, 90), INT64_MAX);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_age_is_at_most_the_uptime),
		TEST(test_room_below_a_share_of_the_limit),
	};

	return RUN_TESTS("ipc/clockpage", tests);
}
