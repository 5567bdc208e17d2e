/* replica-priority, down-after-milliseconds and replication offsets in the simulator, with
 * `writers = primary` and in strong mode. Also the failure detection of idle nodes. SEED and ROUNDS
 * choose the random runs. */
#include "bulkhead/base/mem.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "primary.h"
#include "seeds.h"
#include "strong.h"
#include "suite.h"

enum { SEEDS = 4, LONG_SEEDS = 400 };
enum mode { PRIMARY, STRONG, SPREAD };

static struct node *const a = &sim.node[0], *const b = &sim.node[1], *const c = &sim.node[2];
static enum mode mode;

#define assert_obstacle(n, part) \
	ck_assert_msg(strstr(node_status(n)->primary.obstacle, part) != NULL, "'%s'", \
		      node_status(n)->primary.obstacle)

static void set_priority(struct node *n, uint32_t priority)
{
	primaries.preferences[n->index] =
		(struct mesh_preferences){ .priority = priority, .is_barred = priority == 0 };
	node_configure(n);
}

static void set_down_after(struct node *n, uint64_t ms)
{
	primaries.down_after_ms[n->index] = ms;
	node_configure(n);
}

/* Fails if two nodes have a lease. */
static struct node *writer(void)
{
	return mode == STRONG ? strong_primary() : primary_of(0);
}

static bool proxy_holds_writes(const struct node *n)
{
	const struct mesh_routes *routes = n->mesh != NULL ? mesh_routes(n->mesh) : NULL;
	return routes != NULL && partset_is_empty(&routes->writable);
}

/* Returns a bit for each node that has taken a write. */
static unsigned write_for(uint64_t us)
{
	unsigned writers = 0;
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(50 * MS)) {
		struct node *n = writer();
		if (n == NULL || proxy_holds_writes(n) || !workload_admits(n, 0))
			continue;
		(void)workload_increment(n, 0);
		writers |= 1u << n->index;
	}
	return writers;
}

static void prepare(uint64_t seed, unsigned nodes)
{
	sim_init(seed, nodes);
	sim.tags = 4;
	sim.consistency_wait_ms = 5000;
	if (mode == STRONG)
		strong_enable();
	else
		primary_enable(mode == SPREAD);
}

static void launch(void)
{
	sim_start();
	sim_run(3 * SECOND);
}

static void start(uint64_t a_ms, uint64_t b_ms, uint64_t c_ms)
{
	prepare(1, 3);
	set_down_after(a, a_ms);
	set_down_after(b, b_ms);
	set_down_after(c, c_ms);
	launch();
	ck_assert_ptr_eq(writer(), a);
}

static void finish(void)
{
	liveness_check();
	if (mode == STRONG)
		strong_check_end();
	else if (sim.factor == 0)
		check_convergence();
	sim_finish();
}

static void isolate(struct node *n)
{
	EACH_NODE (other)
		network_cut(n, other);
}

/* ---- replica-priority ---- */

START_TEST(test_the_lowest_priority_number_takes_over)
{
	for (unsigned i = 0; i < 8; i++) {
		mode = i & 1 ? STRONG : PRIMARY;
		start(0, 0, 0);
		set_priority(b, i & 2 ? 0 : MESH_PRIORITY_MAX);
		set_priority(c, 1);
		ck_assert_uint_eq(write_for(SECOND), 1u << a->index);
		if (i & 4)
			ck_assert_int_eq(membership_command(b, "failover", 0), MESH_PENDING);
		else
			disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		ck_assert_uint_eq(write_for(3 * SECOND) & 1u << b->index, 0);
		ck_assert_ptr_eq(writer(), c);
		finish();
	}
}
END_TEST

START_TEST(test_a_barred_node_passes_on_the_writes_that_only_it_has)
{
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		start(0, 0, 0);
		set_priority(b, 0);
		sim_run(200 * MS);
		network_cut(a, c);
		const unsigned write = workload_increment(a, 0);
		sim_run(20 * MS);
		ck_assert(node_has(b, write) && !node_has(c, write));
		disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		ck_assert_uint_eq(write_for(4 * SECOND), 1u << c->index);
		ck_assert(node_has(c, write));
		finish();
	}
}
END_TEST

START_TEST(test_a_barred_winner_takes_no_writes)
{
	mode = STRONG;
	for (struct node *next = b; next <= c; next++) {
		start(0, 0, 0);
		set_priority(b, 0);
		primaries.host[c->index].has_no_proxy = true;
		disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		ck_assert_uint_eq(write_for(5 * SECOND), 0);
		node_kill_gossip(b, 10 * MS);
		while (b->mesh == NULL || mesh_routes(b->mesh) == NULL)
			sim_run(MS); /* the proxies keep the previous routes meanwhile */
		ck_assert_uint_eq(write_for(5 * SECOND), 0);
		assert_obstacle(b, "this node has replica-priority 0");
		if (next == b)
			set_priority(b, MESH_PRIORITY_DEFAULT);
		primaries.host[c->index].has_no_proxy = false;
		ck_assert_uint_eq(write_for(2 * SECOND), 1u << next->index);
		finish();
	}
}
END_TEST

START_TEST(test_a_barred_founder_takes_no_writes)
{
	mode = STRONG;
	prepare(1, 3);
	set_priority(a, 0);
	primaries.host[b->index].has_no_proxy = primaries.host[c->index].has_no_proxy = true;
	launch();
	ck_assert_uint_eq(write_for(3 * SECOND), 0);
	assert_obstacle(a, "this node has replica-priority 0");
	primaries.host[b->index].has_no_proxy = primaries.host[c->index].has_no_proxy = false;
	ck_assert_uint_eq(write_for(2 * SECOND) & 1u << a->index, 0);
	ck_assert(writer() == b || writer() == c);
	finish();
}
END_TEST

START_TEST(test_the_only_successor_becomes_a_voter)
{
	mode = STRONG;
	prepare(1, 4);
	launch();
	set_priority(c, 0);
	sim_run(SECOND);
	ck_assert_str_eq(node_status(a)->consensus.voters, "1,2,3");
	set_priority(b, 0);
	sim_run(2 * SECOND);
	ck_assert_str_eq(node_status(a)->consensus.voters, "1,2,4");
	disk_power_off(a, LOSE_TAIL, 60 * SECOND);
	ck_assert_uint_eq(write_for(4 * SECOND), 1u << 3);
	finish();
}
END_TEST

START_TEST(test_only_an_operator_promotes_a_barred_node)
{
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		prepare(1, 3);
		set_priority(a, 0);
		set_priority(b, 0);
		launch();
		ck_assert_ptr_eq(writer(), c);
		ck_assert_int_eq(membership_command(a, "failover", 0), MESH_FAILED);
		disk_power_off(c, LOSE_TAIL, 6 * SECOND);
		ck_assert_uint_eq(write_for(5 * SECOND), 0);
		assert_obstacle(a, "replica-priority 0");
		sim_run(5 * SECOND);
		ck_assert_ptr_eq(writer(), c);
		ck_assert_int_eq(membership_command(a, "failover --to 2", 0), MESH_PENDING);
		sim_run(2 * SECOND);
		ck_assert_ptr_eq(writer(), b);
		finish();
	}
}
END_TEST

START_TEST(test_a_cluster_of_barred_nodes_gets_a_first_primary)
{
	for (mode = PRIMARY; mode <= SPREAD; mode++) {
		prepare(1, 3);
		EACH_NODE (n)
			set_priority(n, 0);
		launch();
		ck_assert_ptr_nonnull(writer());
		finish();
	}
}
END_TEST

START_TEST(test_a_barred_node_leads_only_partitions_that_no_other_holds)
{
	mode = SPREAD;
	for (unsigned factor = 0; factor < 3; factor++) {
		prepare(1, 3);
		sim.factor = factor;
		launch();
		set_priority(b, 0);
		set_priority(c, 1);
		sim_run(3 * SECOND);
		EACH_NODE (n)
			ck_assert_int_eq(node_status(n)->primary.own.partitions > 0,
					 n != b || factor == 1);
		sim_finish();
	}
}
END_TEST

/* ---- down-after-milliseconds ---- */

static uint64_t time_failover_ms(void)
{
	const uint64_t began_us = sim.now_us;
	for (; writer() == NULL || writer() == a; sim_run(10 * MS))
		ck_assert_uint_lt(sim.now_us, began_us + 20 * SECOND);
	return (sim.now_us - began_us) / MS;
}

START_TEST(test_the_more_patient_replica_sets_the_time)
{
	static const uint64_t cases[][3] = { { 1000, 1000, 1000 },
					     { 7000, 1000, 1200 },
					     { 1000, 2000, 7000 } };
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		for (unsigned i = 0; i < COUNT_OF(cases); i++) {
			start(cases[i][0], cases[i][1], cases[i][2]);
			isolate(a);
			const uint64_t ms = time_failover_ms();
			ck_assert_uint_ge(ms, cases[i][2] - 100);
			ck_assert_uint_le(ms, cases[i][2] + 300);
			finish();
		}
	}
}
END_TEST

START_TEST(test_a_shorter_outage_changes_no_primary)
{
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		start(9000, 9000, 9000);
		for (unsigned fault = 0; fault < 3; fault++) {
			if (fault == 0)
				a->resume_us = sim.now_us + 6 * SECOND;
			else if (fault == 1)
				isolate(a);
			else
				node_kill_gossip(a, 6 * SECOND);
			sim_run(5500 * MS);
			assert_obstacle(b, "replaced after down-after-milliseconds");
			faults_heal();
			ck_assert_uint_eq(write_for(3 * SECOND), 1u << a->index);
		}
		finish();
	}
}
END_TEST

START_TEST(test_a_lower_time_ends_an_outage)
{
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		start(60000, 60000, 60000);
		isolate(a);
		sim_run(200 * MS);
		set_down_after(b, 1000);
		set_down_after(c, 1000);
		ck_assert_uint_le(time_failover_ms(), 2500);
		finish();
	}
}
END_TEST

static void the_replicas_are_less_patient(void)
{
	start(2000, 1000, 1000);
	isolate(a);
	(void)time_failover_ms();
}

static void the_time_is_lowered_during_a_lease(void)
{
	start(2000, 2000, 2000);
	set_down_after(b, 1000);
	set_down_after(c, 1000);
	sim_run(60 * MS);
	isolate(a);
	(void)time_failover_ms();
}

static void an_impatient_replica_is_cut_off(void)
{
	start(2000, 1000, 2000);
	isolate(b);
	ck_assert_uint_eq(write_for(3 * SECOND), 1u << a->index);
}

/* Each has two leases at once if its rule is broken. */
static const struct hazard {
	void (*run)(void);
	enum mode mode;
	const char *rule;
} hazards[] = {
	{ the_replicas_are_less_patient, PRIMARY, "detection.backdate" },
	{ the_replicas_are_less_patient, STRONG, "detection.backdate" },
	{ the_time_is_lowered_during_a_lease, PRIMARY, "detection.change" },
	{ the_time_is_lowered_during_a_lease, STRONG, "detection.change" },
	{ an_impatient_replica_is_cut_off, PRIMARY, "detection.quorum" },
}, *hazard;

static void run_hazard(void)
{
	mode = hazard->mode;
	hazard->run();
	finish();
}

START_TEST(test_leases_do_not_overlap_when_settings_differ)
{
	for (hazard = hazards; hazard < hazards + COUNT_OF(hazards); hazard++)
		run_hazard();
}
END_TEST

static void change_and_disturb(void)
{
	static const uint64_t times_ms[] = { 1000, 1000, 1300, 2000, 3000 };
	struct node *n = one_in(2) && writer() != NULL ? writer() : &sim.node[below(sim.nodes)];
	EACH_NODE (other) {
		if (one_in(2))
			set_down_after(other, times_ms[below(COUNT_OF(times_ms))]);
		if (one_in(3))
			set_priority(other, below(3) + (other == a));
	}
	(void)write_for(one_in(2) ? 0 : below(2500) * MS);
	if (mode == STRONG && one_in(2))
		strong_inject();
	else if (one_in(4))
		node_kill_gossip(n, below(2000) * MS);
	else
		isolate(n);
}

START_TEST(test_settings_change_under_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		mode = seed % 2 ? STRONG : PRIMARY;
		prepare(seed, seed % 3 ? 3 : 5);
		EACH_NODE (n)
			n->rate_ppm = mode == STRONG ? ((int64_t)below(3) - 1) * 100000 : 0;
		launch();
		for (unsigned round = 0; round < 5; round++) {
			change_and_disturb();
			(void)write_for(below(3500) * MS);
			faults_heal();
			(void)write_for(SECOND);
		}
		finish();
	}
}
END_TEST

/* ---- offsets and lag ---- */

static uint64_t offset_of(const struct node *n)
{
	return node_status(n)->offset.value;
}

static const struct mesh_peer_status *row(const struct node *n, const struct node *peer)
{
	const struct mesh_status *status = node_status(n);
	return &status->peer[status->peer[0].node_id != peer->id];
}

START_TEST(test_offsets_are_equal_only_without_lag_and_outlast_the_primary)
{
	for (mode = PRIMARY; mode <= STRONG; mode++) {
		start(0, 0, 0);
		(void)write_for(500 * MS);
		sim_run(500 * MS);
		const uint64_t first = offset_of(a);
		ck_assert(first > 100 && offset_of(b) == first && row(b, c)->offset == first);
		node_worker(c, sim.tag[0].partition)->resume_us = sim.now_us + 1500 * MS;
		(void)write_for(500 * MS);
		sim_run(500 * MS);
		const uint64_t second = offset_of(a);
		ck_assert(second > first && offset_of(b) == second && offset_of(c) == first);
		disk_power_off(a, LOSE_TAIL, 5 * SECOND);
		(void)write_for(8 * SECOND);
		sim_run(SECOND);
		EACH_NODE (n)
			ck_assert(offset_of(n) > second && offset_of(n) == offset_of(b));
		finish();
	}
}
END_TEST

START_TEST(test_lag_begins_when_a_peer_first_lacks_a_write)
{
	mode = PRIMARY;
	start(0, 0, 0);
	(void)workload_increment(a, 0);
	sim_run(5 * SECOND);
	disk_power_off(c, LOSE_DISK, 10 * MS);
	for (unsigned i = 0; i < 2000; i++, sim_run(MS))
		ck_assert_uint_le(row(a, c)->lag_ms, i + 50);
	disk_power_off(c, LOSE_TAIL, 60 * SECOND);
	sim_run(5 * SECOND);
	(void)workload_increment(a, 0);
	sim_run(SECOND);
	ck_assert_uint_eq(row(a, c)->lag_ms / 100, 10);
	finish();
}
END_TEST

/* ---- idle nodes ---- */

static void start_quiet(bool may_idle, uint64_t phase_us)
{
	mode = PRIMARY;
	start(0, 0, 0);
	primaries.may_idle = may_idle;
	sim_run(3 * SECOND + phase_us);
}

START_TEST(test_an_idle_primary_takes_few_steps_and_stays_ready)
{
	start_quiet(false, 0);
	uint64_t before = a->steps;
	sim_run(3 * SECOND);
	const uint64_t full_steps = a->steps - before;
	primaries.may_idle = true;
	sim_run(2 * SECOND);
	before = a->steps;
	for (unsigned i = 0; i < 300; i++) {
		sim_run(10 * MS);
		ck_assert_uint_ge(mesh_lease_us(a->mesh), node_mono_us(a) + 300 * MS);
	}
	ck_assert_uint_le(a->steps - before, full_steps * 2 / 5);
	const unsigned write = workload_increment(a, 0);
	sim_run(2 * sim.latency_us);
	ck_assert(node_has(b, write) && node_has(c, write));
	sim_heal_and_finish();
}
END_TEST

static uint64_t quiet_failover_us(bool may_idle, bool is_silent, uint64_t phase_us)
{
	start_quiet(may_idle, phase_us);
	const uint64_t begun_us = sim.now_us;
	if (is_silent)
		a->resume_us = sim.now_us + 5 * SECOND;
	else
		node_kill_gossip(a, 5 * SECOND);
	while (!primary_accepts(b, 0) && sim.now_us < begun_us + 4 * SECOND)
		sim_run(MS);
	ck_assert(primary_accepts(b, 0));
	const uint64_t took_us = sim.now_us - begun_us;
	sim_finish();
	return took_us;
}

START_TEST(test_an_idle_cluster_fails_over_as_fast)
{
	for (unsigned run = 0; run < 6; run++) {
		const uint64_t phase_us = 55 * MS * (run / 2);
		const uint64_t full_us = quiet_failover_us(false, run % 2, phase_us);
		ck_assert_uint_le(quiet_failover_us(true, run % 2, phase_us), full_us);
	}
}
END_TEST

#ifdef BH_FAULT
static void run_hazard_with_bug(void)
{
	sim_plant_bug(hazard->rule, "");
	run_hazard();
}

START_TEST(test_planted_bugs_give_two_leases)
{
	for (hazard = hazards; hazard < hazards + COUNT_OF(hazards); hazard++) {
		struct child child = { 0 };
		const char *complaint =
			hazard->mode == STRONG ? "not linearizable" : "two primaries";
		child_run(&child, run_hazard_with_bug);
		ck_assert_msg(strstr(child.text, complaint) != NULL,
			      "%s is not caught in mode %d: %s", hazard->rule, hazard->mode,
			      child.text);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_settings_change_under_faults),
		TEST_SLOW(test_the_lowest_priority_number_takes_over),
		TEST_SLOW(test_a_barred_node_passes_on_the_writes_that_only_it_has),
		TEST_SLOW(test_a_barred_winner_takes_no_writes),
		TEST_SLOW(test_a_barred_founder_takes_no_writes),
		TEST_SLOW(test_the_only_successor_becomes_a_voter),
		TEST_SLOW(test_only_an_operator_promotes_a_barred_node),
		TEST_SLOW(test_a_cluster_of_barred_nodes_gets_a_first_primary),
		TEST_SLOW(test_a_barred_node_leads_only_partitions_that_no_other_holds),
		TEST_SLOW(test_the_more_patient_replica_sets_the_time),
		TEST_SLOW(test_a_shorter_outage_changes_no_primary),
		TEST_SLOW(test_a_lower_time_ends_an_outage),
		TEST_SLOW(test_leases_do_not_overlap_when_settings_differ),
		TEST_SLOW(test_offsets_are_equal_only_without_lag_and_outlast_the_primary),
		TEST_SLOW(test_lag_begins_when_a_peer_first_lacks_a_write),
		TEST_SLOW(test_an_idle_primary_takes_few_steps_and_stays_ready),
		TEST_SLOW(test_an_idle_cluster_fails_over_as_fast),
#ifdef BH_FAULT
		TEST_SLOW(test_planted_bugs_give_two_leases),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("preferences", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
