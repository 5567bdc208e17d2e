/* The policy that divides connections among proxies, on a simulated machine; worker saturation. */
#include <sys/param.h>

#include "balance/packing.h"
#include "health/saturation.h"

#include "test_base.h"

enum { STEP_MS = 200, CPU = BALANCE_ALL };

static struct machine {
	struct packing packing;
	uint32_t cpu;                    /* that other processes leave */
	uint32_t demand[BH_PROXIES_MAX]; /* of each proxy's connections */
	uint32_t down, full;             /* slots */
	bool is_immovable;
} m;

static unsigned in_use(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < BH_PROXIES_MAX; i++)
		n += m.demand[i] > 0;
	return n;
}

static struct packing_sample sample(void)
{
	struct packing_sample s = { .elapsed_ms = STEP_MS };
	uint32_t wanted = 0;

	for (unsigned i = 0; i < BH_PROXIES_MAX; i++)
		wanted += MIN(m.demand[i], CPU);
	s.spare_cpu = m.cpu - MIN(m.cpu, wanted);
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++)
		s.proxy[i] = (struct packing_proxy){
			.is_up = !(m.down >> i & 1),
			.has_clients = m.demand[i] > 0,
			.has_room = !(m.full >> i & 1),
			.load = MIN(m.demand[i], CPU) * m.cpu / MAX(m.cpu, wanted),
		};
	return s;
}

/* Returns the number of orders. */
static unsigned run(unsigned ms)
{
	unsigned count = 0;

	for (unsigned step = 0; step < ms / STEP_MS; step++) {
		const struct packing_sample s = sample();
		struct balance_order orders[BH_PROXIES_MAX];

		packing_step(&m.packing, &s, orders);
		for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
			const uint32_t moved =
				m.is_immovable ? 0 : m.demand[i] * orders[i].share / BALANCE_ALL;

			if (orders[i].share == 0)
				continue;
			ck_assert(orders[i].target != i &&
				  !((m.down | m.full) >> orders[i].target & 1));
			m.demand[i] -= moved;
			m.demand[orders[i].target] += moved;
			count++;
		}
	}
	return count;
}

START_TEST(test_a_moderate_load_and_a_short_burst_move_nothing)
{
	m = (struct machine){ .cpu = 32 * CPU };
	for (unsigned i = 0; i < 10; i++) {
		m.demand[0] = 700;
		ck_assert_uint_eq(run(5000), 0);
		m.demand[0] = 5 * CPU;
		ck_assert_uint_eq(run(STEP_MS), 0);
	}
}
END_TEST

START_TEST(test_a_load_spreads_and_is_packed_again)
{
	m = (struct machine){ .cpu = 32 * CPU, .demand = { 5 * CPU } };
	(void)run(2000);
	ck_assert_uint_le(in_use(), 10);
	for (unsigned i = 0; i < BH_PROXIES_MAX; i++) {
		ck_assert_uint_lt(m.demand[i], CPU);
		m.demand[i] /= 20;
	}
	(void)run(20000);
	ck_assert(in_use() == 1 && m.demand[0] > 0 && m.packing.width == 1);
}
END_TEST

START_TEST(test_a_proxy_is_added_only_for_a_free_cpu)
{
	m = (struct machine){ .cpu = 1500, .demand = { 10 * CPU } };
	ck_assert_uint_eq(run(60000), 0);
	m.cpu = 3 * CPU;
	(void)run(60000);
	ck_assert_uint_eq(in_use(), 3);
	m.cpu = 800;
	(void)run(60000);
	ck_assert_uint_eq(in_use(), 1);
}
END_TEST

START_TEST(test_every_constant_load_comes_to_rest)
{
	for (uint32_t cpu = 500; cpu < 40 * CPU; cpu += cpu / 4) {
		for (uint32_t demand = 100; demand < 20 * CPU; demand += demand / 8) {
			m = (struct machine){ .cpu = cpu, .demand = { demand, [5] = 50 } };
			(void)run(30000);
			ck_assert_msg(run(10000) == 0, "cpu %u, demand %u", cpu, demand);
		}
	}
}
END_TEST

START_TEST(test_dead_and_full_proxies_are_skipped)
{
	m = (struct machine){ .cpu = 8 * CPU, .demand = { 0, CPU }, .down = 0x5, .full = 0x8 };
	(void)run(10000);
	ck_assert(m.demand[1] == CPU / 2 && m.demand[4] == CPU / 2);
	m.down = UINT32_MAX;
	ck_assert_uint_eq(run(10000), 0);
	m.down = m.full = 0;
	m.demand[1] = m.demand[4] = 1;
	(void)run(10000);
	ck_assert_uint_eq(m.demand[0], 2);
}
END_TEST

START_TEST(test_an_immovable_load_adds_one_proxy_for_new_clients)
{
	m = (struct machine){ .cpu = 32 * CPU, .demand = { CPU }, .is_immovable = true };
	(void)run(60000);
	ck_assert_uint_eq(m.packing.width, 2);
}
END_TEST

START_TEST(test_a_worker_is_saturated_after_a_minute)
{
	struct saturation s = { 0 };
	uint64_t cpu_us = 0;

	for (unsigned second = 1; second <= 300; second++) {
		cpu_us += second > 100 && second <= 200 ? 950000 : 700000;
		saturation_note(&s, cpu_us, 1000);
		ck_assert_int_eq(saturation_ms(&s) != 0, second >= 160 && second < 210);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_a_moderate_load_and_a_short_burst_move_nothing),
		TEST(test_a_load_spreads_and_is_packed_again),
		TEST(test_a_proxy_is_added_only_for_a_free_cpu),
		TEST(test_every_constant_load_comes_to_rest),
		TEST(test_dead_and_full_proxies_are_skipped),
		TEST(test_an_immovable_load_adds_one_proxy_for_new_clients),
		TEST(test_a_worker_is_saturated_after_a_minute),
	};

	return RUN_TESTS("supervisor/packing", tests);
}
