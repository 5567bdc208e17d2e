/* What scattered removals from a replicated list cost. CPU time is compared between two sizes. */
#include <time.h>

#include "bulkhead/effect/effect.h"
#include "bulkhead/store/tx.h"
#include "replica_script.h"

static struct net net;

enum { GROWTH = 16, COST_GROWTH_MAX = 4 * GROWTH, BATCH = 100 };

static uint64_t cpu_ns(void)
{
	struct timespec t;
	ck_assert_int_eq(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t), 0);
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void assert_linear(const char *what, uint64_t small_ns, uint64_t large_ns)
{
	ck_assert_msg(large_ns < COST_GROWTH_MAX * small_ns,
		      "%s: %d times the elements cost %.0f times as much", what, GROWTH,
		      (double)large_ns / (double)small_ns);
}

static void assert_same_lists(void)
{
	const char *first = net_run(&net, 0, "LRANGE k 0 -1");
	for (unsigned i = 1; i < net.count; i++)
		ck_assert(strcmp(first, net_run(&net, i, "LRANGE k 0 -1")) == 0);
}

/* Every fifth element is x. */
static void fill_with_duplicates(unsigned length, int pack_size)
{
	struct arg argv[2 + BATCH] = { { (const uint8_t *)"RPUSH", 5 },
				       { (const uint8_t *)"k", 1 } };
	for (unsigned i = 0; i < BATCH; i++)
		argv[2 + i] = i % 5 == 0 ? (struct arg){ (const uint8_t *)"x", 1 }
					 : (struct arg){ (const uint8_t *)"other", 5 };
	for (unsigned i = 0; i < net.count; i++)
		net.node[i].h.sh.limits.list_listpack_size = pack_size;
	for (unsigned i = 0; i < length; i += BATCH)
		net_run_argv(&net, 0, COUNT_OF(argv), argv);
	for (unsigned i = 1; i < net.count; i++)
		(void)net_send_deltas(&net, 0, i, UINT64_MAX);
}

/* Like recovery, without a sink. */
static void replay_wal(unsigned from, size_t at, unsigned to)
{
	const struct buf *wal = &net.node[from].wal;
	struct shard *sh = &net.node[to].h.sh;
	struct effect_sink *sink = sh->sink;
	struct effect e;
	sh->sink = NULL;
	tx_begin(sh);
	while (at < wal->len) {
		at += effect_decode(wal->data + at, wal->len - at, &e);
		if (!effect_apply(sh, &e))
			ck_abort_msg("an effect does not apply");
	}
	tx_commit(sh);
	sh->sink = sink;
}

struct lrem_cost {
	uint64_t record_ns, merge_ns, replay_ns;
};

/* Short packs give a short list many nodes. */
static struct lrem_cost lrem_cost(unsigned length, int direction)
{
	net_open(&net, 3);
	fill_with_duplicates(length, 2);
	const size_t wal_bytes = net.node[0].wal.len;
	const uint64_t begin = cpu_ns();
	(void)net_run(&net, 0, "LREM k %d x", direction * (int)length);
	const uint64_t recorded = cpu_ns();
	(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
	const uint64_t merged = cpu_ns();
	replay_wal(0, wal_bytes, 2);
	const uint64_t replayed = cpu_ns();
	ck_assert_int_eq(strtol(net_run(&net, 1, "LLEN k") + 1, NULL, 10), length - length / 5);
	assert_same_lists();
	net_close(&net);
	return (struct lrem_cost){ recorded - begin, merged - recorded, replayed - merged };
}

START_TEST(test_lrem_takes_linear_time)
{
	enum { LENGTH = 3000 };
	for (int direction = -1; direction <= 1; direction += 2) {
		const struct lrem_cost small = lrem_cost(LENGTH, direction);
		const struct lrem_cost large = lrem_cost(GROWTH * LENGTH, direction);
		assert_linear("recording", small.record_ns, large.record_ns);
		assert_linear("merging", small.merge_ns, large.merge_ns);
		assert_linear("replay", small.replay_ns, large.replay_ns);
	}
}
END_TEST

/* The values and the ids change in turns, which must not save their packs each time. */
START_TEST(test_lrem_saves_each_pack_once)
{
	enum { LENGTH = 20000, ELEMENT_UNDO_BYTES_MAX = 50 };
	net_open(&net, 2);
	fill_with_duplicates(LENGTH, -2);
	script_run(&net, "0 LREM k 0 x; 0>1; * LLEN k = 16000", false);
	for (unsigned i = 0; i < net.count; i++)
		ck_assert_uint_le(net.node[i].h.sh.page->stats.undo_bytes_peak,
				  (uint64_t)ELEMENT_UNDO_BYTES_MAX * LENGTH);
	net_close(&net);
}
END_TEST

/* Between any two popped elements lies one that the popping node has not seen. */
static uint64_t interleaved_pops_ns(unsigned pops)
{
	net_open(&net, 2);
	for (unsigned i = 0; i < 2 * BATCH * pops; i++)
		(void)net_run(&net, i % 2, "RPUSH k %u", i);
	(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
	for (unsigned i = 0; i < pops; i++)
		(void)net_run(&net, 0, "LPOP k %d", BATCH);
	const uint64_t begin = cpu_ns();
	(void)net_send_deltas(&net, 0, 1, UINT64_MAX);
	const uint64_t cost = cpu_ns() - begin;
	net_sync(&net, false);
	ck_assert_int_eq(strtol(net_run(&net, 1, "LLEN k") + 1, NULL, 10), BATCH * pops);
	assert_same_lists();
	net_close(&net);
	return cost;
}

START_TEST(test_interleaved_pops_take_linear_time)
{
	enum { POPS = 8 };
	assert_linear("merging", interleaved_pops_ns(POPS), interleaved_pops_ns(GROWTH * POPS));
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_lrem_takes_linear_time),
		TEST_SLOW(test_lrem_saves_each_pack_once),
		TEST_SLOW(test_interleaved_pops_take_linear_time),
	};
	return RUN_TESTS("replica/list cost", tests);
}
