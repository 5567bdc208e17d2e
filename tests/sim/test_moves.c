/* Placement and moves under a replication factor. SEED, ROUNDS and VERBOSE_SIM as for test_sim. */
#include <inttypes.h>
#include <stdio.h>

#include "../unit/test_base.h"
#include "bulkhead/base/mem.h"
#include "moves.h"

enum { SEEDS = 12, LONG_SEEDS = 10000, BURSTS = 50, LONG_LIMIT_S = 4 * 3600 };

static void change_load(void)
{
	unsigned p = sim.tag[below(sim.tags)].partition;
	moves.rate[p] = moves.rate[p] == 0 ? 10 * HOT_RATE : 0;
	sim_trace("partition %u has the rate %" PRIu64, p, moves.rate[p]);
}

static void run_seed(uint64_t seed)
{
	sim_init(seed, 3 + (unsigned)(seed % 3));
	sim.factor = 1 + below(sim.nodes - 1);
	moves.factor_max = one_in(2) ? sim.nodes : 0;
	faults_configure();
	sim_start();
	unsigned calm = 2 + below(4), pace_ms = one_in(2) ? 1000 : 200;
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		sim_run(below(one_in(3) ? 3 : pace_ms) * MS);
		for (unsigned left = 1 + below(20); left > 0; left--)
			workload_random(&sim.node[below(sim.nodes)]);
		if (one_in(calm)) {
			sim_run(below(2 * sim.latency_us));
			faults_inject();
		}
		if (one_in(10))
			change_load();
		if (one_in(8))
			check_node(&sim.node[below(sim.nodes)]);
	}
	memset(moves.rate, 0, sizeof(moves.rate));
	moves.factor_max = 0;
	EACH_NODE (n)
		node_configure(n);
	faults_heal();
	moves_check_convergence();
	sim_finish();
}

static uint64_t number_from(const char *variable, uint64_t otherwise)
{
	const char *given = getenv(variable);
	return given != NULL ? strtoull(given, NULL, 10) : otherwise;
}

START_TEST(test_moves_converge_under_faults)
{
	uint64_t first = 1, count = test_is_long() ? LONG_SEEDS : SEEDS, drops = 0;
	if (test_is_long())
		rand_bytes(&first, sizeof(uint32_t));
	first = number_from("SEED", first);
	count = number_from("ROUNDS", getenv("SEED") != NULL ? 1 : count);
	for (uint64_t seed = first; seed < first + count; seed++) {
		run_seed(seed);
		drops += moves.drops;
	}
	printf("%" PRIu64 " seeds from %" PRIu64 ": %" PRIu64 " copies dropped\n", count, first,
	       drops);
	ck_assert(drops > 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_moves_converge_under_faults", test_moves_converge_under_faults,
		  LONG_LIMIT_S },
	};
	mem_keep_freed();
	return run_tests("moves", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
