/* `writers = primary`: no replica shows half of a transaction, or leads with it. */
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/mesh/torn.h"
#include "../unit/test_child.h"
#include "file.h"
#include "primary.h"
#include "suite.h"

enum { LOOK_US = 100, SMALL_BACKLOG_BYTES = 16 << 10, SMALL_PIECE_BYTES = 256 };

static struct node *primary, *replica;
static unsigned far_tag;  /* on another shard than tag 0, on every node */
static unsigned observed; /* transactions before this write are on the replica */

static void start_with_pieces(unsigned nodes, uint64_t backlog_bytes, uint64_t piece_bytes)
{
	sim_init(1, nodes);
	sim.piece_bytes = piece_bytes;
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
	observed = 0;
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

static void start(unsigned nodes, uint64_t backlog_bytes)
{
	start_with_pieces(nodes, backlog_bytes, 0);
}

static void transact(void)
{
	(void)workload_begin_cross_shard(primary, 0, far_tag, 0);
}

static bool has_half(struct node *n, unsigned first)
{
	for (unsigned i = first; i < sim.writes; i += 1 + sim.write[i].is_part) {
		if (sim.write[i].is_part && node_has(n, i) != node_has(n, i + 1))
			return true;
	}
	return false;
}

/* A read waits for a round that is in progress. */
static void watch(uint64_t us)
{
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(LOOK_US)) {
		bool is_in_round = false;
		EACH_WORKER (w, replica)
			is_in_round |= shardpage_is_in_round(w->h.sh.page);
		sim_require(is_in_round || !has_half(replica, observed), "a reader sees a part");
		while (!is_in_round && observed < sim.writes && node_has(replica, observed))
			observed += 1 + sim.write[observed].is_part;
	}
}

static bool is_closed(unsigned tag)
{
	const struct partset closed = mesh_closed_partitions(replica->mesh);
	return partset_has(&closed, sim.tag[tag].partition);
}

/* Returns true if the replica has had a part. The other partition must have been closed. */
static bool watch_closing(uint64_t us)
{
	bool has_had_half = false;
	for (const uint64_t end_us = sim.now_us + us; sim.now_us < end_us; sim_run(10 * LOOK_US)) {
		bool is_in_round = false;
		EACH_WORKER (w, replica)
			is_in_round |= shardpage_is_in_round(w->h.sh.page);
		for (unsigned i = 0; i < sim.writes; i += 1 + sim.write[i].is_part) {
			if (!sim.write[i].is_part ||
			    node_has(replica, i) == node_has(replica, i + 1))
				continue;
			has_had_half = true;
			sim_require(is_in_round || is_closed(node_has(replica, i) ? far_tag : 0),
				    "an open partition lacks a part");
		}
	}
	return has_had_half;
}

static bool has_primary(void)
{
	return primary_of(0) != NULL;
}

static bool has_successor(void)
{
	return has_primary() && primary_of(0) != primary;
}

static void require_whole_successor(void)
{
	sim_require(sim_run_until(has_successor, 6 * SECOND), "no successor");
	sim_require(!has_half(primary_of(0), 0), "the successor has a part");
}

static struct worker *far_worker(struct node *n)
{
	return node_worker(n, sim.tag[far_tag].partition);
}

static void read_beside_a_slow_shard(void)
{
	start(2, 0);
	for (unsigned i = 0; i < 40; i++) {
		far_worker(replica)->resume_us = sim.now_us + below(5 * MS);
		transact();
		(void)workload_increment(primary, far_tag);
		watch(below(3 * MS));
	}
	watch(20 * MS);
	ck_assert_uint_eq(observed, sim.writes);
	sim_heal_and_finish();
}

/* Leaves the replica without a link, and behind by that many transactions. */
static void fall_behind(unsigned transactions)
{
	network_cut(primary, replica);
	for (unsigned i = 0; i < transactions; i++)
		transact();
	while (replica->sockets > 0)
		socket_close(replica->socket[0], "reset");
	sim_run(10 * MS);
	faults_heal();
}

static void read_during_a_repair(uint64_t backlog_bytes)
{
	start(2, backlog_bytes);
	sim.bytes_per_s = 1 << 20;
	fall_behind(100);
	for (unsigned i = 0; i < 60; i++) {
		transact();
		watch(10 * MS);
	}
	watch(200 * MS);
	ck_assert_uint_eq(observed, sim.writes);
	ck_assert_int_eq(far_worker(replica)->h.sh.page->replica.states_merged > 0,
			 backlog_bytes != 0);
	sim_heal_and_finish();
}

static void read_during_a_replay(void)
{
	read_during_a_repair(0);
}

START_TEST(test_whole_a_reader_on_a_replica_sees_no_part)
{
	read_beside_a_slow_shard();
	read_during_a_replay();
	read_during_a_repair(SMALL_BACKLOG_BYTES);
}
END_TEST

static void require_open(void)
{
	const struct partset closed = mesh_closed_partitions(replica->mesh);
	ck_assert(partset_is_empty(&closed));
}

static void read_during_a_copy(void)
{
	start_with_pieces(2, SMALL_BACKLOG_BYTES, SMALL_PIECE_BYTES);
	fall_behind(100);
	far_worker(replica)->slow_until_us = sim.now_us + SECOND;
	ck_assert(watch_closing(3 * SECOND));
	ck_assert(!has_half(replica, 0));
	require_open();
	sim_heal_and_finish();
}

START_TEST(test_whole_a_torn_replica_closes_what_lacks_a_part)
{
	read_during_a_copy();

	start(2, 0);
	far_worker(replica)->pressure = REFUSAL_MEMORY;
	far_worker(replica)->pressure_until_us = NEVER;
	transact();
	ck_assert(watch_closing(12 * SECOND));
	ck_assert(is_closed(far_tag) && !is_closed(0));
	far_worker(replica)->pressure_until_us = 0;
	(void)watch_closing(4 * SECOND);
	require_open();
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_whole_a_copy_without_parts_closes_nothing)
{
	start_with_pieces(2, SMALL_BACKLOG_BYTES, SMALL_PIECE_BYTES);
	network_cut(primary, replica);
	for (unsigned i = 0; i < 1000; i++) {
		(void)workload_increment(primary, i % sim.tags);
		sim_run(LOOK_US);
	}
	fall_behind(0);
	for (unsigned i = 0; i < 10000; i++) {
		if (i % 10 == 0)
			(void)workload_increment(primary, i / 10 % sim.tags);
		sim_run(LOOK_US);
		require_open();
	}
	ck_assert_uint_gt(sim.pieces + sim.comparisons, 0);
	ck_assert(node_has(replica, 999));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_whole_a_primary_fails_at_any_point_of_a_repair)
{
	for (unsigned i = 0; i < 16; i++) {
		start(2, i % 4 < 2 ? 0 : SMALL_BACKLOG_BYTES);
		sim.bytes_per_s = 256 << 10;
		fall_behind(200);
		for (unsigned left = 20 + 4 * i; left > 0; left--) {
			transact();
			sim_run(10 * MS);
		}
		if (i % 2 == 0)
			disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		else
			primary->resume_us = sim.now_us + 60 * SECOND;
		require_whole_successor();
		sim_finish();
	}
}
END_TEST

/* The replica has given up waiting for a shard that cannot merge. */
static void tear_for(uint64_t down_us, enum loss loss)
{
	far_worker(replica)->pressure = REFUSAL_MEMORY;
	far_worker(replica)->pressure_until_us = NEVER;
	transact();
	sim_run(12 * SECOND);
	ck_assert(has_half(replica, 0));
	disk_power_off(primary, loss, down_us);
	far_worker(replica)->pressure_until_us = 0;
}

static void tear(void)
{
	tear_for(60 * SECOND, LOSE_NOTHING);
}

static void wait_for_the_former_primary(void)
{
	start(2, 0);
	tear();
	sim_run(10 * SECOND);
	sim_require(!has_primary(), "the successor has a part");
	ck_assert_ptr_nonnull(strstr(node_status(replica)->primary.obstacle, "half of a trans"));
	faults_heal();
	ck_assert(sim_run_until(has_primary, 10 * SECOND));
	sim_heal_and_finish();
}

START_TEST(test_whole_a_torn_replica_leads_only_by_force_or_with_the_rest)
{
	wait_for_the_former_primary();

	start(2, 0);
	tear();
	sim_run(5 * SECOND);
	ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
	require_whole_successor();
	sim_heal_and_finish();

	start(3, 0);
	tear();
	require_whole_successor();
	primary = primary_of(0);
	sim_run(5 * SECOND);
	ck_assert(!has_half(replica, 0));
	sim_heal_and_finish();
}
END_TEST

static void restart_when_torn(bool is_only_gossip)
{
	start(2, 0);
	tear();
	if (is_only_gossip)
		node_kill_gossip(replica, 10 * MS);
	else
		disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	sim_run(12 * SECOND);
	sim_require(!has_primary(), "the successor has a part");
	ck_assert(is_closed(far_tag));
	faults_heal();
	ck_assert(sim_run_until(has_primary, 10 * SECOND));
	sim_run(5 * SECOND);
	ck_assert(!has_half(replica, 0));
	require_open();
}

START_TEST(test_whole_a_replica_is_torn_across_restarts_until_it_has_the_rest)
{
	restart_when_torn(true);
	sim_heal_and_finish();

	restart_when_torn(false);
	disk_fsync(replica);
	sim_run(SECOND);
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	ck_assert(sim_run_until(has_successor, 12 * SECOND));
	sim_heal_and_finish();
}
END_TEST

/* Each of the replica's shards has written another part of its WAL. */
static void lose_power_together(void)
{
	for (unsigned i = 1; i <= 8; i++) {
		start(2, 0);
		for (unsigned left = 4 * i; left > 0; left--) {
			transact();
			sim_run(10 * MS);
		}
		disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		disk_power_off(replica, LOSE_TAIL, 10 * MS);
		sim_require(sim_run_until(has_successor, 12 * SECOND), "no successor");
		require_whole_successor();
		ck_assert_uint_eq(node_status(replica)->torn_s_ago, 0);
		sim_finish();
	}
}

START_TEST(test_whole_a_power_failure_leaves_a_replica_no_part)
{
	lose_power_together();
}
END_TEST

/* The torn replica has the only copy of a part, and the other part is nowhere. */
static void lose_the_rest(unsigned nodes, bool is_lost, bool restarts)
{
	start(nodes, 0);
	transact();
	sim_run(SECOND);
	disk_checkpoint(primary);
	const unsigned first = sim.writes;
	EACH_NODE (n) {
		far_worker(n)->pressure = n != primary ? REFUSAL_MEMORY : REFUSAL_NONE;
		far_worker(n)->pressure_until_us = n != primary ? NEVER : 0;
	}
	transact();
	sim_run(12 * SECOND);
	ck_assert(has_half(replica, 0));
	disk_power_off(primary, is_lost ? LOSE_WAL : LOSE_NOTHING, SECOND);
	EACH_NODE (n)
		far_worker(n)->pressure_until_us = 0;
	if (restarts)
		disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	sim_run(12 * SECOND);
	ck_assert(has_primary());
	EACH_NODE (n) {
		sim_require(!has_half(n, 0), "the successor has a part");
		ck_assert(node_has(n, 0) && node_has(n, first) == !is_lost);
		ck_assert_uint_eq(node_status(n)->torn_s_ago, 0);
	}
	sim_heal_and_finish();
}

START_TEST(test_whole_a_part_whose_rest_is_lost_is_undone)
{
	for (unsigned i = 0; i < 8; i++)
		lose_the_rest(2 + i / 4, i % 2 == 0, i / 2 % 2 != 0);
}
END_TEST

static void set_barred(struct node *n, bool is_barred)
{
	primaries.preferences[n->index].is_barred = is_barred;
	if (n->mesh != NULL)
		node_configure(n);
}

/* Any third node has neither part. */
static void get_stuck(unsigned nodes, uint64_t down_us, enum loss loss, bool may_others_lead)
{
	start(nodes, 0);
	transact();
	sim_run(SECOND);
	disk_checkpoint(primary);
	EACH_NODE (n) {
		if (n != primary && n != replica)
			disk_power_off(n, LOSE_NOTHING, 13 * SECOND);
	}
	tear_for(down_us, loss);
	disk_fsync(replica);
	disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	file_lose_undo(replica);
	EACH_NODE (n)
		set_barred(n, n != replica && !may_others_lead);
}

/* The replica hears all members that are left. */
static void lead_only_by_force(unsigned nodes)
{
	char forget[64];
	get_stuck(nodes, 600 * SECOND, LOSE_DISK, false);
	sim_run(8 * SECOND);
	snprintf(forget, sizeof(forget), "forget %u --force --accept-data-loss", primary->id);
	for (uint64_t ms = 0; membership_command(replica, forget, ms) == MESH_PENDING; ms += 200)
		sim_run(200 * MS);
	sim_run(20 * SECOND);
	ck_assert_uint_eq(node_status(replica)->members, nodes - 1);
	sim_require(!has_primary(), "the successor has a part");
	ck_assert_ptr_nonnull(strstr(node_status(replica)->primary.obstacle, "cannot undo"));
	EACH_NODE (n)
		ck_assert(n == primary || has_half(n, 0) == (n == replica));
	ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
	sim_run(5 * SECOND);
	ck_assert_ptr_eq(primary_of(0), replica);
	ck_assert_uint_ne(node_status(replica)->torn_s_ago, 0);
	sim_finish();
}

START_TEST(test_whole_a_stuck_replica_leads_only_by_force)
{
	lead_only_by_force(2);
	lead_only_by_force(3);
}
END_TEST

/* The stuck replica is ahead of that node, and cannot send its writes. */
static void force_past_the_stuck_replica(struct node *whole)
{
	sim_run(8 * SECOND);
	ck_assert(!has_primary());
	const char *obstacle = node_status(whole)->primary.obstacle;
	sim_require(strstr(obstacle, "failover --force") != NULL, "the advice is: %s", obstacle);
	ck_assert_int_eq(membership_command(whole, "failover --force", 0), MESH_PENDING);
}

static void find_whole_leader(unsigned nodes, uint64_t down_us, enum loss loss,
			      bool may_others_lead)
{
	get_stuck(nodes, down_us, loss, may_others_lead);
	if (loss != LOSE_NOTHING)
		force_past_the_stuck_replica(primary);
	else if (down_us != SECOND)
		force_past_the_stuck_replica(&sim.node[3 - primary->index - replica->index]);
	for (const uint64_t end_us = sim.now_us + 20 * SECOND; !has_primary(); sim_run(MS))
		sim_require(sim.now_us < end_us, "no successor");
	sim_require(!has_half(primary_of(0), 0), "the successor has a part");
	ck_assert(node_has(primary_of(0), 2) == (down_us == SECOND && loss == LOSE_NOTHING));
	ck_assert_uint_eq(node_status(primary_of(0))->torn_s_ago, 0);
	sim_heal_and_finish();
}

START_TEST(test_whole_a_stuck_replica_takes_the_rest_or_lets_a_whole_peer_lead)
{
	for (unsigned nodes = 2; nodes <= 3; nodes++) {
		find_whole_leader(nodes, SECOND, LOSE_WAL, true);
		find_whole_leader(nodes, SECOND, LOSE_NOTHING, false);
	}
	find_whole_leader(3, 60 * SECOND, LOSE_NOTHING, true);
}
END_TEST

/* The other node has the rest, but may not lead. */
START_TEST(test_whole_a_stuck_replica_leads_with_the_rest_from_a_peer)
{
	start(3, 0);
	EACH_NODE (n)
		set_barred(n, n != primary && n != replica);
	tear();
	disk_fsync(replica);
	disk_power_off(replica, LOSE_NOTHING, 10 * MS);
	file_lose_undo(replica);
	sim_require(sim_run_until(has_successor, 12 * SECOND), "no successor");
	ck_assert(primary_of(0) == replica && node_has(replica, 0) && node_has(replica, 1));
	ck_assert_uint_eq(node_status(replica)->torn_s_ago, 0);
	sim_heal_and_finish();
}
END_TEST

/* The third node is slow to agree, so the forced process never leads. */
START_TEST(test_whole_a_stuck_replica_is_not_forced_after_a_restart)
{
	get_stuck(3, 600 * SECOND, LOSE_NOTHING, false);
	struct node *third = &sim.node[3 - primary->index - replica->index];
	sim_run(8 * SECOND);
	third->resume_us = sim.now_us + 500 * MS;
	ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
	sim_run(300 * MS);
	node_kill_gossip(replica, 500 * MS);
	sim_run(SECOND);
	set_barred(third, false);
	force_past_the_stuck_replica(third);
	for (const uint64_t end_us = sim.now_us + 20 * SECOND; !has_primary(); sim_run(MS))
		sim_require(sim.now_us < end_us, "no successor");
	ck_assert(primary_of(0) == third && !has_half(third, 0));
	sim_heal_and_finish();
}
END_TEST

START_TEST(test_whole_wait_does_not_count_a_stuck_replica)
{
	start(2, 0);
	far_worker(replica)->pressure = REFUSAL_MEMORY;
	far_worker(replica)->pressure_until_us = NEVER;
	transact();
	sim_run(12 * SECOND);
	node_kill_gossip(replica, 10 * MS);
	file_lose_undo(replica);
	sim_run(2 * SECOND);
	const unsigned write = workload_increment(primary, 0);
	sim_run(5 * SECOND);
	ck_assert(has_half(replica, 0) && node_has(replica, write));
	ck_assert_uint_eq(sim.write[write].acked, 0);
	far_worker(replica)->pressure_until_us = 0;
	sim_run(10 * SECOND);
	ck_assert_uint_ne(sim.write[write].acked, 0);
	sim_heal_and_finish();
}
END_TEST

/* It would otherwise replace all data of the replica by none. */
START_TEST(test_whole_a_node_without_data_does_not_displace_a_stuck_replica)
{
	get_stuck(2, SECOND, LOSE_DISK, true);
	sim_run(40 * SECOND);
	ck_assert(!has_primary());
	ck_assert_ptr_nonnull(strstr(node_status(replica)->primary.obstacle, "cannot undo"));
	ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
	sim_run(10 * SECOND);
	ck_assert(primary_of(0) == replica && node_has(replica, 0));
	sim_heal_and_finish();
}
END_TEST

static bool is_rolling_back(void)
{
	return memmem(replica->log.data, replica->log.len, "last whole", strlen("last whole")) !=
	       NULL;
}

static bool is_torn(void)
{
	return has_half(replica, 0);
}

/* A replica writes too, as when it removes an expired key. After the loss of its disk, no merge of
 * its epochs follows the rollback, which peers would acknowledge instead. */
START_TEST(test_whole_a_rollback_leaves_no_write_that_a_peer_seems_to_lack)
{
	start(2, 0);
	disk_checkpoint(primary);
	transact();
	disk_power_off(replica, LOSE_DISK, 10 * MS);
	sim_run(11 * MS);
	tear_for(SECOND, LOSE_WAL);
	(void)workload_command(replica, 0, "SET @own #", 1);
	sim_run(30 * SECOND);
	ck_assert(is_rolling_back());
	ck_assert_uint_eq(node_status(replica)->peer[0].lag_bytes, 0);
	sim_heal_and_finish();
}
END_TEST

/* A state sync has torn the replica, which fails during its rollback. */
START_TEST(test_whole_a_rollback_outlasts_failures)
{
	for (unsigned i = 0; i < 6; i++) {
		start_with_pieces(2, SMALL_BACKLOG_BYTES, SMALL_PIECE_BYTES);
		for (unsigned left = 20; left > 0; left--)
			transact();
		sim_run(SECOND);
		disk_fsync(replica);
		fall_behind(100);
		far_worker(replica)->pressure = REFUSAL_MEMORY;
		far_worker(replica)->pressure_until_us = NEVER;
		ck_assert(sim_run_until(is_torn, 10 * SECOND));
		disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
		far_worker(replica)->pressure_until_us = 0;
		sim_run(3 * SECOND);
		ck_assert_int_eq(membership_command(replica, "failover --force", 0), MESH_PENDING);
		ck_assert(sim_run_until(is_rolling_back, 3 * SECOND));
		sim_run(i * 7 * MS);
		if (i % 2 == 0)
			node_kill_gossip(replica, 10 * MS);
		else
			disk_power_off(replica, LOSE_TAIL, 10 * MS);
		sim_require(sim_run_until(has_successor, 12 * SECOND), "no successor");
		require_whole_successor();
		ck_assert(node_has(replica, 39) && !node_has(replica, 40));
		sim_heal_and_finish();
	}
}
END_TEST

START_TEST(test_whole_writes_to_one_partition_never_keep_a_replica_from_leading)
{
	start(2, SMALL_BACKLOG_BYTES);
	far_worker(replica)->pressure = REFUSAL_MEMORY;
	far_worker(replica)->pressure_until_us = NEVER;
	for (unsigned i = 0; i < 200; i++) {
		(void)workload_increment(primary, i % 2 == 0 ? 0 : far_tag);
		sim_run(30 * MS);
	}
	disk_power_off(primary, LOSE_NOTHING, 60 * SECOND);
	require_whole_successor();
	sim_heal_and_finish();
}
END_TEST

/* The first part is durable, and only the other shard knows whether there is a second. */
START_TEST(test_whole_a_part_waits_for_a_shard_that_is_down)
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
	transact();
	sim_heal_and_finish();
}
END_TEST

#ifdef BH_FAULT
static void merge_at_once(void)
{
	sim_plant_bug("whole.wait", "a reader sees a part");
	read_during_a_replay();
}

static void lead_when_torn(void)
{
	sim_plant_bug("whole.lead", "the successor has a part");
	wait_for_the_former_primary();
}

static void serve_when_torn(void)
{
	sim_plant_bug("whole.read", "an open partition lacks a part");
	read_during_a_copy();
}

static void forget_at_a_restart(void)
{
	sim_plant_bug("whole.restart", "the successor has a part");
	restart_when_torn(false);
}

static void log_each_part_alone(void)
{
	sim_plant_bug("whole.log", "the successor has a part");
	lose_power_together();
}

static void save_no_base(void)
{
	sim_plant_bug("whole.undo", "the successor has a part");
	lose_the_rest(2, true, false);
}

static void acknowledge_when_torn(void)
{
	sim_plant_bug("whole.ack", "an acknowledged write is undone");
	lose_the_rest(2, true, false);
}

static void lead_when_stuck(void)
{
	sim_plant_bug("whole.stuck", "the successor has a part");
	lead_only_by_force(2);
}

START_TEST(test_whole_catches_planted_bugs)
{
	struct child child = { 0 };
	child_run(&child, merge_at_once);
	ck_assert_msg(strstr(child.text, "a reader sees a part") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, lead_when_torn);
	ck_assert_msg(strstr(child.text, "the successor has a part") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, serve_when_torn);
	ck_assert_msg(strstr(child.text, "an open partition lacks") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, log_each_part_alone);
	ck_assert_msg(strstr(child.text, "the successor has a part") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, save_no_base);
	ck_assert_msg(strstr(child.text, "the successor has a part") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, lead_when_stuck);
	ck_assert_msg(strstr(child.text, "the successor has a part") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, acknowledge_when_torn);
	ck_assert_msg(strstr(child.text, "an acknowledged write is") != NULL, "%s", child.text);
	child = (struct child){ 0 };
	child_run(&child, forget_at_a_restart);
	ck_assert_msg(strstr(child.text, "the successor has a part") != NULL, "%s", child.text);
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_whole_a_reader_on_a_replica_sees_no_part),
		TEST_SLOW(test_whole_a_torn_replica_closes_what_lacks_a_part),
		TEST_SLOW(test_whole_a_copy_without_parts_closes_nothing),
		TEST_SLOW(test_whole_a_replica_is_torn_across_restarts_until_it_has_the_rest),
		TEST_SLOW(test_whole_a_primary_fails_at_any_point_of_a_repair),
		TEST_SLOW(test_whole_a_torn_replica_leads_only_by_force_or_with_the_rest),
		TEST_SLOW(test_whole_a_power_failure_leaves_a_replica_no_part),
		TEST_SLOW(test_whole_a_part_whose_rest_is_lost_is_undone),
		TEST_SLOW(test_whole_a_rollback_leaves_no_write_that_a_peer_seems_to_lack),
		TEST_SLOW(test_whole_a_rollback_outlasts_failures),
		TEST_SLOW(test_whole_a_stuck_replica_leads_only_by_force),
		TEST_SLOW(test_whole_a_stuck_replica_is_not_forced_after_a_restart),
		TEST_SLOW(test_whole_wait_does_not_count_a_stuck_replica),
		TEST_SLOW(test_whole_a_stuck_replica_leads_with_the_rest_from_a_peer),
		TEST_SLOW(test_whole_a_node_without_data_does_not_displace_a_stuck_replica),
		TEST_SLOW(test_whole_a_stuck_replica_takes_the_rest_or_lets_a_whole_peer_lead),
		TEST_SLOW(test_whole_writes_to_one_partition_never_keep_a_replica_from_leading),
		TEST_SLOW(test_whole_a_part_waits_for_a_shard_that_is_down),
#ifdef BH_FAULT
		TEST_SLOW(test_whole_catches_planted_bugs),
#endif
	};
	mem_keep_freed();
	return run_sim_tests("whole", tests, COUNT_OF(tests));
}
