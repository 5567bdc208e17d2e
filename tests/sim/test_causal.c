/* Causal mode in scripted situations. The checker of causal.c runs throughout. */
#include "../unit/test_base.h"
#include "bulkhead/base/mem.h"
#include "causal.h"

/* With 2, 3 and 1 shards. */
static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
enum { FIRST_TAG = 0, LAST_TAG = TAGS_MAX - 1 };

static void start(void)
{
	sim_init(1, 3);
	causal_enable(true);
	sim.pending_bytes = 4096;
	sim_start();
	sim_run(2 * SECOND);
	causal_check_open();
}

static void finish(void)
{
	faults_heal();
	check_convergence();
	causal_check_open();
	sim_finish();
}

static unsigned write_and_run(struct node *n, unsigned tag)
{
	causal_admit(node_worker(n, sim.tag[tag].partition));
	unsigned write = workload_increment(n, tag);
	sim_run(20 * MS);
	return write;
}

START_TEST(test_a_node_with_unequal_tails_stays_closed_until_it_has_the_lost_write)
{
	start();
	a->fsync_us = sim.now_us + 60 * SECOND;
	unsigned cause = write_and_run(a, FIRST_TAG), effect = write_and_run(a, LAST_TAG);
	ck_assert(node_has(b, cause));
	a->blocked_until_us[b->index] = a->blocked_until_us[c->index] = NEVER;
	while (node_has(a, cause))
		disk_reload(&a->worker[0], LOSE_TAIL, 10 * MS);
	sim_run(10 * SECOND);
	ck_assert(node_has(a, effect) && !node_has(a, cause) && causal_is_gated(a));
	faults_heal();
	for (unsigned ms = 0; causal_is_gated(a); ms++) {
		ck_assert_uint_lt(ms, 20000);
		sim_run(MS);
	}
	causal_admit(&a->worker[0]);
	ck_assert(node_has(a, cause));
	finish();
}
END_TEST

START_TEST(test_a_stalled_shard_stops_only_its_own_node)
{
	start();
	a->worker[0].resume_us = NEVER;
	for (unsigned i = 0; i < 200; i++) {
		unsigned held = write_and_run(a, LAST_TAG), passed = write_and_run(b, LAST_TAG);
		ck_assert(!node_has(b, held) && !node_has(a, passed) && node_has(c, passed));
		ck_assert(!causal_is_gated(a) && !causal_is_gated(b) && !causal_is_gated(c));
	}
	finish();
}
END_TEST

/* The receiver's worker stalls after the round that merges the write, so no poll follows it. */
START_TEST(test_a_leave_waits_until_the_last_round_is_on_disk)
{
	sim_init(1, 2);
	causal_enable(true);
	sim_start();
	sim_run(2 * SECOND);
	struct worker *receiver = node_worker(a, sim.tag[FIRST_TAG].partition);
	receiver->pressure = REFUSAL_MEMORY;
	receiver->pressure_until_us = NEVER;
	unsigned write = write_and_run(b, FIRST_TAG);
	ck_assert(membership_command(b, "leave", 0) == MESH_PENDING);
	sim_run(2 * SECOND);
	disk_fsync(a);
	a->fsync_us = sim.now_us + 60 * SECOND;
	receiver->pressure_until_us = 0;
	for (unsigned step = 0; !node_has(a, write); step++) {
		ck_assert_uint_lt(step, 100000);
		sim_run(50);
	}
	receiver->resume_us = NEVER;
	sim_run(SECOND);
	ck_assert(membership_command(b, "leave", 1) == MESH_PENDING);
	receiver->resume_us = 0;
	disk_fsync(a);
	sim_run(SECOND);
	ck_assert(membership_command(b, "leave", 1) == MESH_DONE);
	sim_finish();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_a_node_with_unequal_tails_stays_closed_until_it_has_the_lost_write),
		TEST_SLOW(test_a_stalled_shard_stops_only_its_own_node),
		TEST_SLOW(test_a_leave_waits_until_the_last_round_is_on_disk),
	};
	mem_keep_freed();
	return run_tests("causal", tests, COUNT_OF(tests));
}
