/* JSON documents under the simulator's faults. One document gets only writes that must all stay,
 * each in a transaction with a set's member. Another gets conflicting writes, and has to converge.
 * SEED, ROUNDS and VERBOSE_SIM are as in test_sim.c. */
#include "../unit/test_base.h"
#include "seeds.h"
#include "sim.h"

#if defined(BH_UNDO_CHECK) || defined(__SANITIZE_ADDRESS__)
enum { SEEDS = 1 };
#else
enum { SEEDS = 8 };
#endif
enum { TAG = 0, BURSTS = 40, LONG_SEEDS = 1000 };

/* A tab before a string keeps the harness from taking its quotes off. */
static const char *const counted[] = {
	"SADD @counted #",
	"JSON.NUMINCRBY @kept $.n 1",
	"JSON.SET @kept $.o.member# [#]",
	"JSON.ARRINSERT @kept $.l 0 [\"element\",#]",
	"JSON.STRAPPEND @kept $.s \t\"x\"",
	NULL,
};

static const char *const conflicting[] = {
	"JSON.SET @any $ {\"n\":#,\"l\":[1,2,3],\"o\":{}} NX",
	"JSON.SET @any $.o {\"n\":#,\"l\":[[],#],\"s\":\"\"}",
	"JSON.SET @any $.o.m# [#]",
	"JSON.SET @any $..l[#] {\"n\":#}",
	"JSON.DEL @any $..m#",
	"JSON.CLEAR @any $.o",
	"JSON.ARRINSERT @any $.l # # #",
	"JSON.ARRPOP @any $..l #",
	"JSON.NUMINCRBY @any $..n 0.#",
	"JSON.STRAPPEND @any $..s \t\"#\"",
};
static const char *const rare[] = { "DEL @any", "COPY @kept @any REPLACE", "SADD @any #",
				    "PEXPIRE @any 1#00" };

static long number_in(struct node *n, const char *line)
{
	const char *reply = workload_command(n, TAG, line, 0);
	return strtol(reply[0] == '$' ? strchr(reply, '\n') : reply + 1, NULL, 10);
}

static void check_counts(struct node *n)
{
	static const char *const lines[] = { "JSON.GET @kept n", "JSON.OBJLEN @kept o",
					     "JSON.ARRLEN @kept l", "JSON.STRLEN @kept s" };
	const long writes = number_in(n, "SCARD @counted");
	for (size_t i = 0; i < COUNT_OF(lines); i++)
		sim_require(number_in(n, lines[i]) == writes, "%s on node %u is not %ld", lines[i],
			    n->id, writes);
}

static void write_on(struct node *n, uint64_t number)
{
	if (!workload_admits(n, TAG))
		return;
	check_counts(n);
	if (number_in(n, "EXISTS @kept") == 1)
		workload_transaction(n, TAG, counted, number);
	const char *line = one_in(16) ? rare[below(COUNT_OF(rare))]
				      : conflicting[below(COUNT_OF(conflicting))];
	(void)workload_command(n, TAG, line, below(4));
}

/* Returns the number of counted writes that have survived. */
static long run_seed(uint64_t seed)
{
	uint64_t number = 0;
	sim_init(seed, 3);
	faults_configure();
	sim.piece_bytes = seed % 4 == 1 ? 0 : 256u << seed % 3;
	sim_start();
	check_convergence();
	(void)workload_command(sim.node, TAG,
			       "JSON.SET @kept $ {\"n\":0,\"o\":{},\"l\":[],\"s\":\"\"}", 0);
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		sim_run(below(200) * MS);
		for (unsigned left = below(16); left > 0; left--)
			write_on(&sim.node[below(sim.nodes)], number++);
		if (one_in(3))
			faults_inject();
	}
	faults_heal();
	check_convergence();
	EACH_NODE (n)
		check_counts(n);
	const long survivors = number_in(sim.node, "SCARD @counted");
	check_audit();
	check_reclamation();
	sim_finish();
	return survivors;
}

START_TEST(test_documents_converge_and_keep_additions)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	long survivors = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++)
		survivors += run_seed(seed);
	ck_assert_int_gt(survivors, 0);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_documents_converge_and_keep_additions) };
	return RUN_TESTS("sim/json", tests);
}
