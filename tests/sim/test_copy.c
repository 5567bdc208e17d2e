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

START_TEST(test_copy_replays_own_writes_without_reading_a_large_one_elsewhere)
{
	enum { LARGE_BYTES = 4 << 20, OTHER_TAG = 1 };
	sim_init(1, 2);
	sim.piece_bytes = PIECE;
	sim.may_grow_backlog = sim.measures_rebase = true;
	a->backlog_bytes = b->backlog_bytes = 64 << 10;
	b->shards = 1;
	sim_start();
	sim_run(2 * SECOND);
	separate(7 * SECOND);
	sim_run(6 * SECOND);
	for (unsigned i = 0; i < 100; i++)
		workload_value(a, TAG, "SET", "@key#", i, 2000);
	(void)workload_command(b, TAG, "SET @own #", 1);
	workload_value(b, OTHER_TAG, "SET", "@large", 0, LARGE_BYTES);
	(void)workload_command(b, TAG, "SET @own #", 2);
	check_convergence();
	ck_assert_uint_gt(sim.rebase_steps, 0);
	ck_assert_uint_lt(sim.rebase_heap_bytes, LARGE_BYTES / 2);
	finish();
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
	b->memory_bytes = node_data_bytes(b) + (32 << 10);
	disk_fsync(b);
	disk_power_off(b, LOSE_NOTHING, 2 * SECOND);
	for (unsigned i = 0; i < 2 * ELEMENTS; i++)
		(void)workload_command(a, TAG, "RPUSH @new a-rather-long-element-#", i);
}

static void finish_crowded(bool has_unsent_write)
{
	b->memory_bytes = 1 << 30;
	node_configure(b);
	check_convergence();
	ck_assert_str_eq(workload_command(b, TAG, "LLEN @old", 0), ":1000\r\n");
	ck_assert_str_eq(workload_command(b, TAG, "EXISTS @new @unsent", 0),
			 has_unsent_write ? ":2\r\n" : ":1\r\n");
	ck_assert_str_eq(workload_command(b, TAG, "RPUSH @old #", 0), ":1001\r\n");
	finish();
}

START_TEST(test_copy_pauses_and_keeps_an_old_one_that_leaves_no_room)
{
	for (unsigned i = 0; i < 4; i++) {
		const bool has_unsent_write = i & 1;
		const unsigned factor = i & 2;
		return_crowded(factor, has_unsent_write);
		const unsigned p = sim.tag[TAG].partition;
		sim_run(3 * SECOND);
		for (unsigned step = 0; step < 1000; step++) {
			sim_run(10 * MS);
			ck_assert_uint_gt(replicated_vector(&node_worker(b, p)->h.sh, p)->count, 0);
		}
		ck_assert_uint_eq(node_status(b)->paused_partitions, 1);
		finish_crowded(has_unsent_write);
	}
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_copy_continues_after_a_break),
		TEST_SLOW(test_copy_starts_over_after_a_crash),
		TEST_SLOW(test_copy_keeps_the_writes_of_the_receiver),
		TEST_SLOW(test_copy_replays_own_writes_without_reading_a_large_one_elsewhere),
		TEST_SLOW(test_copy_large_removals_spare_concurrent_writes),
		TEST_SLOW(test_copy_pauses_and_keeps_an_old_one_that_leaves_no_room),
	};
	mem_keep_freed();
	return run_tests("copy", tests, COUNT_OF(tests));
}
