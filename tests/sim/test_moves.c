/* Placement and moves under a replication factor. SEED, ROUNDS and VERBOSE_SIM as for test_sim. */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/backlog.h"
#include "../../src/mesh/placement/placement.h"
#include "../unit/test_base.h"
#include "../unit/test_child.h"
#include "moves.h"
#include "seeds.h"

enum { LONG_SEEDS = 10000, BURSTS = 50, LONG_LIMIT_S = 4 * 3600 };
#if defined(BH_UNDO_CHECK) || defined(__SANITIZE_ADDRESS__)
enum { SEEDS = 3 };
#else
enum { SEEDS = 16 };
#endif

static void change_load(void)
{
	unsigned p = sim.tag[below(sim.tags)].partition;
	moves.rate[p] = moves.rate[p] == 0 ? 10 * HOT_RATE : 0;
	sim_trace("partition %u has the rate %" PRIu64, p, moves.rate[p]);
}

static void rebalance(struct node *n)
{
	if (n->mesh != NULL)
		(void)membership_command(n, one_in(3) ? "rebalance --reset" : "rebalance", 0);
}

static void run_seed(uint64_t seed)
{
	sim_init(seed, 3 + (unsigned)(seed % 3));
	sim.factor = 1 + below(sim.nodes - 1);
	moves.factor_max = one_in(2) ? sim.nodes : 0;
	moves.writes_before_drop = below(3);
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
		if (one_in(12))
			rebalance(&sim.node[below(sim.nodes)]);
		if (seed % 2 == 0 && one_in(8))
			membership_inject();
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

START_TEST(test_moves_converge_under_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	uint64_t drops = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		run_seed(seed);
		drops += moves.drops;
	}
	printf("%" PRIu64 " copies dropped\n", drops);
	ck_assert(drops > 0);
}
END_TEST

/* ---- scripted ---- */

static struct node *const a = &sim.node[0], *const b = &sim.node[1];

/* Nodes from `members` on are not running yet. All have one seed. */
static void start(unsigned nodes, unsigned members, unsigned factor)
{
	sim_init(1, nodes);
	sim.factor = factor;
	sim_start();
	EACH_NODE (n) {
		n->listed = 1;
		n->backlog_bytes = BACKLOG_BYTES_MIN;
		if (n->index >= members) {
			n->resume_us = NEVER;
			moves.absent |= 1u << n->index;
		}
	}
	ck_assert(sim_run_until(moves_are_over, 20 * SECOND));
}

static struct node *server_of(unsigned tag)
{
	EACH_NODE (n) {
		if (!(moves.absent >> n->index & 1) && moves_serves(n, sim.tag[tag].partition))
			return n;
	}
	panic("seed %" PRIu64 ": nobody serves tag %u", sim.seed, tag);
}

static void write_all_tags(unsigned rounds)
{
	for (unsigned i = 0; i < rounds * sim.tags; i++)
		(void)workload_increment(server_of(i % sim.tags), i % sim.tags);
	sim_run(10 * MS);
}

/* Under writes. Every partition stays available, and no node serves it without the old writes. */
static void run_until_moved(void)
{
	sim_run(200 * MS);
	unsigned old_writes = sim.writes;
	for (unsigned step = 0; step < 160; step++) {
		if (step % 8 == 0)
			write_all_tags(1);
		sim_run(50 * MS);
		EACH_NODE (n) {
			for (unsigned i = 0; i < old_writes; i++)
				sim_require(!moves_serves(n, sim.tag[sim.write[i].tag].partition) ||
						    node_has(n, i),
					    "node %u serves a partition without write %u", n->id,
					    i);
		}
	}
	moves_check_convergence();
}

static void join(struct node *n)
{
	moves.absent &= ~(1u << n->index);
	n->resume_us = sim.now_us;
}

static void grow(void)
{
	start(5, 3, 2);
	sim.latency_us = 30 * MS;
	write_all_tags(20);
	moves_check_convergence();
	for (unsigned members = 4; members <= 5; members++) {
		uint64_t drops = moves.drops;
		sim.node[members - 1].serves_while_syncing = true; /* moves are safe even so */
		node_configure(&sim.node[members - 1]);
		join(&sim.node[members - 1]);
		run_until_moved();
		const struct mesh_placement_status *status =
			&node_status(&sim.node[members - 1])->placement;
		ck_assert_uint_eq(moves.drops - drops, status->owned); /* nothing else has moved */
		ck_assert_uint_le(status->owned * members * 10, 12 * 2 * BH_PARTITIONS);
		ck_assert(status->incoming + status->outgoing + status->under_replicated == 0);
	}
	sim_finish();
}

START_TEST(test_moves_a_join_moves_only_its_share)
{
	grow();
}
END_TEST

/* Fails if the node sends clients to one that lacks any of the writes. */
static void check_primaries(const struct node *n, unsigned writes)
{
	const struct mesh_routes *routes = mesh_routes(n->mesh);
	for (unsigned i = 0; i < writes; i++) {
		unsigned primary = routes->primary[sim.tag[sim.write[i].tag].partition];
		ck_assert_uint_ne(primary, ROUTE_NONE);
		EACH_NODE (to)
			sim_require(to->id != routes->node[primary].node_id || node_has(to, i),
				    "node %u redirects to node %u, which lacks write %u", n->id,
				    to->id, i);
	}
}

static void watch_primaries(uint64_t ms)
{
	for (; ms > 0; ms--) {
		sim_run(MS);
		check_primaries(a, sim.writes);
		check_primaries(b, sim.writes);
	}
}

/* It served everything while it was alone. The offsets vary whose tick comes first. */
START_TEST(test_moves_a_lone_empty_node_gets_no_clients_by_joining)
{
	struct node *late = &sim.node[2];
	for (uint64_t offset_ms = 0; offset_ms < 50; offset_ms += 10) {
		start(3, 2, 2);
		write_all_tags(1);
		late->listed = 0;
		join(late);
		sim_run(2 * SECOND + offset_ms * MS);
		ck_assert(moves_serves(late, 0));
		ck_assert_int_eq(membership_command(late, "join a:1", 0), MESH_PENDING);
		watch_primaries(300);
		sim_finish();
	}
}
END_TEST

START_TEST(test_moves_shares_are_even_in_the_supported_range)
{
	static struct placement pl;
	static const uint16_t no_pins[BH_PARTITIONS];
	uint16_t ids[24];
	for (unsigned count = 1; count <= COUNT_OF(ids); count++) {
		ids[count - 1] = (uint16_t)count;
		ck_assert(placement_update(&pl, ids, count, no_pins));
		for (unsigned factor = 2; factor <= 3; factor++) {
			unsigned owned = 0;
			for (unsigned p = 0; p < BH_PARTITIONS; p++)
				owned += placement_owns(&pl, p, factor, count);
			ck_assert_uint_le(owned * count * 10, 12 * factor * BH_PARTITIONS);
		}
	}
}
END_TEST

START_TEST(test_moves_a_leave_keeps_single_copies_available)
{
	start(3, 3, 1);
	write_all_tags(20);
	ck_assert_int_eq(membership_command(&sim.node[2], "leave", 0), MESH_PENDING);
	sim_run(100 * MS);
	for (unsigned step = 0; membership_command(&sim.node[2], "leave", 1) != MESH_DONE; step++) {
		ck_assert_uint_lt(step, 100);
		write_all_tags(1);
		sim_run(100 * MS);
	}
	moves.absent = 1u << 2;
	moves_check_convergence();
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		ck_assert(!moves_holds(&sim.node[2], p));
	sim_finish();
}
END_TEST

/* The new owner's disk is slow, and its power fails at some point of the move. */
static void cut_power_in_move(void)
{
	struct node *joiner = &sim.node[2];
	for (uint64_t after_ms = 100; after_ms < 5000; after_ms += 600) {
		start(3, 2, 1);
		write_all_tags(5);
		join(joiner);
		joiner->fsync_us = sim.now_us + 3500 * MS;
		sim_run(after_ms * MS);
		disk_power_off(joiner, LOSE_TAIL, 4 * SECOND);
		moves_check_convergence();
		for (unsigned i = 0; i < sim.writes; i++)
			ck_assert(!sim.write[i].all_lost);
		sim_finish();
	}
}

START_TEST(test_moves_survive_the_death_of_the_new_owner)
{
	cut_power_in_move();
}
END_TEST

/* Commands keep reaching the old owner, before and after it has dropped its copy. */
static void write_late(void)
{
	start(3, 2, 1);
	write_all_tags(1);
	join(&sim.node[2]);
	moves.writes_before_drop = 3;
	sim_run(15 * SECOND);
	ck_assert_uint_eq(moves.writes_before_drop, 0);
	for (unsigned i = 0; i < 40 * sim.tags; i++) /* more than a backlog holds */
		(void)workload_increment(&sim.node[i % 2], i / 2 % sim.tags);
	moves_check_convergence();
	sim_finish();
}

START_TEST(test_moves_keep_late_writes)
{
	write_late();
}
END_TEST

START_TEST(test_moves_a_lost_partition_waits_for_the_operator)
{
	start(3, 3, 1);
	unsigned owned = node_status(b)->placement.owned;
	node_kill_gossip(b, 3600 * SECOND);
	sim_run(3 * SECOND);
	ck_assert_uint_eq(node_status(a)->placement.unavailable, owned);
	ck_assert_int_eq(membership_command(a, "forget 2", 0), MESH_FAILED);
	ck_assert_int_eq(membership_command(a, "forget 2 --accept-data-loss", 0), MESH_PENDING);
	ck_assert_uint_eq(strtoul(strstr(sim.answer, "holds ") + strlen("holds "), NULL, 10),
			  owned);
	moves.absent = 1u << b->index;
	moves_check_convergence();
	sim_finish();
}
END_TEST

START_TEST(test_moves_refuse_another_factor)
{
	start(3, 2, 2);
	sim.factor = 3;
	join(&sim.node[2]);
	sim_run(SECOND);
	ck_assert_uint_eq(node_status(a)->members, 2);
	ck_assert_ptr_nonnull(strstr(node_status(&sim.node[2])->peer[0].last_error,
				     "replication-factor is 3 on node 3 and 2 on node 1"));
	sim.factor = 2;
	disk_power_off(&sim.node[2], LOSE_NOTHING, 0);
	sim_run(5 * SECOND);
	ck_assert_uint_eq(node_status(a)->members, 3);
	sim_finish();
}
END_TEST

/* Each node that serves the partition gets its share of the rate. */
static unsigned copies_after(unsigned p, uint64_t rate, unsigned seconds)
{
	while (seconds-- > 0) {
		moves.rate[p] = rate / moves_copies(p);
		sim_run(SECOND);
	}
	return moves_copies(p);
}

START_TEST(test_moves_hot_partitions_have_hysteresis)
{
	start(5, 5, 2);
	unsigned p = sim.tag[0].partition;
	moves.factor_max = 4;
	EACH_NODE (n)
		node_configure(n);
	write_all_tags(1);
	ck_assert_uint_eq(copies_after(p, 19 * HOT_RATE / 10, 10), 2);
	ck_assert_uint_eq(copies_after(p, 25 * HOT_RATE / 10, 10), 3);
	ck_assert_uint_eq(node_status(a)->placement.hot, 1);
	ck_assert_uint_eq(copies_after(p, 12 * HOT_RATE / 10, 45), 3);
	ck_assert_uint_eq(copies_after(p, 100 * HOT_RATE, 15), 4);
	ck_assert_uint_eq(copies_after(p, 0, 25), 4);
	ck_assert_uint_eq(copies_after(p, 0, 55), 2);
	ck_assert_uint_eq(moves.drops, 2);
	moves_check_convergence();
	sim_finish();
}
END_TEST

static unsigned count_hot_primaries(const struct node *n)
{
	const struct mesh_routes *routes = mesh_routes(n->mesh);
	unsigned count = 0;
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		count += moves.rate[p] != 0 && routes->primary[p] == 0;
	return count;
}

static void rebalance_hot_node(unsigned factor)
{
	start(3, 3, factor);
	write_all_tags(1);
	for (unsigned p = 0; p < BH_PARTITIONS && count_hot_primaries(a) < 30; p++)
		moves.rate[p] = mesh_routes(a->mesh)->primary[p] == 0 ? 500 : 0;
	sim_run(10 * SECOND);
	ck_assert_int_eq(membership_command(b, "rebalance --dry-run", 0), MESH_DONE);
	ck_assert_ptr_nonnull(strstr(sim.answer, "20 partitions get another primary"));
	sim_run(5 * SECOND);
	ck_assert_uint_eq(count_hot_primaries(a), 30);
	ck_assert_int_eq(membership_command(b, "rebalance", 0), MESH_PENDING);
	run_until_moved();
	ck_assert(sim.factor == 1 ? moves.drops == 20 : moves.drops < 5);
	EACH_NODE (n)
		disk_power_off(n, LOSE_NOTHING, 10 * MS);
	moves_check_convergence();
	EACH_NODE (n)
		ck_assert_uint_eq(count_hot_primaries(n), 10);
	ck_assert_int_eq(membership_command(a, "rebalance --reset", 0), MESH_PENDING);
	run_until_moved();
	ck_assert_uint_eq(count_hot_primaries(a), 30);
	node_kill_gossip(b, SECOND);
	sim_run(100 * MS);
	ck_assert_int_eq(membership_command(a, "rebalance", 0), MESH_FAILED);
	ck_assert_int_eq(membership_command(a, "rebalance now", 0), MESH_USAGE);
	sim_finish();
}

START_TEST(test_moves_rebalance_spreads_the_load_and_lasts)
{
	rebalance_hot_node(1);
	rebalance_hot_node(2);
}
END_TEST

#ifdef BH_FAULT
static const struct planted {
	const char *rule, *complaint;
	void (*run)(void); /* NULL: random seeds */
} planted[] = {
	{ "ownership.synced", "serves a partition without", grow },
	{ "mesh.ack_wants", "WAIT counted", NULL },
	{ "mesh.withdraw", "after stable_ms", NULL },
	{ "release.confirm", "dropped the last copy", cut_power_in_move },
	{ "release.confirm", "broken invariant: a copy is dropped", cut_power_in_move },
	{ "release.durable", "before it was durable elsewhere", cut_power_in_move },
	{ "replica.drop_late", "dropped the last copy", write_late },
	{ "replica.drop_epoch", "is lost", write_late },
}, *bug;
static uint64_t bug_seed;

static void run_with_bug(void)
{
	sim_plant_bug(bug->rule, bug->complaint);
	if (bug->run != NULL)
		bug->run();
	else
		run_seed(bug_seed);
}

START_TEST(test_moves_catch_planted_bugs)
{
	enum { SEARCHED = 100 };
	for (bug = planted; bug < planted + COUNT_OF(planted); bug++) {
		struct child c = { 0 };
		for (bug_seed = 1; strstr(c.text, bug->complaint) == NULL; bug_seed++) {
			ck_assert_msg(bug_seed <= (bug->run != NULL ? 1 : SEARCHED),
				      "%s is not caught: %s", bug->rule, c.text);
			child_run(&c, run_with_bug);
		}
		printf("%s: %s", bug->rule, c.text);
		fflush(stdout);
	}
}
END_TEST
#endif

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_moves_converge_under_faults", test_moves_converge_under_faults,
		  LONG_LIMIT_S },
#ifdef BH_FAULT
		TEST_SLOW(test_moves_catch_planted_bugs),
#endif
		TEST_SLOW(test_moves_a_join_moves_only_its_share),
		TEST_SLOW(test_moves_a_lone_empty_node_gets_no_clients_by_joining),
		TEST_SLOW(test_moves_shares_are_even_in_the_supported_range),
		TEST_SLOW(test_moves_a_leave_keeps_single_copies_available),
		TEST_SLOW(test_moves_survive_the_death_of_the_new_owner),
		TEST_SLOW(test_moves_a_lost_partition_waits_for_the_operator),
		TEST_SLOW(test_moves_refuse_another_factor),
		TEST_SLOW(test_moves_hot_partitions_have_hysteresis),
		TEST_SLOW(test_moves_rebalance_spreads_the_load_and_lasts),
		TEST_SLOW(test_moves_keep_late_writes),
	};
	mem_keep_freed();
	return run_tests("moves", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
