/* `writers = primary` while a peer's writes cannot be merged: memory and disk are short, or
 * it is loading or busy. */
#include "bulkhead/base/mem.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "file.h"
#include "primary.h"
#include "suite.h"

enum { JOBS = 500, JOB_BYTES = 2000, BACKLOG_BYTES = 32 << 10, SMALL_PIECE_BYTES = 8 << 10 };

enum setup { SOLE, SPREAD, CAUSAL, SETUPS };

static bool has_primary(void)
{
	return primary_of(0) != NULL;
}

static void push_jobs(unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		workload_value(primary_of(0), 0, "RPUSH", "@jobs", 0, JOB_BYTES);
		(void)workload_command(primary_of(0), 0, "LTRIM @jobs -# -1", JOBS);
		if (i % 4 == 3)
			sim_run(10 * MS);
	}
}

static void set_memory(unsigned percent_of_data)
{
	EACH_NODE (n) {
		n->memory_bytes = (uint64_t)JOBS * JOB_BYTES * percent_of_data / 100;
		node_configure(n);
	}
}

static void start(enum setup setup)
{
	sim_init(1, 3);
	sim.piece_bytes = SMALL_PIECE_BYTES;
	EACH_NODE (n)
		n->backlog_bytes = BACKLOG_BYTES;
	primary_enable(setup == SPREAD);
	if (setup == CAUSAL)
		causal_enable(true);
	sim.consistency_wait_ms = 5000;
	sim_start();
	sim_run(4 * SECOND);
	push_jobs(JOBS);
	check_convergence();
	set_memory(190);
	EACH_NODE (n)
		file_limit_size(n, 1);
}

/* With more memory, every node catches up. */
static void finish(void)
{
	set_memory(800);
	EACH_NODE (n)
		file_limit_size(n, 0);
	sim_heal_and_finish();
}

static void isolate(struct node *isolated)
{
	EACH_NODE (n) {
		if (n != isolated)
			network_cut(isolated, n);
	}
}

/* Leaves a former primary that has no room for its successor's copy, and returns it. */
static struct node *diverge(void (*write)(unsigned count))
{
	struct node *former = primary_of(0);
	isolate(former);
	write(JOBS / 4);
	sim_run(5 * SECOND);
	write(JOBS / 4);
	faults_heal();
	sim_run(12 * SECOND);
	return former;
}

enum change { DEATH, RESTART, HANDOVER, CHANGES };

static void change_the_primary_during_a_pause(enum change change, enum setup setup)
{
	start(setup);
	struct node *former = diverge(push_jobs), *n = primary_of(0);
	const unsigned last = workload_increment(n, 0);
	sim_run(SECOND);
	if (change == HANDOVER)
		primaries.host[n->index].is_stopping = true;
	else
		node_kill_gossip(n, change == DEATH ? 120 * SECOND : 50 * MS);
	sim_run(2 * SECOND);
	sim_require(sim_run_until(has_primary, (change == RESTART ? 4 : 1) * SECOND), "no primary");
	sim_require(node_has(primary_of(0), last), "the new primary is behind");
	ck_assert(change == RESTART || primary_of(0) != n);
	ck_assert(!node_has(former, last));
	primaries.host[n->index].is_stopping = false;
	finish();
}

START_TEST(test_unmerged_the_node_with_the_latest_writes_leads_during_a_pause)
{
	for (unsigned i = 0; i < SETUPS * CHANGES; i++)
		change_the_primary_during_a_pause(i % CHANGES, i / CHANGES);
}
END_TEST

/* Its unsent writes have later stamps than all of its successor's. Its clock is corrected before
 * they meet, since peers refuse one that is ahead. */
START_TEST(test_unmerged_a_former_primary_does_not_win_by_its_clock)
{
	start(SOLE);
	struct node *former = primary_of(0);
	isolate(former);
	former->skew_ms = 10 * 1000;
	push_jobs(JOBS / 4);
	sim_run(5 * SECOND);
	former->skew_ms = 0;
	push_jobs(JOBS / 4);
	const unsigned last = workload_increment(primary_of(0), 0);
	faults_heal();
	sim_run(12 * SECOND);
	ck_assert_uint_gt(node_status(former)->paused_partitions, 0);
	node_kill_gossip(primary_of(0), 120 * SECOND);
	sim_run(2 * SECOND);
	sim_require(sim_run_until(has_primary, SECOND), "no primary");
	sim_require(node_has(primary_of(0), last), "the new primary is behind");
	finish();
}
END_TEST

START_TEST(test_unmerged_the_only_current_node_restarts_during_a_pause)
{
	start(SOLE);
	const struct node *former = diverge(push_jobs);
	struct node *current = primary_of(0);
	sim.consistency_wait_ms = 30000;
	EACH_NODE (n) {
		if (n != former)
			disk_power_off(n, LOSE_NOTHING, n == current ? 50 * MS : 120 * SECOND);
	}
	sim_run(6 * SECOND);
	ck_assert(primary_of(0) == current && current->catch_up == MESH_BEHIND);
	finish();
}
END_TEST

START_TEST(test_unmerged_retries_neither_end_the_pause_nor_fill_the_primary)
{
	start(SOLE);
	const struct node *former = diverge(push_jobs);
	sim.bytes_per_s = 1 << 20; /* so that a retry takes a while */
	const uint64_t bytes = node_data_bytes(primary_of(0));
	for (unsigned i = 0; i < 900; i++) {
		sim_run(100 * MS);
		ck_assert_uint_lt(node_data_bytes(primary_of(0)), bytes + bytes / 10);
		EACH_NODE (n)
			ck_assert_int_eq(node_status(n)->paused_partitions > 0, n == former);
	}
	finish();
}
END_TEST

/* The primary has lost a write, and only its peers have room for it. */
START_TEST(test_unmerged_a_primary_that_cannot_merge_names_a_successor)
{
	for (enum setup setup = 0; setup < SETUPS; setup++) {
		start(setup);
		struct node *n = primary_of(0);
		struct worker *w = node_worker(n, sim.tag[0].partition);
		disk_checkpoint(n);
		const unsigned last = workload_increment(n, 0);
		sim_run(50 * MS);
		disk_reload(w, LOSE_WAL, 0);
		w->pressure = REFUSAL_MEMORY;
		w->pressure_until_us = NEVER;
		sim_run(2 * SECOND);
		ck_assert(sim_run_until(has_primary, 5 * SECOND));
		ck_assert(primary_of(0) != n && node_has(primary_of(0), last));
		finish();
	}
}
END_TEST

static void restart_and_load(struct node *n, uint64_t us)
{
	disk_power_off(n, LOSE_NOTHING, 0);
	n->loading_until_us = sim.now_us + us;
	EACH_WORKER (w, n)
		w->resume_us = n->loading_until_us;
}

static struct node *replica(unsigned number)
{
	return &sim.node[(primary_of(0)->index + number) % sim.nodes];
}

/* Of the nodes that are up, only the one that is loading has the last write. */
static void return_beside_a_loading_node(enum setup setup)
{
	start(setup);
	struct node *n = primary_of(0), *loading = replica(2);
	node_kill_gossip(replica(1), 3 * SECOND);
	const unsigned last = workload_increment(n, 0);
	sim_run(SECOND);
	disk_power_off(n, LOSE_NOTHING, 60 * SECOND);
	restart_and_load(loading, 15 * SECOND);
	ck_assert(sim_run_until(has_primary, 25 * SECOND));
	sim_require(node_has(primary_of(0), last), "the new primary is behind");
	finish();
}

START_TEST(test_unmerged_a_loading_node_is_awaited_only_after_an_absence)
{
	for (enum setup setup = 0; setup < SETUPS; setup++)
		return_beside_a_loading_node(setup);
	start(SOLE);
	const struct node *successor = replica(1);
	restart_and_load(replica(2), 15 * SECOND);
	sim_run(3 * SECOND);
	node_kill_gossip(primary_of(0), 60 * SECOND);
	sim_run(SECOND);
	ck_assert_ptr_eq(primary_of(0), successor);
	finish();
}
END_TEST

/* Only one replica has the last write, and its worker is busy when the primary dies. Returns the
 * other replica. */
static struct node *lose_the_primary_beside_a_busy_node(enum setup setup)
{
	start(setup);
	set_memory(800);
	EACH_NODE (n)
		file_limit_size(n, 0);
	struct node *old = primary_of(0), *lagging = &sim.node[old->index == 0],
		    *busy = &sim.node[old->index == 2 ? 1 : 2];
	isolate(lagging);
	push_jobs(40); /* more than the backlog holds */
	(void)workload_increment(old, 0);
	for (unsigned i = 0; i < 100 && !node_has(busy, sim.writes - 1); i++)
		sim_run(100 * MS);
	sim_run(100 * MS);
	ck_assert(node_has(busy, sim.writes - 1) && !node_has(lagging, sim.writes - 1));
	node_worker(busy, sim.tag[0].partition)->resume_us = sim.now_us + 12 * SECOND;
	sim_run(3 * SECOND);
	node_kill_gossip(old, 60 * SECOND);
	lagging->blocked_until_us[busy->index] = busy->blocked_until_us[lagging->index] = 0;
	sim_run(5 * SECOND);
	sim_require(!has_primary() || node_has(primary_of(0), sim.writes - 1),
		    "the new primary is behind");
	return lagging;
}

START_TEST(test_unmerged_a_busy_replica_with_confirmed_writes_is_awaited)
{
	for (enum setup setup = SOLE; setup <= SPREAD; setup++) {
		struct node *lagging = lose_the_primary_beside_a_busy_node(setup);
		ck_assert_ptr_nonnull(
			strstr(node_status(lagging)->primary.obstacle, "busy, down or torn"));
		sim_run(10 * SECOND);
		ck_assert(has_primary() && node_has(primary_of(0), sim.writes - 1));
		finish();
	}
}
END_TEST

#ifdef BH_FAULT
static void ignore_a_loading_node(void)
{
	sim_plant_bug("primary.loading", "the new primary is behind");
	return_beside_a_loading_node(SOLE);
}

static void elect_any_paused_node(void)
{
	sim_plant_bug("primary.latest", "the new primary is behind");
	change_the_primary_during_a_pause(DEATH, SOLE);
}

static void ignore_a_busy_node(void)
{
	sim_plant_bug("primary.busy", "the new primary is behind");
	(void)lose_the_primary_beside_a_busy_node(SOLE);
}

START_TEST(test_unmerged_catches_a_planted_old_primary)
{
	void (*const bugs[])(void) = { ignore_a_loading_node, elect_any_paused_node,
				       ignore_a_busy_node };
	for (unsigned i = 0; i < COUNT_OF(bugs); i++) {
		struct child child = { 0 };
		child_run(&child, bugs[i]);
		ck_assert_msg(strstr(child.text, "the new primary is behind") != NULL, "bug %u: %s",
			      i, child.text);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_unmerged_the_node_with_the_latest_writes_leads_during_a_pause),
		TEST_SLOW(test_unmerged_a_former_primary_does_not_win_by_its_clock),
		TEST_SLOW(test_unmerged_the_only_current_node_restarts_during_a_pause),
		TEST_SLOW(test_unmerged_retries_neither_end_the_pause_nor_fill_the_primary),
		TEST_SLOW(test_unmerged_a_primary_that_cannot_merge_names_a_successor),
		TEST_SLOW(test_unmerged_a_loading_node_is_awaited_only_after_an_absence),
		TEST_SLOW(test_unmerged_a_busy_replica_with_confirmed_writes_is_awaited),
#ifdef BH_FAULT
		TEST_SLOW(test_unmerged_catches_a_planted_old_primary),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("unmerged", tests, COUNT_OF(tests));
}
