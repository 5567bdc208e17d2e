/* Random runs of the simulator: writes under faults, then healing, convergence and reclamation.
 *
 *   SEED=n          run only that seed; with ROUNDS, start there
 *   ROUNDS=n        how many seeds
 *   CAUSAL_SIM=1    run every seed in causal mode, not only every fifth
 *   ABSENCE_SIM=1   give every seed long absences, not only every eleventh
 *   VERBOSE_SIM=1   print the configuration, and every command, fault and log line
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "seeds.h"
#include "sim.h"

enum { SEEDS = 50, LONG_SEEDS = 10000, BURSTS = 50, LONG_LIMIT_S = 4 * 3600 };

enum { CAUSAL_EVERY = 5, SHORT_WAIT_EVERY = 10 }; /* seeds */
static bool checks_eventual_mode;

enum { ABSENCE_EVERY = 11, BURSTS_PER_ABSENCE = 20 }; /* seeds; bursts */

/* Seeds from here to twice as much also write filters. */
#define FILTER_SEEDS_FROM 10000000000ull

/* Seeds from here on also set clocks back at power failures. */
#define CLOCK_SEEDS_FROM (2 * FILTER_SEEDS_FROM)

static uint64_t run_seed(uint64_t seed)
{
	static const unsigned sizes[] = { 3, 3, 4, 3, 5, 3, 4, 3, 6, 3, 4, 3, 5, 3, 3, 7 };
	sim_init(seed, sizes[seed % COUNT_OF(sizes)]);
	faults_configure();
	sim.sets_clocks_back = seed >= CLOCK_SEEDS_FROM;
	if (checks_eventual_mode)
		causal_enable(false);
	else if (seed % CAUSAL_EVERY == 0 || getenv("CAUSAL_SIM") != NULL)
		causal_enable_randomly();
	if (sim.consistency_wait_ms > 5000 && seed % SHORT_WAIT_EVERY == 0)
		sim.consistency_wait_ms = 200; /* so that a short series has some that end */
	sim.piece_bytes = seed % 4 == 1 ? 0 : 32u << seed % 5;
	sim_start();
	sim.has_filters = seed >= FILTER_SEEDS_FROM && seed < FILTER_SEEDS_FROM * 2;
	unsigned calm = 2 + below(4), pace_ms = one_in(8) ? 600 : 120;
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		sim_run(below(one_in(3) ? 3 : pace_ms) * MS);
		for (unsigned left = 1 + below(12); left > 0; left--)
			workload_random(&sim.node[below(sim.nodes)]);
		if (one_in(calm)) {
			sim_run(below(2 * sim.latency_us));
			faults_inject();
		}
		if (seed % 3 == 0 && one_in(8))
			membership_inject();
		if ((seed % ABSENCE_EVERY == 3 || getenv("ABSENCE_SIM") != NULL) &&
		    burst % BURSTS_PER_ABSENCE == BURSTS_PER_ABSENCE - 1)
			faults_long_absence();
		if (one_in(8))
			check_node(&sim.node[below(sim.nodes)]);
	}
	faults_heal();
	check_convergence();
	causal_check_open();
	check_libraries();
	if (seed % 5 == 0 && seed % 3 != 0) /* with the members that it began with */
		check_audit();
	check_reclamation();
	liveness_check();
	sim_finish();
	return sim.trace;
}

START_TEST(test_sim_converges_under_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS / SLOWDOWN, LONG_SEEDS);
	uint64_t states = 0, refusals = 0, rescued = 0, joins = 0, leaves = 0, late = 0;
	uint64_t pieces = 0, steps = 0, unawaited = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		(void)run_seed(seed);
		states += sim.states_merged;
		pieces += sim.pieces;
		steps += sim.rebase_steps;
		refusals += sim.refusals;
		rescued += sim.writes_rescued;
		joins += sim.joins;
		late += sim.late_writes;
		leaves += sim.leaves;
		unawaited += sim.unawaited_us != 0;
	}
	uint64_t rarest = faults_report();
	lower(&rarest, causal_report());
	lower(&rarest, membership_report());
	printf("%10" PRIu64 " state syncs\n%10" PRIu64 " refused batches\n%10" PRIu64
	       " writes that only peers kept\n",
	       states, refusals, rescued);
	printf("%10" PRIu64 " pieces of copies\n%10" PRIu64 " steps to add own writes to them\n",
	       pieces, steps);
	printf("%10" PRIu64 " completed leaves\n%10" PRIu64 " joins by one seed\n", leaves, joins);
	printf("%10" PRIu64 " writes after their history was dropped\n", late);
	printf("%10" PRIu64 " runs with a report of data that nobody waited for\n", unawaited);
	sim_report_exemptions();
	fflush(stdout);
	if (seeds.count >= SEEDS)
		ck_assert(leaves > 0 && joins > 0 && late > 0 && pieces > 0 && steps > 0);
	if (seeds.count >= SEEDS)
		ck_assert(rarest > 0 && states > 0 && refusals > 0 && rescued > 0);
}
END_TEST

START_TEST(test_sim_merges_filters)
{
	signal(SIGABRT, seeds_print_current);
	for (uint64_t i = 0; i < (test_is_long() ? 200 : 10) / SLOWDOWN; i++)
		(void)run_seed(FILTER_SEEDS_FROM + i);
}
END_TEST

START_TEST(test_sim_converges_when_clocks_go_back_at_power_failures)
{
	signal(SIGABRT, seeds_print_current);
	for (uint64_t i = 0; i < (test_is_long() ? 400 : 20) / SLOWDOWN; i++)
		(void)run_seed(CLOCK_SEEDS_FROM + i);
}
END_TEST

/* A node rejoins through one member, which then loses its disk. */
START_TEST(test_sim_converges_with_an_unknown_member)
{
	(void)run_seed(1263670581);
	ck_assert(sim.node[0].was_emptied && sim.node[2].members.is_doomed);
}
END_TEST

START_TEST(test_sim_converges_when_the_clock_of_an_emptied_node_steps_back)
{
	(void)run_seed(183);
	(void)run_seed(384);
}
END_TEST

static void excuse_every_run(void)
{
	for (uint64_t seed = 1; seed <= 5; seed++) {
		sim_init(seed, 1);
		sim_start();
		(void)sim_exempt(EXEMPT_SECOND_FIRST_ELECTION);
		sim_finish();
	}
}

START_TEST(test_sim_limits_exemptions)
{
	struct child c = { 0 };
	child_run(&c, excuse_every_run);
	ck_assert_msg(strstr(c.text, "too many exemptions") != NULL, "%s", c.text);
}
END_TEST

START_TEST(test_sim_replays_exactly)
{
	uint64_t first = run_seed(1), second = run_seed(2);
	ck_assert_uint_ne(first, second);
	ck_assert_uint_eq(run_seed(2), second);
	ck_assert_uint_eq(run_seed(1), first);
}
END_TEST

static void run_eventual_mode(void)
{
	checks_eventual_mode = true;
	(void)run_seed(1);
}

START_TEST(test_sim_eventual_mode_is_not_causal)
{
	struct child c = { 0 };
	child_run(&c, run_eventual_mode);
	ck_assert_msg(strstr(c.text, "without its cause") != NULL, "%s", c.text);
}
END_TEST

#ifdef BH_FAULT
/* The search for each starts at a seed that is known to find it, which only saves time. */
static const struct planted {
	const char *rule, *complaint;
	uint64_t seed;
} planted[] = {
	{ "catch_up.goal", "caught up without", 49 },
{ "members.ban", "after stable_ms", 51 },
{ "members.durable", "without handing over", 54 },
{ "copy.own_writes", "passed the missing write", 19 },
{ "mesh.ack", "WAIT counted", 2 },
{ "mesh.ack_durable", "WAITAOF counted", 8 },
{ "mesh.durable", "before it was durable", 4 },
{ "mesh.received", "received_ms", 1 },
{ "mesh.publish_once", "twice", 1 },
{ "mesh.retry", "no convergence", 4 },
{ "mesh.merge_epochs", "not reclaimed", 1 },
{ "mesh.stable", "after stable_ms", 3 },
{ "replica.siblings", "differ in", 56 },
{ "replica.union", "deleted key", 16 },
{ "replica.epochs", "wrong sum", 119 },
{ "stream.keeps_concurrent_delivery", "would not continue exactly", 11 },
{ "libraries.removal", "the libraries differ", 4 },
{ "causal.bound", "without its cause", 8 },
{ "held.cut", "without its cause", 5 },
{ "causal.unverified", "without its cause", 10 },
{ "causal.gate", "without its cause", 12 },
{ "causal.recovery", "without its cause", 20 },
{ "causal.state", "without its cause", 56 },
{ "causal.ask_all", "without its cause", 132 },
{ "causal.vote", "without its cause", 55 },
{ "audit.dirty", "false alarm", 10 },
{ "audit.fence", "false alarm", 5 },
{ "causal.gate", "broken invariant: writes are merged outside a round", 12 },
{ "mesh.held_bytes", "broken invariant: held bytes", 1 },
{ "mesh.retarget", "broken invariant: a target", 1 },
}, *bug;
static uint64_t bug_seed;

static void run_with_bug(void)
{
	sim_plant_bug(bug->rule, bug->complaint);
	if (strstr(bug->rule, "causal.") == bug->rule)
		setenv("CAUSAL_SIM", "1", 1);
	(void)run_seed(bug_seed);
}

START_TEST(test_sim_catches_planted_bugs)
{
	enum { SEARCHED = 200 };
	for (bug = planted; bug < planted + COUNT_OF(planted); bug++) {
		struct child c = { 0 };
		for (bug_seed = bug->seed; strstr(c.text, bug->complaint) == NULL; bug_seed++) {
			ck_assert_msg(bug_seed < bug->seed + SEARCHED, "%s is not caught",
				      bug->rule);
			child_run(&c, run_with_bug);
		}
		printf("%s: \"%s\" with seed %" PRIu64 "\n", bug->rule, bug->complaint,
		       bug_seed - 1);
		fflush(stdout);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_sim_converges_under_faults", test_sim_converges_under_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_sim_converges_with_an_unknown_member),
		TEST_SLOW(test_sim_converges_when_the_clock_of_an_emptied_node_steps_back),
		TEST_SLOW(test_sim_converges_when_clocks_go_back_at_power_failures),
		TEST_SLOW(test_sim_merges_filters),
		TEST_SLOW(test_sim_limits_exemptions),
		TEST_SLOW(test_sim_replays_exactly),
		TEST_SLOW(test_sim_eventual_mode_is_not_causal),
#ifdef BH_FAULT
		TEST_SLOW(test_sim_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_tests("sim", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
