/* The proxy's polling policy, in simulated time. */
#include "bulkhead/net/spinner.h"

#include "test_base.h"

#define US 1000ull
#define MS 1000000ull

enum { LIMIT_NS = 50 * US, WAITS = 10000 };

static struct spinner spinner;
static uint64_t now_ns, polled_ns;

static void setup(void)
{
	spinner = (struct spinner){ 0 };
	now_ns = polled_ns = 0;
}

/* Work comes after `gap_ns`, and each yield takes `yield_ns`. True if the proxy did not sleep. */
static bool wait_for(enum spinner_goal goal, uint64_t gap_ns, uint64_t yield_ns)
{
	uint64_t due_ns = now_ns + gap_ns;
	while (now_ns < due_ns && spinner_should_poll(&spinner, goal, LIMIT_NS, now_ns)) {
		spinner_note_yield(&spinner, now_ns, now_ns + yield_ns);
		now_ns += yield_ns;
		polled_ns += yield_ns;
	}
	bool is_awake = now_ns >= due_ns;
	now_ns = is_awake ? now_ns : due_ns;
	spinner_end_wait(&spinner, now_ns);
	return is_awake;
}

static unsigned count_awake(uint64_t gap_ns, uint64_t yield_ns)
{
	unsigned awake = 0;
	for (unsigned i = 0; i < WAITS; i++)
		awake += wait_for(SPIN_FOR_REQUEST, gap_ns, yield_ns);
	return awake;
}

START_TEST(test_an_idle_proxy_polls_once)
{
	setup();
	ck_assert_uint_eq(count_awake(20 * US, US), WAITS);
	polled_ns = 0;
	ck_assert(!wait_for(SPIN_FOR_REQUEST, 1000 * MS, US));
	ck_assert_uint_eq(polled_ns, LIMIT_NS);
	ck_assert_uint_eq(count_awake(20 * US, US), WAITS);
}
END_TEST

START_TEST(test_rare_requests_cost_little_and_polling_resumes)
{
	setup();
	ck_assert_uint_eq(count_awake(200 * US, US), 0);
	ck_assert_uint_lt(polled_ns, now_ns / 500);
	ck_assert_uint_gt(count_awake(20 * US, US), WAITS - 300);
}
END_TEST

START_TEST(test_a_slow_client_does_not_stop_polling_for_replies)
{
	setup();
	for (unsigned i = 0; i < WAITS; i++) {
		ck_assert(!wait_for(SPIN_FOR_REQUEST, 120 * US, US));
		ck_assert(wait_for(SPIN_FOR_REPLY, 20 * US, US));
	}
	ck_assert_uint_lt(polled_ns, 21 * US * WAITS);
}
END_TEST

/* Most waits are short, as in a job queue: one job is several requests in a row. */
START_TEST(test_a_light_load_stops_all_polling)
{
	setup();
	for (unsigned i = 0; i < WAITS; i++) {
		(void)wait_for(SPIN_FOR_REQUEST, i % 6 == 0 ? 400 * US : 20 * US, US);
		(void)wait_for(SPIN_FOR_REPLY, 20 * US, US);
	}
	ck_assert_uint_lt(polled_ns, 2 * MS);
	ck_assert_uint_gt(count_awake(20 * US, US), WAITS - 300);
}
END_TEST

/* Every yield gives a time slice away. Over 100 s of requests, that may happen only a few times. */
START_TEST(test_a_contended_cpu_pauses_polling)
{
	setup();
	while (now_ns < 100000 * MS)
		(void)count_awake(40 * US, 3 * MS);
	ck_assert_uint_le(polled_ns, 20 * 3 * MS);
	now_ns += 10000 * MS;
	ck_assert_uint_eq(count_awake(40 * US, US), WAITS);
	/* After a calm period, one loss pauses only briefly. */
	(void)wait_for(SPIN_FOR_REQUEST, 40 * US, 3 * MS);
	ck_assert_uint_gt(count_awake(40 * US, US), WAITS - 300);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_an_idle_proxy_polls_once),
		TEST(test_rare_requests_cost_little_and_polling_resumes),
		TEST(test_a_light_load_stops_all_polling),
		TEST(test_a_slow_client_does_not_stop_polling_for_replies),
		TEST(test_a_contended_cpu_pauses_polling),
	};

	return RUN_TESTS("proxy/spinner", tests);
}
