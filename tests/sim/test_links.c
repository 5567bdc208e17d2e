/* Slow links: no load may cost a primary its lease, and messages that overtake data must not break
 * the checks of strong.c and primary.c. SEED, ROUNDS and VERBOSE_SIM work as in test_sim.c, and
 * CASE selects a load.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "primary.h"
#include "seeds.h"
#include "strong.h"
#include "suite.h"

enum { SEEDS = 6, LONG_SEEDS = 3000, BURSTS = 30, LONG_LIMIT_S = 4 * 3600 };
enum { MBIT = 125000, KB = 1000, MB = 1000 * KB };
enum { SOCKET_BYTES = 4 << 20 }; /* Linux' largest send buffer by default */

/* With SPREAD and ANY, data flows in both directions. */
enum mode { STRONG, PRIMARY, SPREAD, ANY, CAUSAL, MODES };

static void prepare(uint64_t seed, enum mode mode)
{
	sim_init(seed, 3);
	sim.tags = 6;
	if (mode == STRONG)
		strong_enable();
	else if (mode == CAUSAL)
		causal_enable(true);
	else if (mode != ANY)
		primary_enable(mode == SPREAD);
}

static void start(void)
{
	sim_start();
	sim_run(4 * SECOND);
	liveness_check();
}

static void finish(void)
{
	sim.bytes_per_s = 0;
	liveness_check();
	if (sim.is_strong)
		strong_check_end();
	else
		check_convergence();
	sim_finish();
}

/* ---- loads without a fault ---- */

static const struct load {
	const char *name;
	uint64_t bytes_per_s, latency_us, backlog_bytes, values, value_bytes;
	bool has_slow_workers;
} loads[] = {
	{ "a large value", 50 * MBIT, 200, 24 << 20, 1, 10 * MB, false },
	{ "a very slow link", MBIT / 2, 200, 1 << 20, 1, 400 * KB, false },
	{ "a distant peer", 2 * MBIT, 100 * MS, 4 << 20, 1, MB, false },
	{ "a state sync", MBIT / 2, 200, 64 << 10, 1, 400 * KB, false },
	{ "small writes", MBIT, 200, 1 << 20, 2000, 200, false },
	{ "slow receivers", 0, 200, 4 << 20, 800, 4 * KB, true },
}, *load;

static struct node *leader(unsigned tag)
{
	if (sim.is_strong)
		return strong_primary();
	return primaries.is_checked ? primary_of(tag) : &sim.node[tag % 2];
}

static void write_load(struct node *n, unsigned tag)
{
	ck_assert(workload_admits(n, tag));
	for (unsigned i = 0; i < load->values; i++)
		workload_value(n, tag, "SET", "@value#", i % 8, load->value_bytes);
	(void)workload_increment(n, tag);
}

static bool have_arrived(unsigned first_write)
{
	for (unsigned write = first_write; write < sim.writes; write++) {
		EACH_NODE (n) {
			if (!node_has(n, write))
				return false;
		}
	}
	return true;
}

/* A worker gives up on its held replies once gossip shows no progress for a while. */
static void require_progress(struct node *n, unsigned write, uint64_t began_us)
{
	const uint64_t recent_us = sim.now_us - 1500 * MS;
	sim_require(strong_is_acknowledged(write) || began_us > recent_us ||
			    strong_commit(n)->progress_us > recent_us,
		    "%s: the primary sees no progress", load->name);
}

static void run_load(enum mode mode)
{
	prepare(1, mode);
	if (!load->has_slow_workers)
		sim.pipe_bytes = SOCKET_BYTES;
	sim.latency_us = load->latency_us;
	EACH_NODE (n) {
		n->backlog_bytes = load->backlog_bytes;
		n->memory_bytes = load->has_slow_workers ? 32 << 20 : 0;
	}
	start();
	sim_run(SECOND);
	sim.bytes_per_s = load->bytes_per_s;
	unsigned tag = 0;
	while (tag + 1 < sim.tags && leader(tag) == leader(0))
		tag++;
	struct node *const first = leader(0), *const second = leader(tag);
	ck_assert_int_eq(first != second, mode >= SPREAD);
	const unsigned write = sim.writes;
	const uint64_t began_us = sim.now_us;
	EACH_NODE (n) {
		buf_free(&n->log);
		EACH_WORKER (w, n)
			w->bytes_per_s = load->has_slow_workers ? 400 * KB : 0;
	}
	write_load(first, 0);
	if (second != first)
		write_load(second, tag);
	for (; !have_arrived(write); sim_run(20 * MS)) {
		sim_require(sim.now_us < began_us + 20 * SECOND, "%s does not arrive", load->name);
		sim_require(leader(0) == first && leader(tag) == second,
			    "%s in mode %d: a primary has lost its lease", load->name, mode);
		if (sim.is_strong && !load->has_slow_workers)
			require_progress(first, write, began_us);
	}
	ck_assert_uint_gt(sim.now_us, began_us + 1500 * MS);
	EACH_NODE (n)
		sim_require(n->log.len == 0, "%s in mode %d: %s", load->name, mode, n->log.data);
	finish();
}

START_TEST(test_links_leases_outlast_any_load)
{
	for (unsigned i = 0; i < COUNT_OF(loads) * MODES; i++) {
		load = &loads[i / MODES];
		const enum mode mode = i % MODES;
		const bool is_cheap = load->values * load->value_bytes < MB;
		if (getenv("CASE") != NULL
			    ? sim_option("CASE", 0) == i
			    : is_cheap || mode == STRONG || mode == SPREAD || test_is_long())
			run_load(mode);
	}
}
END_TEST

#ifdef BH_TINY_SLABS /* the receiver holds 2 kB of deltas, so it is the first to run out of room */
#define NARROW_LINK_CAUSE "merges writes more slowly"
#else
#define NARROW_LINK_CAUSE "kB/s and the writes need more"
#endif

/* Leases share a link with the writes, which here need five times its bandwidth. */
START_TEST(test_links_the_primary_stays_behind_a_narrow_link)
{
	char line[256];
	prepare(1, PRIMARY);
	start();
	struct node *primary = primary_of(0);
	sim.latency_us = 50 * MS;
	sim.bytes_per_s = 180 * 1000;
	sim.pipe_bytes = 4 << 20;
	snprintf(line, sizeof(line), "SET @bulk# %0100d", 0);
	for (unsigned i = 0; i < 15 * 1000; i++) {
		ck_assert_ptr_eq(primary_of(0), primary);
		for (unsigned key = 0; key < 6; key++)
			(void)workload_command(primary, 0, line, key);
		sim_run(MS);
	}
	const struct mesh_peer_status *peer = &node_status(primary)->peer[0];
	ck_assert_msg(strstr(peer->lag_cause, NARROW_LINK_CAUSE) != NULL, "%s", peer->lag_cause);
	ck_assert_ptr_null(strstr(peer->last_error, "timed out"));
	ck_assert_uint_gt(peer->bytes_sent, 12 * sim.bytes_per_s);
	sim.bytes_per_s = 0;
	sim_heal_and_finish();
}
END_TEST

/* ---- random runs ---- */

static void disturb(void)
{
	struct node *n = &sim.node[below(sim.nodes)];
	if (sim.is_strong)
		strong_inject();
	else if (one_in(3))
		node_kill_gossip(n, below(3000) * MS);
	else if (n->mesh != NULL)
		(void)membership_command(n, "failover", 0);
}

static void run_seed(uint64_t seed)
{
	prepare(seed, seed % 2 == 1 ? STRONG : seed % 4 == 0 ? PRIMARY : SPREAD);
	sim.favorite = 1 + below(EFFECT_MEMBERSHIP - 1);
	sim.latency_us = 100ull << below(8);
	sim.fragments = one_in(4);
	start();
	sim.bytes_per_s = (uint64_t)MBIT << below(3);
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		const unsigned tag = below(sim.tags);
		EACH_NODE (n) {
			if (one_in(3) && workload_admits(n, tag))
				workload_value(n, tag, "SET", "@value", 0, 1 + below(400 * KB));
			workload_random(n);
			if (sim.is_strong)
				strong_read(n, TAGS_MAX);
		}
		sim_run(below(20) * MS);
		if (one_in(4))
			disturb();
		sim_run(below(1000) * MS);
	}
	liveness_check();
	finish();
}

START_TEST(test_links_overtaking_is_safe_under_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++)
		run_seed(seed);
}
END_TEST

/* ---- barriers ---- */

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];

/* a hands over to b and gets the role back, while its link to c still carries a value. */
static void lead_again_behind_data(void)
{
	prepare(1, STRONG);
	start();
	network_cut(b, c);
	c->resume_us = sim.now_us + 900 * MS;
	ck_assert(workload_admits(a, 0));
	workload_value(a, 0, "SET", "@value", 0, 400 * KB);
	sim_run(100 * MS);
	ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
	sim_run(300 * MS);
	ck_assert_ptr_eq(strong_primary(), b);
	ck_assert_int_eq(membership_command(b, "failover --to 1", 0), MESH_PENDING);
	sim_run(300 * MS);
	ck_assert_ptr_eq(strong_primary(), a);
	sim.bytes_per_s = MBIT;
	for (unsigned i = 0; i < 100; i++, sim_run(20 * MS)) {
		if (workload_admits(a, 0))
			(void)workload_increment(a, 0);
	}
	const struct mesh_status *s = node_status(c);
	sim_require(s->consensus.term == 1, "the value has arrived too soon");
	sim_require(s->consensus.commit_index < 50,
		    "a heartbeat overtakes the election state of its term");
	sim_require(s->primary.heard == 1, "an echo overtakes new leadership records");
	finish();
}

START_TEST(test_links_heartbeats_follow_their_term)
{
	lead_again_behind_data();
}
END_TEST

#ifdef BH_FAULT
static void run_without_barriers(void)
{
	sim_plant_bug("lanes.barrier", "");
	lead_again_behind_data();
}

START_TEST(test_links_catches_planted_bugs)
{
	struct child child = { 0 };
	child_run(&child, run_without_barriers);
	ck_assert_msg(strstr(child.text, "overtakes") != NULL, "%s", child.text);
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_links_overtaking_is_safe_under_faults",
		  test_links_overtaking_is_safe_under_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_links_leases_outlast_any_load),
		TEST_SLOW(test_links_the_primary_stays_behind_a_narrow_link),
		TEST_SLOW(test_links_heartbeats_follow_their_term),
#ifdef BH_FAULT
		TEST_SLOW(test_links_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("links", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
