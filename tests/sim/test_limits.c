/* Liveness at the limits: nodes that cannot hold their data twice, writes that are larger than the
 * backlog or a delta, and slow links. No fault here makes a node forget anything, so a connected
 * majority has to serve. SEED, ROUNDS and VERBOSE_SIM work as in test_sim.c.
 */
#include <inttypes.h>
#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/store/replicated.h"
#include "../unit/test_child.h"
#include "causal.h"
#include "file.h"
#include "primary.h"
#include "seeds.h"
#include "strong.h"
#include "suite.h"

enum { SEEDS = 12, LONG_SEEDS = 3000, BURSTS = 12, LONG_LIMIT_S = 4 * 3600 };
/* Those of a node with 128 MiB, divided by about 64. */
enum {
	DATA_BYTES = 1 << 20,
	ITEM_BYTES = 2000,
	ITEMS = DATA_BYTES / ITEM_BYTES,
	BACKLOG_BYTES = 32 << 10,
	LARGE_BYTES = 40 << 10,
	SMALL_PIECE_BYTES = 2 << 10,
};
enum { DATA_PERCENT = 65 }; /* of tight memory; later writes add up to 10 */

enum mode { ANY, CAUSAL, PRIMARY, STRONG };
static enum shape { ONE_QUEUE, FEW_PARTITIONS, ALL_PARTITIONS, SHAPES } shape;

static struct node *const a = &sim.node[0];

/* Returns a node that runs a write to the tag now, or NULL. */
static struct node *writer(unsigned tag)
{
	EACH_NODE (n) {
		if (workload_admits(n, tag))
			return n;
	}
	return NULL;
}

static struct node *writer_or_any(void)
{
	struct node *n = writer(0);
	return n != NULL ? n : &sim.node[below(sim.nodes)];
}

static bool takes_all_keys(struct node *n)
{
	for (unsigned tag = 0; tag < sim.tags; tag++) {
		if (!workload_admits(n, tag))
			return false;
	}
	return true;
}

/* Writing an item again does not make the data larger. */
static void write_items(unsigned count)
{
	for (unsigned i = 0; i < count; i++) {
		struct node *n = writer_or_any();
		if (!takes_all_keys(n))
			return;
		if (shape == ONE_QUEUE) {
			workload_value(n, 0, "RPUSH", "@jobs", 0, ITEM_BYTES);
			(void)workload_command(n, 0, "LTRIM @jobs -# -1", ITEMS);
		} else {
			workload_value(n, i % sim.tags, "SET",
				       shape == FEW_PARTITIONS ? "@item#" : "item#", i, ITEM_BYTES);
		}
		if (i % 4 == 3)
			sim_run(10 * MS);
	}
}

static void prepare(uint64_t seed, unsigned nodes, enum mode mode)
{
	sim_init(seed, nodes);
	sim.tags = 6; /* at least one on each shard */
	sim.favorite = 1 + below(EFFECT_MEMBERSHIP - 1);
	if (mode == CAUSAL)
		causal_enable(true);
	else if (mode == PRIMARY)
		primary_enable(false);
	else if (mode == STRONG)
		strong_enable();
	sim.consistency_wait_ms = 5000;
}

static void start_with_data(enum shape wanted)
{
	shape = wanted;
	sim.piece_bytes = SMALL_PIECE_BYTES;
	EACH_NODE (n)
		n->backlog_bytes = BACKLOG_BYTES;
	sim_start();
	sim_run(4 * SECOND);
	write_items(ITEMS);
	check_convergence();
	ck_assert_uint_gt(node_data_bytes(a), DATA_BYTES);
}

static void limit_memory(void)
{
	EACH_NODE (n) {
		n->memory_bytes = node_data_bytes(n) * 100 / DATA_PERCENT;
		sim_trace("node %u uses %" PRIu64 " of %" PRIu64 " bytes", n->id,
			  node_data_bytes(n), n->memory_bytes);
		node_configure(n);
	}
}

static void finish(void)
{
	liveness_check();
	sim.bytes_per_s = 0;
	if (sim.is_strong)
		strong_check_end();
	else
		check_convergence();
	sim_finish();
}

/* ---- events ---- */

static void write_more_than_the_backlog(void)
{
	struct node *n = writer(0);
	if (n != NULL)
		workload_value(n, 0, "SET", "@oversized", 0, LARGE_BYTES);
}

static void pause_the_writer_with_a_write_in_flight(void)
{
	struct node *n = writer(0);
	if (n == NULL)
		return;
	(void)workload_increment(n, 0);
	sim_trace("node %u: FAULT pause", n->id);
	n->resume_us = sim.now_us + 4 * SECOND;
	EACH_WORKER (w, n)
		w->resume_us = n->resume_us;
	sim_run(4 * SECOND);
}

static void leave_a_replica_behind(void)
{
	struct node *late = &sim.node[(writer_or_any()->index + 1) % sim.nodes];
	sim_trace("node %u: FAULT misses more than the backlog", late->id);
	node_kill_gossip(late, 60 * SECOND);
	write_items(ITEMS);
	late->resume_us = sim.now_us;
}

static void restart_a_process(void)
{
	struct node *n = &sim.node[below(sim.nodes)];
	sim_trace("node %u: FAULT restart", n->id);
	if (n->fsyncs_always && one_in(2))
		disk_power_off(n, LOSE_TAIL, below(2000) * MS);
	else if (one_in(2))
		node_kill_gossip(n, below(100) * MS);
	else
		worker_kill(&n->worker[below(n->shards)], below(100) * MS);
}

/* ---- random runs ---- */

static void run_seed(uint64_t seed)
{
	static void (*const events[])(void) = { write_more_than_the_backlog,
						pause_the_writer_with_a_write_in_flight,
						leave_a_replica_behind, restart_a_process };
	prepare(seed, seed % 5 == 0 ? 5 : 3, seed % 2 == 1 ? STRONG : seed / 2 % STRONG);
	const bool fsyncs_always = one_in(3) || sim.is_strong, is_tight = !one_in(4);
	EACH_NODE (n)
		n->fsyncs_always = fsyncs_always;
	start_with_data(below(SHAPES));
	if (is_tight)
		limit_memory();
	sim.latency_us = 100ull << below(7);
	sim.bytes_per_s = one_in(2) ? 125000ull << below(5) : 0;
	sim_trace("shape %d, links of %" PRIu64 " bytes/s", shape, sim.bytes_per_s);
	for (unsigned burst = 0; burst < BURSTS; burst++) {
		sim_run(below(one_in(2) ? 20 : 1000) * MS);
		EACH_NODE (n) {
			workload_random(n);
			if (sim.is_strong)
				strong_read(n, TAGS_MAX);
		}
		if (one_in(3))
			events[below(COUNT_OF(events))]();
	}
	if (one_in(2))
		liveness_check_majority(one_in(3) ? &sim.node[below(sim.nodes)] : writer_or_any());
	finish();
}

START_TEST(test_limits_a_write_succeeds_after_faults)
{
	const struct seeds seeds = seeds_begin(SEEDS, LONG_SEEDS);
	uint64_t pieces = 0;
	for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
		run_seed(seed);
		pieces += sim.pieces;
	}
	ck_assert(seeds.count < SEEDS || pieces > 0);
}
END_TEST

/* The old copy has a write that WAITAOF has counted. */
START_TEST(test_limits_power_fails_without_room_for_a_state_sync)
{
	run_seed(2753884700);
}
END_TEST

START_TEST(test_limits_the_two_nodes_that_are_up_cannot_merge)
{
	run_seed(2753885998);
}
END_TEST

/* ---- scripted cases ---- */

static void start_strong(enum shape wanted)
{
	prepare(1, 3, STRONG);
	start_with_data(wanted);
	limit_memory();
}

START_TEST(test_limits_a_write_larger_than_the_backlog)
{
	start_strong(ONE_QUEUE);
	workload_value(a, 0, "RPUSH", "@jobs", 0, LARGE_BYTES);
	finish();
}
END_TEST

START_TEST(test_limits_two_pauses_of_the_primary)
{
	start_strong(ONE_QUEUE);
	for (unsigned i = 0; i < 2; i++) {
		pause_the_writer_with_a_write_in_flight();
		sim_run(5 * SECOND);
	}
	finish();
}
END_TEST

START_TEST(test_limits_the_primary_dies_while_a_replica_catches_up)
{
	for (enum shape each = 0; each < SHAPES; each++) {
		start_strong(each);
		leave_a_replica_behind();
		liveness_check_majority(a);
		finish();
	}
}
END_TEST

START_TEST(test_limits_the_primary_dies_during_a_write_larger_than_a_delta)
{
	prepare(1, 3, STRONG);
	sim_start();
	sim_run(4 * SECOND);
	sim.bytes_per_s = 100 << 20;
	workload_value(a, 0, "SET", "@huge", 0, PORTABLE_ITEM_BYTES_MAX + 1);
	sim_run(200 * MS);
	liveness_check_majority(a);
	finish();
}
END_TEST

/* ---- the redo file ---- */

static bool are_replicas_partial(void)
{
	return causal_is_gated(&sim.node[1]) && causal_is_gated(&sim.node[2]);
}

/* Changes all partitions in one cut. */
static void write_a_large_cut(void)
{
	sim.bytes_per_s = 4 << 20;
	workload_value(a, 0, "SET", "@oversized", 0, LARGE_BYTES);
	for (unsigned i = 0; i < ITEMS && shape != ONE_QUEUE; i++)
		workload_value(a, i % sim.tags, "SET", shape == FEW_PARTITIONS ? "@item#" : "item#",
			       i, ITEM_BYTES);
}

/* Runs until both replicas load it. */
static void begin_a_large_cut(void)
{
	write_a_large_cut();
	for (unsigned i = 1; i < sim.nodes; i++) {
		EACH_WORKER (w, &sim.node[i])
			w->bytes_per_s = 2 << 20;
	}
	for (unsigned ms = 0; !are_replicas_partial(); ms++) {
		sim_require(ms < 10000, "the replicas load no file");
		sim_run(MS);
	}
}

/* The replicas' processes die at random points of the load. */
START_TEST(test_limits_the_primary_dies_while_all_replicas_load)
{
	const uint64_t first = sim_option("FIRST", 0),
		       count = sim_option("ROUNDS", test_is_long() ? 300 / SLOWDOWN : 6);
	for (uint64_t seed = first; seed < first + count; seed++) {
		prepare(seed, 3, STRONG);
		start_with_data(seed % SHAPES);
		limit_memory();
		begin_a_large_cut();
		sim_run(below(200) * MS);
		for (unsigned i = 0; i < 8 && seed >= SHAPES; i++) {
			restart_a_process();
			node_kill_gossip(a, 60 * SECOND);
			sim_run(below(1500) * MS);
		}
		a->resume_us = sim.now_us;
		liveness_check_majority(a);
		finish();
	}
}
END_TEST

START_TEST(test_limits_every_node_says_that_replies_wait)
{
	start_strong(ONE_QUEUE);
	write_a_large_cut();
	sim.bytes_per_s = 250000;
	sim_run(3 * SECOND);
	EACH_NODE (n)
		ck_assert_ptr_nonnull(strstr(node_status(n)->primary.obstacle, "replies wait"));
	finish();
}
END_TEST

static bool cannot_save(struct node *n)
{
	return strstr(node_status(n)->primary.obstacle, "cannot write its files") != NULL;
}

START_TEST(test_limits_a_replica_that_cannot_save_keeps_its_cut)
{
	for (unsigned i = 0; i < 4; i++) {
		const bool loses_primary = i & 2;
		start_strong(i & 1 ? ALL_PARTITIONS : ONE_QUEUE);
		write_a_large_cut();
		EACH_NODE (n)
			file_limit_size(n, file_bytes(n)->len + SMALL_PIECE_BYTES);
		for (unsigned ms = 0; !cannot_save(&sim.node[1]) || !cannot_save(&sim.node[2]);
		     ms++) {
			sim_require(ms < 10000, "the replicas do not report their full disks");
			sim_run(MS);
		}
		sim_run(100 * MS);
		ck_assert(!causal_is_gated(&sim.node[1]) && !causal_is_gated(&sim.node[2]));
		EACH_NODE (n)
			file_limit_size(n, 0);
		if (loses_primary)
			liveness_check_majority(a);
		finish();
	}
}
END_TEST

START_TEST(test_limits_a_corrupt_redo_file_is_not_served)
{
	start_strong(ONE_QUEUE);
	begin_a_large_cut();
	sim_run(50 * MS);
	struct buf *bytes = file_bytes(&sim.node[1]);
	bytes->data[bytes->len / 2] ^= 1;
	node_kill_gossip(&sim.node[1], 10 * MS);
	liveness_check_majority(a);
	const struct buf *log = &sim.node[1].log;
	ck_assert_ptr_nonnull(memmem(log->data, log->len, "damaged", strlen("damaged")));
	finish();
}
END_TEST

static bool has_queue(struct node *n)
{
	const unsigned p = sim.tag[0].partition;
	return replicated_vector(&node_worker(n, p)->h.sh, p)->count > 0;
}

static void await_drop(struct node *b)
{
	EACH_WORKER (w, b)
		w->bytes_per_s = 2 << 20;
	for (unsigned ms = 0; has_queue(b); ms++) {
		sim_require(ms < 10000, "the queue is not dropped");
		sim_run(MS);
	}
}

static void recover_without_the_queue(struct node *b, enum loss loss)
{
	disk_power_off(a, LOSE_NOTHING, 600 * SECOND);
	disk_power_off(&sim.node[2], LOSE_NOTHING, 600 * SECOND);
	disk_power_off(b, loss, 10 * MS);
	sim_run(5 * SECOND);
	ck_assert_int_eq(membership_command(b, "recover --accept-data-loss", 0), MESH_PENDING);
	sim_run(5 * SECOND);
	ck_assert(has_queue(b) && workload_admits(b, 0));
	ck_assert_uint_gt(node_data_bytes(b), DATA_BYTES);
	sim_finish();
}

/* The replica's shards have lost their cut, and the majority needs it. */
START_TEST(test_limits_a_partial_replica_keeps_its_queue)
{
	struct node *const b = &sim.node[1], *const c = &sim.node[2];
	start_strong(ONE_QUEUE);
	disk_power_off(c, LOSE_NOTHING, 600 * SECOND);
	write_a_large_cut();
	EACH_WORKER (w, b) {
		worker_kill(w, 100 * MS);
		w->has_lost_writes = true;
	}
	await_drop(b);
	recover_without_the_queue(b, LOSE_NOTHING);
}
END_TEST

/* The majority does not need the replica, until both other nodes are lost. It has not got the new
 * queue by then, or has not synced it. */
START_TEST(test_limits_a_returning_replica_keeps_its_queue)
{
	struct node *const b = &sim.node[1];
	for (unsigned has_caught_up = 0; has_caught_up < 2; has_caught_up++) {
		start_strong(ONE_QUEUE);
		disk_power_off(b, LOSE_NOTHING, 8 * SECOND);
		write_a_large_cut();
		sim_run(8 * SECOND + 50 * MS);
		ck_assert(has_queue(b));
		await_drop(b);
		disk_fsync(b);
		for (unsigned ms = 0; has_caught_up && (!has_queue(b) || causal_is_gated(b));
		     ms++) {
			sim_require(ms < 20000, "the replica does not catch up");
			sim_run(MS);
		}
		sim_run(has_caught_up ? 60 * MS : 0);
		recover_without_the_queue(b, has_caught_up ? LOSE_TAIL : LOSE_NOTHING);
	}
}
END_TEST

static void lose_the_primary_without_redo_files(void)
{
	start_strong(ONE_QUEUE);
	begin_a_large_cut();
	sim_run(50 * MS);
	for (unsigned i = 1; i < sim.nodes; i++) {
		node_kill_gossip(&sim.node[i], 10 * MS);
		file_lose_redo(&sim.node[i]);
	}
	liveness_check_majority(a);
}

static void run_with_full_replicas(void)
{
	start_strong(ONE_QUEUE);
	sim.node[1].memory_bytes = sim.node[2].memory_bytes = DATA_BYTES / 2;
	write_more_than_the_backlog();
	liveness_check();
}

START_TEST(test_limits_catches_a_planted_standstill)
{
	struct child child = { 0 };
	child_run(&child, lose_the_primary_without_redo_files);
	ck_assert_msg(strstr(child.text, "no write succeeds") != NULL, "%s", child.text);
	child_run(&child, run_with_full_replicas);
	ck_assert_msg(strstr(child.text, "no write succeeds") != NULL, "%s", child.text);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		{ "test_limits_a_write_succeeds_after_faults",
		  test_limits_a_write_succeeds_after_faults,
		  test_is_long() || getenv("ROUNDS") != NULL ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_limits_power_fails_without_room_for_a_state_sync),
		TEST_SLOW(test_limits_the_two_nodes_that_are_up_cannot_merge),
		TEST_SLOW(test_limits_a_write_larger_than_the_backlog),
		TEST_SLOW(test_limits_two_pauses_of_the_primary),
		TEST_SLOW(test_limits_the_primary_dies_while_a_replica_catches_up),
		TEST_SLOW(test_limits_the_primary_dies_during_a_write_larger_than_a_delta),
		{ "test_limits_the_primary_dies_while_all_replicas_load",
		  test_limits_the_primary_dies_while_all_replicas_load,
		  test_is_long() ? LONG_LIMIT_S : TEST_SLOW_LIMIT_S },
		TEST_SLOW(test_limits_every_node_says_that_replies_wait),
		TEST_SLOW(test_limits_a_replica_that_cannot_save_keeps_its_cut),
		TEST_SLOW(test_limits_a_corrupt_redo_file_is_not_served),
		TEST_SLOW(test_limits_a_partial_replica_keeps_its_queue),
		TEST_SLOW(test_limits_a_returning_replica_keeps_its_queue),
		TEST_SLOW(test_limits_catches_a_planted_standstill),
	};
	mem_keep_freed();
	return run_sim_tests("limits", tests, getenv("SEED") != NULL ? 1 : COUNT_OF(tests));
}
