/* `writers = primary`: what a replica shows, and what a successor starts from, is a prefix of the
 * primary's history. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/torn.h"
#include "../unit/test_child.h"
#include "file.h"
#include "primary.h"
#include "suite.h"

#define HOLE "a reader sees a hole"
#define SUCCESSORS_HOLE "the successor has a hole"

enum { LOOK_US = 250, SMALL_BACKLOG_BYTES = 16 << 10, SMALL_PIECE_BYTES = 256 };

static struct node *primary, *replica;
static unsigned far_tag; /* on another shard than tag 0, on every node */

static void start(unsigned nodes, uint64_t backlog_bytes)
{
	sim_init(1, nodes);
	sim.piece_bytes = SMALL_PIECE_BYTES;
	sim.tags = TAGS_MAX;
	EACH_NODE (n) {
		n->shards = 2 + n->index % 2;
		n->backlog_bytes = backlog_bytes != 0 ? backlog_bytes : n->backlog_bytes;
	}
	primary_enable(false);
	primaries.quorum = (nodes + 1) / 2; /* the survivor of two takes over */
	sim.consistency_wait_ms = 5000;
	sim_start();
	sim_run(4 * SECOND);
	primary = primary_of(0);
	replica = &sim.node[(primary->index + 1) % nodes];
	for (far_tag = 1;; far_tag++) {
		ck_assert_uint_lt(far_tag, sim.tags);
		bool is_far = true;
		EACH_NODE (n)
			is_far &= node_worker(n, sim.tag[0].partition) !=
				  node_worker(n, sim.tag[far_tag].partition);
		if (is_far)
			return;
	}
}

static struct worker *far_worker(struct node *n)
{
	return node_worker(n, sim.tag[far_tag].partition);
}

/* Two writes to different shards, as a transaction or one after the other. */
static void write_pair(void)
{
	if (one_in(2)) {
		(void)workload_begin_cross_shard(primary, 0, far_tag, 0);
		return;
	}
	const bool is_far_first = one_in(2);
	(void)workload_increment(primary, is_far_first ? far_tag : 0);
	(void)workload_increment(primary, is_far_first ? 0 : far_tag);
}

static void watch(uint64_t us)
{
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(LOOK_US))
		sim_require(!primary_shows_hole(replica), HOLE);
}

static bool has_hole(struct node *n)
{
	for (unsigned i = 1; i < sim.writes; i++) {
		if (node_has(n, i) != node_has(n, i - 1) && node_has(n, i))
			return true;
	}
	return false;
}

static bool has_all(void)
{
	return node_has(replica, sim.writes - 1) && !has_hole(replica);
}

static bool is_closed(void)
{
	if (replica->mesh == NULL)
		return false;
	const struct partset closed = mesh_closed_partitions(replica->mesh);
	return !partset_is_empty(&closed);
}

static bool has_primary(void)
{
	return primary_of(0) != NULL;
}

static bool has_successor(void)
{
	return has_primary() && primary_of(0) != primary;
}

static void require_successor(void)
{
	const bool is_found = sim_run_until(has_successor, 12 * SECOND);
	if (!is_found)
		liveness_describe();
	sim_require(is_found, "no successor");
	sim_require(!has_hole(primary_of(0)), SUCCESSORS_HOLE);
	ck_assert_uint_eq(node_status(primary_of(0))->torn_s_ago, 0);
}

static void set_pressure(struct node *n, bool is_on)
{
	far_worker(n)->pressure = REFUSAL_MEMORY;
	far_worker(n)->pressure_until_us = is_on ? NEVER : 0;
}

/* The replica has a few writes, and then misses that many pairs. */
static void fall_behind(unsigned pairs)
{
	for (unsigned i = 0; i < 5; i++)
		write_pair();
	sim_run(100 * MS);
	disk_fsync(replica);
	network_cut(primary, replica);
	for (unsigned i = 0; i < pairs; i++)
		write_pair();
	while (replica->sockets > 0)
		socket_close(replica->socket[0], "reset");
	sim_run(10 * MS);
	faults_heal();
}

/* ---- readers ---- */

static void read_beside_a_slow_shard(void)
{
	start(2, 0);
	for (unsigned i = 0; i < 40; i++) {
		far_worker(replica)->resume_us = sim.now_us + below(5 * MS);
		write_pair();
		watch(below(3 * MS));
	}
	watch(20 * MS);
	ck_assert(has_all());
	sim_heal_and_finish();
}

START_TEST(test_prefix_a_shard_that_reloads_with_a_loss_shows_no_hole)
{
	start(2, 0);
	for (unsigned i = 0; i < 20; i++)
		write_pair();
	watch(20 * MS);
	network_cut(primary, replica);
	disk_reload(far_worker(replica), LOSE_TAIL, 10 * MS);
	sim_run(100 * MS);
	ck_assert(has_hole(replica));
	watch(100 * MS);
	faults_heal();
	watch(4 * SECOND);
	ck_assert(has_all() && !is_closed());
	sim_heal_and_finish();
}
END_TEST

static void read_during_a_repair(uint64_t backlog_bytes, uint64_t slow_us)
{
	start(2, backlog_bytes);
	sim.bytes_per_s = 1 << 20;
	fall_behind(100);
	far_worker(replica)->slow_until_us = sim.now_us + slow_us;
	for (unsigned i = 0; i < 60; i++) {
		write_pair();
		watch(10 * MS);
	}
	watch(400 * MS);
	ck_assert(has_all() && !is_closed());
	ck_assert_int_eq(sim.pieces > 0, backlog_bytes != 0);
	sim_run(3 * SECOND);
	ck_assert_uint_eq(file_redo_bytes(replica), 0);
	sim_heal_and_finish();
}

static void read_during_a_replay(void)
{
	read_during_a_repair(0, 0);
	read_during_a_repair(0, 500 * MS);
}

static void read_during_a_copy(void)
{
	read_during_a_repair(SMALL_BACKLOG_BYTES, 500 * MS);
}

START_TEST(test_prefix_a_reader_on_a_replica_sees_no_hole)
{
	read_beside_a_slow_shard();
	read_during_a_replay();
	read_during_a_copy();
}
END_TEST

START_TEST(test_prefix_a_busy_shard_without_new_writes_holds_up_no_other)
{
	start(2, 0);
	far_worker(replica)->resume_us = far_worker(primary)->resume_us = sim.now_us + SECOND;
	const unsigned write = workload_increment(primary, 0);
	sim_run(20 * MS);
	ck_assert(node_has(replica, write));
	sim_heal_and_finish();
}
END_TEST

/* ---- a replica that cannot go on stays at its cut ---- */

START_TEST(test_prefix_a_replica_whose_shard_refuses_writes_can_still_lead)
{
	start(2, 0);
	write_pair();
	sim_run(100 * MS);
	set_pressure(replica, true);
	for (unsigned i = 0; i < 50; i++) {
		write_pair();
		watch(10 * MS);
	}
	ck_assert(!is_closed() && !node_has(replica, sim.writes - 1));
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	set_pressure(replica, false);
	require_successor();
	ck_assert(node_has(replica, 1));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_prefix_a_replica_without_disk_space_keeps_its_data)
{
	start(2, SMALL_BACKLOG_BYTES);
	file_limit_size(replica, 100);
	fall_behind(100);
	sim_run(3 * SECOND);
	ck_assert(node_has(replica, 9) && !node_has(replica, 10) && !has_hole(replica));
	ck_assert_str_eq(node_status(replica)->pause_cause, refusal_text(REFUSAL_DISK));
	file_limit_size(replica, 0);
	ck_assert(sim_run_until(has_all, 10 * SECOND));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_prefix_a_primary_fails_at_any_point_of_a_repair)
{
	for (unsigned i = 0; i < 16; i++) {
		start(2, i % 4 < 2 ? 0 : SMALL_BACKLOG_BYTES);
		sim.bytes_per_s = 256 << 10;
		fall_behind(200);
		for (unsigned left = 20 + 4 * i; left > 0; left--) {
			write_pair();
			sim_run(10 * MS);
		}
		if (i % 2 == 0)
			disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		else
			primary->resume_us = sim.now_us + 60 * SECOND;
		require_successor();
		sim_finish();
	}
}
END_TEST

/* Each of the replica's shards has written another part of its WAL. */
static void lose_power_together(void)
{
	for (unsigned i = 1; i <= 8; i++) {
		start(2, 0);
		for (unsigned left = 4 * i; left > 0; left--) {
			write_pair();
			sim_run(10 * MS);
		}
		disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		disk_power_off(replica, LOSE_TAIL, 10 * MS);
		require_successor();
		sim_finish();
	}
}

START_TEST(test_prefix_a_power_failure_leaves_a_replica_no_hole)
{
	lose_power_together();
}
END_TEST

/* ---- the redo file ---- */

static void await_load(void)
{
	for (const uint64_t end_us = sim.now_us + 5 * SECOND; !is_closed(); sim_run(LOOK_US))
		sim_require(sim.now_us < end_us, "no load begins");
}

static bool is_half_loaded(void)
{
	return is_closed() && has_hole(replica);
}

/* One shard has loaded its copy, and the other has dropped its partition. */
static void load_half(unsigned nodes)
{
	start(nodes, SMALL_BACKLOG_BYTES);
	fall_behind(100);
	await_load();
	set_pressure(replica, true);
	ck_assert(sim_run_until(is_half_loaded, SECOND));
}

static void finish_load_alone(unsigned failure)
{
	load_half(2);
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	if (failure == 1)
		node_kill_gossip(replica, 10 * MS);
	else if (failure == 2)
		worker_kill(far_worker(replica), 10 * MS);
	else if (failure == 3)
		disk_power_off(replica, LOSE_TAIL, 10 * MS);
	set_pressure(replica, true);
	sim_run(8 * SECOND);
	sim_require(!has_primary(), SUCCESSORS_HOLE);
	ck_assert(is_closed());
	ck_assert_str_eq(node_status(replica)->pause_cause, refusal_text(REFUSAL_MEMORY));
	set_pressure(replica, false);
	require_successor();
	ck_assert(has_all());
	sim_heal_and_finish();
}

START_TEST(test_prefix_a_load_ends_without_a_peer_after_any_failure)
{
	for (unsigned failure = 0; failure <= 3; failure++)
		finish_load_alone(failure);
}
END_TEST

static void lose_power_in_a_load(void)
{
	for (unsigned ms = 0; ms < 40; ms += 2) {
		start(2, SMALL_BACKLOG_BYTES);
		disk_fsync(replica);
		(void)workload_increment(primary, 0);
		sim_run(10 * MS);
		network_cut(primary, replica);
		for (unsigned i = 0; i < 200; i++)
			(void)workload_increment(primary, i % 100 == 0 ? 0 : far_tag);
		while (replica->sockets > 0)
			socket_close(replica->socket[0], "reset");
		faults_heal();
		await_load();
		sim_run(ms * MS);
		disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		disk_power_off(replica, LOSE_TAIL, 10 * MS);
		require_successor();
		sim_finish();
	}
}

START_TEST(test_prefix_power_fails_at_any_point_of_a_load)
{
	lose_power_in_a_load();
}
END_TEST

/* The loading replica has dropped the only copies of those writes that are not in its file. */
START_TEST(test_prefix_no_node_leads_without_what_a_loading_replica_has)
{
	load_half(3);
	struct node *third = &sim.node[3 - primary->index - replica->index];
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	disk_power_off(third, LOSE_WAL, 10 * MS);
	node_kill_gossip(replica, 10 * MS);
	sim_run(8 * SECOND);
	ck_assert(!has_primary());
	set_pressure(replica, false);
	require_successor();
	ck_assert(node_has(primary_of(0), sim.writes - 1));
	sim_heal_and_finish();
}
END_TEST

static void wait_for_a_loading_replica(void)
{
	load_half(2);
	sim_run(100 * MS);
	for (unsigned i = 10; i < sim.writes; i++)
		sim_require(sim.write[i].acked == 0, "WAIT counts a loading replica");
	set_pressure(replica, false);
	sim_run(2 * SECOND);
	ck_assert_uint_ne(sim.write[sim.writes - 1].acked, 0);
	sim_heal_and_finish();
}

START_TEST(test_prefix_wait_does_not_count_a_loading_replica)
{
	wait_for_a_loading_replica();
}
END_TEST

/* ---- a torn replica ---- */

static void tear(uint64_t primary_down_us)
{
	load_half(2);
	disk_fsync(replica);
	disk_power_off(primary, LOSE_NOTHING, primary_down_us);
	disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	file_lose_redo(replica);
	set_pressure(replica, false);
	sim_run(12 * SECOND);
	sim_require(!has_primary(), SUCCESSORS_HOLE);
	ck_assert(is_closed());
	ck_assert_ptr_nonnull(strstr(node_status(replica)->primary.obstacle, "failover --force"));
}

static void wait_for_the_former_primary(void)
{
	tear(15 * SECOND);
	watch(5 * SECOND);
	ck_assert(sim_run_until(has_primary, 10 * SECOND));
	sim_run(SECOND);
	ck_assert(has_all() && !is_closed());
	sim_heal_and_finish();
}

START_TEST(test_prefix_a_torn_replica_leads_only_with_the_rest_or_by_force)
{
	wait_for_the_former_primary();

	tear(60 * SECOND);
	ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
	sim_run(3 * SECOND);
	ck_assert(primary_of(0) == replica && !is_closed());
	ck_assert_uint_ne(node_status(replica)->torn_s_ago, 0);
	sim_finish();
}
END_TEST

/* The other shard has not even dropped its partitions, so each of them looks complete. */
static void lose_power_with_one_shard_loaded(void)
{
	start(2, SMALL_BACKLOG_BYTES);
	fall_behind(100);
	far_worker(replica)->resume_us = sim.now_us + 3 * SECOND;
	ck_assert(sim_run_until(is_half_loaded, 2 * SECOND));
	sim_run(100 * MS);
	disk_fsync(replica);
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	disk_power_off(replica, LOSE_NOTHING, 10 * MS);
}

static void restart_with_the_file(void)
{
	lose_power_with_one_shard_loaded();
	require_successor();
	sim_finish();
}

static void restart_without_the_file(void)
{
	lose_power_with_one_shard_loaded();
	file_lose_redo(replica);
	sim_run(12 * SECOND);
	sim_require(!has_primary(), SUCCESSORS_HOLE);
	sim_finish();
}

START_TEST(test_prefix_a_restart_does_not_hide_half_a_load)
{
	restart_with_the_file();
	restart_without_the_file();
}
END_TEST

/* The new node has later writes than the other replica in one partition, and none in another. */
static void fail_beside_a_new_replica(bool restarts)
{
	start(3, SMALL_BACKLOG_BYTES);
	struct node *third = &sim.node[3 - primary->index - replica->index];
	for (unsigned i = 0; i < 100; i++) {
		write_pair();
		sim_run(MS);
	}
	disk_power_off(replica, LOSE_DISK, 10 * MS);
	set_pressure(replica, true);
	sim_run(3 * SECOND);
	network_cut(primary, third);
	const unsigned write = workload_increment(primary, 0);
	sim_run(50 * MS);
	ck_assert(node_has(replica, write) && !node_has(third, write) && is_closed());
	ck_assert_uint_eq(file_redo_bytes(replica), 0);
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	if (restarts)
		node_kill_gossip(replica, 10 * MS);
	require_successor();
	ck_assert_ptr_eq(primary_of(0), third);
	set_pressure(replica, false);
	sim_run(10 * SECOND);
	ck_assert(!node_has(replica, write) && node_has(replica, write - 1) && !is_closed());
	sim_heal_and_finish();
}

START_TEST(test_prefix_a_new_replica_writes_no_file_and_delays_no_failover)
{
	fail_beside_a_new_replica(false);
	fail_beside_a_new_replica(true);
}
END_TEST

/* The first part is durable, and only the other shard knows whether there is a second. */
START_TEST(test_prefix_a_part_waits_for_a_shard_that_is_down)
{
	start(2, 0);
	primaries.preferences[replica->index].is_barred = true;
	node_configure(replica);
	sim_run(SECOND);
	const unsigned first = workload_increment_reading(primary, 0, far_worker(primary));
	far_worker(primary)->resume_us = sim.now_us + 10 * SECOND;
	disk_fsync(primary);
	sim_run(9 * SECOND);
	ck_assert(!node_has(replica, first));
	sim_run(2 * SECOND);
	(void)workload_begin_cross_shard(primary, 0, far_tag, 0);
	sim_heal_and_finish();
}
END_TEST

#ifdef BH_FAULT
static const struct planted_case planted[] = {
	{ "held.cut", HOLE, read_during_a_replay },
	{ "prefix.read", HOLE, read_during_a_copy },
	{ "prefix.lead", SUCCESSORS_HOLE, restart_without_the_file },
	{ "prefix.restart", SUCCESSORS_HOLE, restart_with_the_file },
	{ "prefix.ack", "WAIT counted", wait_for_a_loading_replica },
};

START_TEST(test_prefix_catches_planted_bugs)
{
	require_caught(planted, COUNT_OF(planted));
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_prefix_a_reader_on_a_replica_sees_no_hole),
		TEST_SLOW(test_prefix_a_shard_that_reloads_with_a_loss_shows_no_hole),
		TEST_SLOW(test_prefix_a_busy_shard_without_new_writes_holds_up_no_other),
		TEST_SLOW(test_prefix_a_replica_whose_shard_refuses_writes_can_still_lead),
		TEST_SLOW(test_prefix_a_replica_without_disk_space_keeps_its_data),
		TEST_SLOW(test_prefix_a_primary_fails_at_any_point_of_a_repair),
		TEST_SLOW(test_prefix_a_power_failure_leaves_a_replica_no_hole),
		TEST_SLOW(test_prefix_a_load_ends_without_a_peer_after_any_failure),
		TEST_SLOW(test_prefix_power_fails_at_any_point_of_a_load),
		TEST_SLOW(test_prefix_no_node_leads_without_what_a_loading_replica_has),
		TEST_SLOW(test_prefix_wait_does_not_count_a_loading_replica),
		TEST_SLOW(test_prefix_a_torn_replica_leads_only_with_the_rest_or_by_force),
		TEST_SLOW(test_prefix_a_restart_does_not_hide_half_a_load),
		TEST_SLOW(test_prefix_a_new_replica_writes_no_file_and_delays_no_failover),
		TEST_SLOW(test_prefix_a_part_waits_for_a_shard_that_is_down),
#ifdef BH_FAULT
		TEST_SLOW(test_prefix_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("prefix", tests, COUNT_OF(tests));
}
