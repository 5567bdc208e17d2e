/* State sync in pieces, of values that change while they are sent. All times are simulated. */
#include "bulkhead/base/mem.h"
#include "bulkhead/store/replicated.h"
#include "../unit/test_base.h"
#include "sim.h"

static struct node *const a = &sim.node[0], *const b = &sim.node[1];
enum { TAG = 0, ELEMENTS = 1000, PIECE = 1024 };

static void fill(struct node *n)
{
	(void)workload_command(n, TAG, "SETRANGE @string 300000 #", 0);
	(void)workload_command(n, TAG, "XGROUP CREATE @stream g # MKSTREAM", 0);
	for (unsigned i = 1; i <= ELEMENTS; i++) {
		(void)workload_command(n, TAG, "RPUSH @list a-rather-long-element-#", i);
		(void)workload_command(n, TAG, "SADD @set m#", i);
		(void)workload_command(n, TAG, "HINCRBY @hash m# 1", i);
		(void)workload_command(n, TAG, "ZADD @zset 1 m#", i);
		(void)workload_command(n, TAG, "XADD @stream #-1 f v", i);
		(void)workload_command(n, TAG, "SET @key# v", i);
	}
	(void)workload_command(n, TAG, "XREADGROUP GROUP g c COUNT # STREAMS @stream >", 500);
}

static void change(struct node *n)
{
	static const char *const commands[] = {
		"SETRANGE @string #00 x",
		"APPEND @string #",
		"LPUSH @list #",
		"RPUSH @list #",
		"LPOP @list",
		"LSET @list # x",
		"SADD @set n#",
		"SREM @set m#",
		"HINCRBY @hash m# 1",
		"HDEL @hash m#",
		"ZINCRBY @zset 1 m#",
		"ZREM @zset m#",
		"XADD @stream * f #",
		"XDEL @stream #-1",
		"XACK @stream g #-1",
		"DEL @key#",
		"PEXPIRE @set 999999#",
		"SET @key# w",
		"XREADGROUP GROUP g d COUNT 1 STREAMS @stream >",
	};
	if (worker_is_running(node_worker(n, sim.tag[TAG].partition)))
		(void)workload_command(n, TAG, commands[below(COUNT_OF(commands))],
				       1 + below(ELEMENTS));
}

static void start(uint64_t seed)
{
	sim_init(seed, 2);
	sim.piece_bytes = PIECE;
	a->backlog_bytes = b->backlog_bytes = 64 << 10;
	sim_start();
	sim_run(2 * SECOND);
}

static void separate(uint64_t for_us)
{
	a->blocked_until_us[b->index] = b->blocked_until_us[a->index] = sim.now_us + for_us;
}

static void begin_join(uint64_t seed)
{
	start(seed);
	disk_power_off(b, LOSE_NOTHING, SECOND);
	fill(a);
}

static bool has_adopted(const struct node *n)
{
	return node_worker((struct node *)n, sim.tag[TAG].partition)
		       ->h.sh.page->replica.states_merged > 0;
}

/* Returns after that many pieces, or when b has the partition. */
static void run_with_writes(uint64_t pieces, bool does_b_write)
{
	const uint64_t limit_us = sim.now_us + 120 * SECOND;
	node_worker(a, sim.tag[TAG].partition)->slow_until_us = limit_us; /* a piece in 20 ms */
	while (sim.pieces < pieces && !has_adopted(b)) {
		ck_assert_msg(sim.now_us < limit_us, "the copy does not end");
		change(a);
		if (does_b_write)
			change(b);
		sim_run(5 * MS);
	}
}

static void finish(void)
{
	EACH_WORKER (w, a)
		w->slow_until_us = 0;
	check_convergence();
	sim_finish();
}

static uint64_t pieces_of_a_join(void)
{
	begin_join(1);
	run_with_writes(UINT64_MAX, false);
	const uint64_t pieces = sim.pieces;
	finish();
	return pieces;
}

START_TEST(test_copy_continues_after_a_break)
{
	const uint64_t whole = pieces_of_a_join();
	ck_assert_uint_gt(whole, 200);
	begin_join(1);
	run_with_writes(whole / 2, false);
	node_kill_gossip(a, 100 * MS);
	run_with_writes(whole * 3 / 4, false);
	ck_assert(!has_adopted(b));
	node_kill_gossip(b, 100 * MS);
	run_with_writes(UINT64_MAX, false);
	ck_assert_uint_lt(sim.pieces, whole * 5 / 4);
	finish();
}
END_TEST

START_TEST(test_copy_starts_over_after_a_crash)
{
	for (unsigned i = 0; i < 4; i++) {
		struct node *n = &sim.node[i % 2];
		begin_join(i);
		run_with_writes(50 + 40 * i, false);
		ck_assert(!has_adopted(b));
		if (i < 2) {
			worker_kill(node_worker(n, sim.tag[TAG].partition), 100 * MS);
		} else {
			disk_checkpoint(n);
			disk_power_off(n, LOSE_NOTHING, 100 * MS);
		}
		run_with_writes(UINT64_MAX, false);
		finish();
	}
}
END_TEST

/* With few writes of its own the receiver replays them, and with many it merges key by key. */
START_TEST(test_copy_keeps_the_writes_of_the_receiver)
{
	for (unsigned writes = 10; writes < 3000; writes *= 200) {
		start(writes);
		separate(7 * SECOND);
		sim_run(6 * SECOND);
		fill(a);
		for (unsigned i = 0; i < writes; i++)
			change(b);
		run_with_writes(UINT64_MAX, true);
		finish();
	}
}
END_TEST

/* The removals take the quick way, and must spare what their origin had not seen. */
START_TEST(test_copy_large_removals_spare_concurrent_writes)
{
	static const char *const removals[] = { "FLUSHALL ASYNC", "UNLINK @list @set @hash @zset" };
	for (size_t i = 0; i < COUNT_OF(removals); i++) {
		begin_join(i);
		check_convergence();
		separate(SECOND);
		(void)workload_command(b, TAG, "SADD @set #", 0);
		(void)workload_command(b, TAG, "SET @other #", 0);
		(void)workload_command(a, TAG, removals[i], 0);
		check_convergence();
		ck_assert_str_eq(workload_command(b, TAG, "SCARD @set", 0), ":1\r\n");
		ck_assert_str_eq(workload_command(b, TAG, "EXISTS @other @list @hash", 0),
				 ":1\r\n");
		finish();
	}
}
END_TEST

/* ---- a node without room for the partition twice ---- */

static bool has_dropped(void)
{
	static const char text[] = "dropped its old copy";
	return b->log.len > 0 && memmem(b->log.data, b->log.len, text, strlen(text)) != NULL;
}

static bool has_caught_up(void)
{
	return b->mesh != NULL && b->catch_up == MESH_CAUGHT_UP;
}

/* b misses more writes than a's backlog has, and returns with no memory to spare. */
static void return_crowded(unsigned factor, bool has_unsent_write)
{
	sim_init(1, 2);
	sim.factor = factor;
	sim.piece_bytes = PIECE;
	a->backlog_bytes = b->backlog_bytes = 64 << 10;
	sim_start();
	sim_run(2 * SECOND);
	for (unsigned i = 0; i < ELEMENTS; i++)
		(void)workload_command(i % 2 ? a : b, TAG, "RPUSH @old #", i);
	check_convergence();
	separate(2 * SECOND);
	if (has_unsent_write)
		(void)workload_command(b, TAG, "SET @unsent v", 0);
	disk_fsync(b);
	disk_power_off(b, LOSE_NOTHING, 2 * SECOND);
	for (unsigned i = 0; i < 2 * ELEMENTS; i++)
		(void)workload_command(a, TAG, "RPUSH @new a-rather-long-element-#", i);
	node_worker(b, sim.tag[TAG].partition)->h.sh.node_limit = 1;
}

static void finish_crowded(bool has_unsent_write)
{
	check_convergence();
	ck_assert_str_eq(workload_command(b, TAG, "LLEN @old", 0), ":1000\r\n");
	ck_assert_str_eq(workload_command(b, TAG, "EXISTS @new @unsent", 0),
			 has_unsent_write ? ":2\r\n" : ":1\r\n");
	ck_assert_str_eq(workload_command(b, TAG, "RPUSH @old #", 0), ":1001\r\n");
	finish();
}

START_TEST(test_copy_replaces_an_old_one_that_leaves_no_room)
{
	for (unsigned i = 0; i < 8; i++) {
		const bool has_unsent_write = i & 1, crashes = i & 2;
		return_crowded(i & 4 ? 2 : 0, has_unsent_write);
		for (unsigned ms = 0; !has_dropped(); ms++) {
			ck_assert_uint_lt(ms, 30000);
			sim_run(MS);
		}
		ck_assert_int_eq(b->catch_up, MESH_SYNCING);
		if (crashes) {
			disk_power_off(a, LOSE_TAIL, 100 * MS);
			disk_fsync(b);
			disk_power_off(b, LOSE_NOTHING, 100 * MS);
		}
		ck_assert(sim_run_until(has_caught_up, 30 * SECOND));
		ck_assert_str_eq(workload_command(b, TAG, "LLEN @old", 0), ":1000\r\n");
		finish_crowded(has_unsent_write);
	}
}
END_TEST

START_TEST(test_copy_keeps_an_old_one_that_is_needed)
{
	for (unsigned has_unsent_write = 0; has_unsent_write < 2; has_unsent_write++) {
		return_crowded(0, has_unsent_write);
		struct worker *source = node_worker(a, sim.tag[TAG].partition);
		source->pressure = REFUSAL_MEMORY;
		source->pressure_until_us = has_unsent_write ? NEVER : 0;
		b->serves_while_syncing = !has_unsent_write;
		ck_assert(sim_run_until(has_caught_up, 60 * SECOND));
		ck_assert(!has_dropped());
		source->pressure_until_us = 0;
		finish_crowded(has_unsent_write);
	}
}
END_TEST

/* ---- replicas that are serving when they need the room ---- */

static bool is_without_queue(struct node *n)
{
	const unsigned p = sim.tag[TAG].partition;
	return replicated_vector(&node_worker(n, p)->h.sh, p)->count == 0;
}

static void start_with_queue(uint64_t seed, unsigned nodes)
{
	sim_init(seed, nodes);
	sim.piece_bytes = PIECE;
	for (unsigned i = 0; i < nodes; i++)
		sim.node[i].backlog_bytes = 16 << 10;
	sim_start();
	sim_run(2 * SECOND);
	for (unsigned i = 0; i < ELEMENTS; i++)
		(void)workload_command(a, TAG, "RPUSH @old #", i);
	check_convergence();
}

/* So many replicas, from b on, have no memory to spare. */
static void outrun_backlog(unsigned crowded)
{
	for (unsigned i = 1; i <= crowded; i++)
		node_worker(&sim.node[i], sim.tag[TAG].partition)->h.sh.node_limit = 1;
	(void)workload_command(a, TAG, "SETRANGE @new 100000 #", 0);
}

static void step_until(bool (*condition)(void))
{
	for (unsigned ms = 0; !condition(); ms++) {
		ck_assert_uint_lt(ms, 30000);
		sim_run(MS);
	}
}

START_TEST(test_copy_replicas_make_room_one_at_a_time)
{
	for (uint64_t seed = 0; seed < 4; seed++) {
		unsigned dropped = 0;
		start_with_queue(seed, 4);
		outrun_backlog(3);
		for (unsigned ms = 0; dropped != 0xe; ms++) {
			unsigned incomplete = 0;
			ck_assert_uint_lt(ms, 60000);
			sim_run(MS);
			for (unsigned i = 1; i < 4; i++) {
				if (!is_without_queue(&sim.node[i]))
					continue;
				ck_assert_int_eq(sim.node[i].catch_up, MESH_SYNCING);
				dropped |= 1u << i;
				incomplete++;
			}
			ck_assert_uint_le(incomplete, 1);
		}
		finish_crowded(false);
	}
}
END_TEST

START_TEST(test_copy_a_node_without_its_old_one_waits_for_the_source)
{
	for (unsigned restarts = 0; restarts < 2; restarts++) {
		start_with_queue(1, 2);
		outrun_backlog(1);
		step_until(has_dropped);
		disk_power_off(a, LOSE_TAIL, 60 * SECOND);
		disk_fsync(b);
		if (restarts)
			disk_power_off(b, LOSE_NOTHING, SECOND);
		sim_run(50 * SECOND);
		ck_assert_int_eq(b->catch_up, MESH_SYNCING);
		ck_assert(sim_run_until(has_caught_up, 60 * SECOND));
		finish_crowded(false);
	}
}
END_TEST

START_TEST(test_copy_from_another_replica_must_have_all_of_the_old_one)
{
	struct node *const c = &sim.node[2];
	for (unsigned i = 0; i < 3; i++) {
		const bool lags = i > 0, restarts = i > 1;
		start_with_queue(1, 3);
		node_kill_gossip(c, 10 * SECOND);
		if (lags)
			(void)workload_command(a, TAG, "SET @acknowledged v", 0);
		sim_run(SECOND);
		outrun_backlog(1);
		step_until(has_dropped);
		disk_power_off(a, LOSE_TAIL, 40 * SECOND);
		disk_fsync(b);
		if (restarts)
			disk_power_off(b, LOSE_NOTHING, SECOND);
		sim_run(30 * SECOND);
		ck_assert(!is_without_queue(b));
		ck_assert_int_eq(b->catch_up, lags ? MESH_SYNCING : MESH_CAUGHT_UP);
		sim_run(20 * SECOND);
		ck_assert(sim_run_until(has_caught_up, 60 * SECOND));
		finish_crowded(false);
	}
}
END_TEST

static bool has_withdrawn(void)
{
	return b->catch_up == MESH_SYNCING;
}

START_TEST(test_copy_a_node_serves_while_an_empty_peer_goes_first)
{
	struct node *const c = &sim.node[2];
	start_with_queue(1, 3);
	outrun_backlog(1);
	step_until(has_withdrawn);
	disk_power_off(c, LOSE_DISK, 100 * MS);
	struct worker *slow = node_worker(c, sim.tag[TAG].partition);
	slow->bytes_per_s = 4 * PIECE;
	sim_run(15 * SECOND);
	ck_assert(is_without_queue(c) && !has_dropped());
	ck_assert(has_caught_up());
	slow->bytes_per_s = 0;
	step_until(has_dropped);
	finish_crowded(false);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_copy_continues_after_a_break),
		TEST_SLOW(test_copy_starts_over_after_a_crash),
		TEST_SLOW(test_copy_keeps_the_writes_of_the_receiver),
		TEST_SLOW(test_copy_large_removals_spare_concurrent_writes),
		TEST_SLOW(test_copy_replaces_an_old_one_that_leaves_no_room),
		TEST_SLOW(test_copy_keeps_an_old_one_that_is_needed),
		TEST_SLOW(test_copy_replicas_make_room_one_at_a_time),
		TEST_SLOW(test_copy_a_node_without_its_old_one_waits_for_the_source),
		TEST_SLOW(test_copy_from_another_replica_must_have_all_of_the_old_one),
		TEST_SLOW(test_copy_a_node_serves_while_an_empty_peer_goes_first),
	};
	mem_keep_freed();
	return run_tests("copy", tests, COUNT_OF(tests));
}
