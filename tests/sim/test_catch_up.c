/* Catching up before serving, in scripted situations. All times are simulated. */
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "moves.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];

static void write_on(struct node *n)
{
	for (unsigned i = 0; i < 10 * sim.tags; i++)
		(void)workload_increment(n, i % sim.tags);
}

static void start(unsigned factor)
{
	sim_init(1, 3);
	sim.factor = factor;
	sim_start();
	sim_run(3 * SECOND);
	EACH_NODE (n)
		ck_assert_int_eq(n->catch_up, MESH_CAUGHT_UP);
}

static void power_on(struct node *n, uint64_t in_us)
{
	n->resume_us = sim.now_us + in_us;
	EACH_WORKER (w, n)
		w->resume_us = n->resume_us;
}

static void power_off(struct node *n, enum loss loss)
{
	disk_fsync(n);
	disk_power_off(n, loss, 3600 * SECOND);
}

static void refuse_merges(struct node *n, uint64_t for_us)
{
	EACH_WORKER (w, n) {
		w->pressure = REFUSAL_MEMORY;
		w->pressure_until_us = sim.now_us + for_us;
	}
}

static void require_all_writes(struct node *n)
{
	for (unsigned i = 0; i < sim.writes; i++)
		sim_require(node_has(n, i), "node %u serves without write %u", n->id, i);
}

/* Returns how long the node's clients have to wait. */
static uint64_t await_service(struct node *n)
{
	uint64_t began_us = sim.now_us;
	while (n->catch_up == MESH_SYNCING) {
		sim_require(sim.now_us - began_us < 60 * SECOND, "node %u never serves", n->id);
		sim_run(MS);
	}
	return sim.now_us - began_us;
}

static void restart(enum loss loss)
{
	start(0);
	power_off(a, loss);
	write_on(b);
	sim_run(SECOND);
	sim.latency_us = 5 * MS;
	refuse_merges(a, 500 * MS);
	power_on(a, 0);
	ck_assert_uint_lt(await_service(a), 2 * SECOND);
	ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
	require_all_writes(a);
	sim_heal_and_finish();
}

static void restart_with_data(void)
{
	restart(LOSE_NOTHING);
}

static void replace(void)
{
	restart(LOSE_DISK);
}

/* Only c has the last writes, and it is the last to answer. */
static void restart_all(void)
{
	start(0);
	power_off(a, LOSE_NOTHING);
	power_off(b, LOSE_NOTHING);
	write_on(c);
	power_off(c, LOSE_NOTHING);
	EACH_NODE (n)
		power_on(n, 0);
	sim_run(0);
	c->resume_us = sim.now_us + 800 * MS;
	ck_assert_uint_lt(await_service(a), 2 * SECOND);
	require_all_writes(a);
	EACH_NODE (n) {
		(void)await_service(n);
		ck_assert_int_eq(n->catch_up, MESH_CAUGHT_UP);
	}
	sim_heal_and_finish();
}

/* The node serves alone until it is given a seed. Its peers serve throughout. */
static void join(void)
{
	sim_init(1, 3);
	a->listed = 0;
	b->listed = c->listed = 6;
	EACH_NODE (n)
		n->has_partial_list = true;
	sim_start();
	ck_assert_uint_le(await_service(a), MS);
	sim_run(SECOND);
	write_on(b);
	sim_run(SECOND);
	a->listed = 2;
	node_configure(a);
	for (unsigned ms = 0; ms < 1000; ms++) {
		sim_run(MS);
		if (node_status(a)->members > 1 && a->catch_up != MESH_SYNCING)
			require_all_writes(a);
		ck_assert(b->catch_up == MESH_CAUGHT_UP && c->catch_up == MESH_CAUGHT_UP);
	}
	ck_assert(node_status(a)->members == 3 && a->catch_up == MESH_CAUGHT_UP);
	sim_finish();
}

static void return_to_partitions(void)
{
	start(2);
	power_off(a, LOSE_NOTHING);
	sim_run(SECOND);
	for (unsigned tag = 0; tag < sim.tags; tag++)
		(void)workload_increment(moves_serves(b, sim.tag[tag].partition) ? b : c, tag);
	sim_run(SECOND);
	refuse_merges(a, 2 * SECOND);
	power_on(a, 0);
	unsigned served = 0;
	for (unsigned ms = 0; ms < 5000; ms += 5) {
		sim_run(5 * MS);
		for (unsigned i = served = 0; i < sim.writes; i++) {
			bool serves = moves_serves(a, sim.tag[sim.write[i].tag].partition);
			sim_require(!serves || node_has(a, i), "node 1 serves without write %u", i);
			served += serves;
		}
	}
	ck_assert(served > 0 && a->catch_up == MESH_CAUGHT_UP);
	sim_finish();
}

/* The workers of a lone node offer their libraries only after a peer has connected. */
static void join_lone_node_with_library(unsigned factor)
{
	sim_init(1, 2);
	sim.factor = factor;
	a->listed = 0;
	a->has_partial_list = true;
	b->resume_us = NEVER;
	sim_start();
	sim_run(SECOND);
	workload_library(a, 0, 1);
	EACH_WORKER (w, a)
		w->bytes_per_s = 1500; /* so the library is offered long after the vectors */
	sim_run(300 * MS);
	power_on(b, 0);
	while (node_status(a)->members < 2 || a->members.due_us != 0)
		sim_run(MS);
	bool has_served = false;
	for (unsigned ms = 0; ms < 3000; ms++) {
		sim_run(MS);
		for (unsigned p = 0; p < BH_PARTITIONS && b->catch_up != MESH_SYNCING; p++) {
			bool serves = factor == 0 || moves_serves(b, p);
			sim_require(!serves || worker_library(node_worker(b, p), 0) == 1,
				    "node 2 serves without the library");
			has_served |= serves;
		}
	}
	ck_assert(has_served && b->catch_up == MESH_CAUGHT_UP);
	EACH_WORKER (w, a)
		w->bytes_per_s = 0;
	sim_finish();
}

static void join_with_library(void)
{
	join_lone_node_with_library(0);
	join_lone_node_with_library(1);
}

static const struct scenario {
	void (*run)(void);
	const char *rule; /* which it needs */
} scenarios[] = {
	{ restart_with_data, "catch_up.goal" }, { replace, "catch_up.goal" },
	{ restart_all, "catch_up.dial" },       { join, "catch_up.join" },
	{ join_with_library, "libraries.end" }, { return_to_partitions, "ownership.returning" },
};

START_TEST(test_catch_up_comes_before_service)
{
	for (size_t i = 0; i < COUNT_OF(scenarios); i++)
		scenarios[i].run();
}
END_TEST

START_TEST(test_catch_up_gives_up_without_peers)
{
	start(0);
	power_off(a, LOSE_NOTHING);
	write_on(b);
	EACH_NODE (n)
		network_cut(a, n);
	power_on(a, 0);
	ck_assert_uint_eq(await_service(a) / SECOND, sim.consistency_wait_ms / 1000);
	ck_assert_int_eq(a->catch_up, MESH_BEHIND);
	node_kill_gossip(a, 0);
	sim_run(SECOND);
	ck_assert_int_eq(a->catch_up, MESH_BEHIND);
	faults_heal();
	sim_run(8 * SECOND);
	ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_catch_up_passes_over_a_silent_member)
{
	start(0);
	power_off(a, LOSE_NOTHING);
	write_on(b);
	c->resume_us = sim.now_us + 20 * SECOND;
	sim_run(3 * SECOND);
	power_on(a, 0);
	ck_assert_uint_lt(await_service(a), 2200 * MS);
	ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_catch_up_ends_under_constant_writes)
{
	start(0);
	power_off(a, LOSE_DISK);
	power_on(a, 200 * MS);
	for (unsigned i = 0; a->catch_up == MESH_SYNCING; i++) {
		ck_assert_uint_lt(i, 1000);
		(void)workload_increment(b, 0);
		sim_run(MS);
	}
	ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_catch_up_is_not_repeated_for_one_process)
{
	start(0);
	node_kill_gossip(a, 200 * MS);
	worker_kill(&a->worker[0], 400 * MS);
	write_on(b);
	for (unsigned ms = 0; ms < 1000; ms++) {
		sim_run(MS);
		ck_assert_int_eq(a->catch_up, MESH_CAUGHT_UP);
	}
	sim_heal_and_finish();
}
END_TEST

#ifdef BH_FAULT
static const struct scenario *broken;

static void run_with_bug(void)
{
	sim_plant_bug(broken->rule, "without ");
	broken->run();
}

START_TEST(test_catch_up_catches_planted_bugs)
{
	for (broken = scenarios; broken < scenarios + COUNT_OF(scenarios); broken++) {
		struct child child = { 0 };
		child_run(&child, run_with_bug);
		ck_assert_msg(strstr(child.text, "without ") != NULL, "%s is not caught: %s",
			      broken->rule, child.text);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_catch_up_comes_before_service),
		TEST_SLOW(test_catch_up_gives_up_without_peers),
		TEST_SLOW(test_catch_up_passes_over_a_silent_member),
		TEST_SLOW(test_catch_up_ends_under_constant_writes),
		TEST_SLOW(test_catch_up_is_not_repeated_for_one_process),
#ifdef BH_FAULT
		TEST_SLOW(test_catch_up_catches_planted_bugs),
#endif
	};
	return run_tests("catch_up", tests, COUNT_OF(tests));
}
